/// A read-only, point-in-time copy of a network file system. It is unrelated to Raft's snapshots.
package struct FileSnapshot: Hashable, Sendable {
    /// Per file system, of those taken by hand and of those that the schedule keeps. Each kind has a limit of its own, so that none can
    /// crowd out another.
    package static let limit = 500
    /// Scheduled snapshots, including those that stay only for their readers. The schedule pauses at this count.
    package static let scheduledLimit: Int = limit + 100
    package static let temporaryLimit: Int = 100
    package static let totalLimit: Int = limit + scheduledLimit + temporaryLimit
    /// Begins the names of scheduled snapshots, and no others.
    package static let scheduledPrefix = "auto-"
    /// Begins the default names of temporary snapshots. Other snapshots may have it too.
    package static let temporaryPrefix: String = "undo-"
    package static let temporaryLifetime: Duration = .seconds(86_400)

    package let name: String
    package let version: VersionID
    package let created: WallTime
    package let createdBy: String
    package let files: UInt64
    package let bytes: UInt64
    /// Set for a temporary snapshot. It stays beyond this time while it is read.
    package var expires: WallTime?

    package init(
        name: String, version: VersionID, created: WallTime, createdBy: String, files: UInt64, bytes: UInt64, expires: WallTime? = nil
    ) {
        (self.name, self.version, self.created) = (name, version, created)
        (self.createdBy, self.files, self.bytes, self.expires) = (createdBy, files, bytes, expires)
    }

    package var isScheduled: Bool { name.hasPrefix(Self.scheduledPrefix) }

    /// `prefix` and the time in UTC, such as `auto-20270104-043000`.
    package static func name(_ prefix: String, at time: WallTime) -> String {
        let digits = time.utcText.filter(\.isNumber)
        return "\(prefix)\(digits.prefix(8))-\(digits.dropFirst(8).prefix(6))"
    }
}

/// A snapshot schedule.
package struct SnapshotPlan: Hashable, Sendable, XDRCodable {
    /// The length of a period. Periods are counted from 1970 in UTC, and each has at most one snapshot.
    package let seconds: UInt32
    /// The number of scheduled snapshots to keep.
    package let keep: UInt32

    package init(seconds: UInt32, keep: UInt32) { (self.seconds, self.keep) = (seconds, keep) }

    /// Nil if the values are in range.
    package var fault: String? {
        if !(1...366 * 86_400).contains(seconds) { return "the interval must be 1 second to 366 days" }
        return (1...UInt32(FileSnapshot.limit)).contains(keep) ? nil : "the number to keep must be 1 to \(FileSnapshot.limit)"
    }

    package func period(of time: WallTime) -> Int64 { time.nanoseconds / 1_000_000_000 / Int64(max(seconds, 1)) }

    package func encode(to writer: inout XDRWriter) {
        writer.write(seconds)
        writer.write(keep)
    }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(seconds: try reader.uint32(), keep: try reader.uint32()) }
}

/// Takes, keeps or deletes a snapshot.
package enum SnapshotChange: Hashable, Sendable, XDRCodable {
    case take(name: String, by: TagAuthor)
    /// Takes one if it is due, and deletes the oldest scheduled ones beyond the plan's count, each once it has no lease. It is
    /// idempotent.
    case scheduled(SnapshotPlan)
    case delete(name: String)
    /// Takes one that expires. At the limit it replaces the oldest temporary one without a lease.
    case takeTemporary(name: String, by: TagAuthor)
    /// Starts or renews the lease of a snapshot's readers. Only `delete` removes a snapshot that has a lease.
    case lease(VersionID)
    /// Shortens every lease by one tick, and deletes the expired and rotated snapshots that have none.
    case tick

    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .take(let name, let author):
            writer.write(UInt32(1))
            writer.write(name)
            writer.write(author)
        case .scheduled(let plan):
            writer.write(UInt32(2))
            writer.write(plan)
        case .delete(let name):
            writer.write(UInt32(3))
            writer.write(name)
        case .takeTemporary(let name, let author):
            writer.write(UInt32(4))
            writer.write(name)
            writer.write(author)
        case .lease(let version):
            writer.write(UInt32(5))
            writer.write(version)
        case .tick: writer.write(UInt32(6))
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .take(name: try reader.string(limit: VersionTag.nameBytes), by: try reader.value())
        case 2: self = .scheduled(try reader.value())
        case 3: self = .delete(name: try reader.string(limit: VersionTag.nameBytes))
        case 4: self = .takeTemporary(name: try reader.string(limit: VersionTag.nameBytes), by: try reader.value())
        case 5: self = .lease(try reader.value())
        case 6: self = .tick
        case let other: throw .badValue(what: "change of snapshots", value: UInt64(other))
        }
    }
}
