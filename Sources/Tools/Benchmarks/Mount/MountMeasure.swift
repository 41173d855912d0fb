/// What is measured in a mount. Each comes out as a speed: more is better.
enum MountMeasure: String, CaseIterable, Sendable {
    case statKnown = "stat_known"
    case statAsked = "stat_asked"
    case randomKnown = "random_read_known"
    case randomAsked = "random_read_asked"
    case orderlyKnown = "sequential_read_known"
    case orderlyAsked = "sequential_read_asked"
    case write = "sequential_write_fsync"
    case create
    case createDurable = "create_fsync"

    var words: String {
        switch self {
        case .statKnown: "stat, kernel cache"
        case .statAsked: "stat, served by the mount"
        case .randomKnown: "4 KiB random reads, page cache"
        case .randomAsked: "4 KiB random reads, served by the mount"
        case .orderlyKnown: "1 MiB sequential reads, page cache"
        case .orderlyAsked: "1 MiB sequential reads, served by the mount"
        case .write: "1 MiB sequential writes, fsync at the end"
        case .create: "files created"
        case .createDurable: "files created, fsync of each and of the directory"
        }
    }

    /// `MB/s`, or per second.
    var isThroughput: Bool { [.orderlyKnown, .orderlyAsked, .write].contains(self) }
    var unit: String { isThroughput ? "MB/s" : "/s" }

    /// The least share of the passthrough's speed that is wanted.
    var aim: Double? {
        switch self {
        case .randomKnown, .randomAsked, .orderlyKnown, .orderlyAsked: 0.8
        case .write: 0.6
        default: nil
        }
    }
}
