/// A read-only, point-in-time copy of a network file system. It is unrelated to Raft's snapshots.
package struct FileSnapshot: Hashable, Sendable {
    /// Per file system, of those taken by hand and of scheduled ones each, so that neither kind can crowd out the other.
    package static let limit = 500
    /// Begins the names of scheduled snapshots, and no others.
    package static let scheduledPrefix = "auto-"

    package let name: String
    package let version: VersionID
    package let created: WallTime
    package let createdBy: String
    package let files: UInt64
    package let bytes: UInt64

    package init(name: String, version: VersionID, created: WallTime, createdBy: String, files: UInt64, bytes: UInt64) {
        (self.name, self.version, self.created) = (name, version, created)
        (self.createdBy, self.files, self.bytes) = (createdBy, files, bytes)
    }

    package var isScheduled: Bool { name.hasPrefix(Self.scheduledPrefix) }

    /// `prefix` and the time in UTC, such as `auto-20270104-043000`.
    package static func name(_ prefix: String, at time: WallTime) -> String {
        let digits = time.utcText.filter(\.isNumber)
        return "\(prefix)\(digits.prefix(8))-\(digits.dropFirst(8).prefix(6))"
    }
}

extension FileSnapshot: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(name)
        writer.write(version)
        writer.write(created)
        writer.write(createdBy)
        writer.write(files)
        writer.write(bytes)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            name: try reader.string(limit: VersionTag.nameBytes), version: try reader.value(), created: try reader.value(),
            createdBy: try reader.string(limit: 256), files: try reader.uint64(), bytes: try reader.uint64())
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

/// Takes or deletes a snapshot. Requires feature level 18.
package enum SnapshotChange: Hashable, Sendable, XDRCodable {
    case take(name: String, by: TagAuthor)
    /// Takes one if it is due, and deletes the oldest scheduled ones beyond the plan's count. It is idempotent.
    case scheduled(SnapshotPlan)
    case delete(name: String)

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
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .take(name: try reader.string(limit: VersionTag.nameBytes), by: try reader.value())
        case 2: self = .scheduled(try reader.value())
        case 3: self = .delete(name: try reader.string(limit: VersionTag.nameBytes))
        case let other: throw .badValue(what: "change of snapshots", value: UInt64(other))
        }
    }
}
