/// What the benchmark has a client do in a directory of its mount.
package enum NFSMeasure: String, CaseIterable, Sendable {
    case write
    case writeSynced = "write-synced"
    case read, random, create, stat, remove
    case createWriteClose = "create-write-close"
    case openReadClose = "open-read-close"
    case openAgain = "open-again"
    case rename
    case makeDirectory = "mkdir"
    case walk
    /// Makes the tree that `walk` walks.
    case plant
    /// Opens a file now and then, until its client may have leave to keep it.
    case settle
    /// Connections to the server, each of which takes one round trip.
    case connect

    var words: String {
        switch self {
        case .write: "1 MiB sequential writes, fsync at the end"
        case .writeSynced: "1 MiB sequential writes, fsync after each"
        case .read: "1 MiB sequential reads"
        case .random: "4 KiB random reads"
        case .create: "files created, empty"
        case .stat: "attributes of files, by name"
        case .remove: "files removed"
        case .createWriteClose: "create, write 4 KiB, close"
        case .openReadClose: "open, read 4 KiB, close: first time"
        case .openAgain: "open, read 4 KiB, close: again"
        case .rename: "rename"
        case .makeDirectory: "make a directory"
        case .walk: "walk a tree with all attributes, per file"
        case .plant: "make a tree"
        case .settle: "open a file occasionally"
        case .connect: "connect"
        }
    }

    /// MB/s rather than how many a second.
    var isThroughput: Bool { [.write, .writeSynced, .read].contains(self) }
    var unit: String { isThroughput ? "MB/s" : "/s" }
}
