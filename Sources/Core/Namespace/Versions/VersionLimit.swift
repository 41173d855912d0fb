package import Primitives

/// Which versions `pruneVersions` keeps. It also keeps the newest version, and any that a tag, a session or an unresolved conflict needs.
package enum VersionLimit: Hashable, Sendable {
    /// This many of the newest.
    case count(UInt32)
    /// Those no older than this at the time of the command.
    case age(nanoseconds: UInt64)
    /// Those within the age limit that the settings have when the command is applied; all, if they have none.
    case configuredAge
}

extension VersionLimit: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .count(let count):
            writer.write(UInt32(1))
            writer.write(count)
        case .age(let nanoseconds):
            writer.write(UInt32(2))
            writer.write(nanoseconds)
        case .configuredAge: writer.write(UInt32(3))
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let tag = try reader.uint32()
        switch tag {
        case 1: self = .count(try reader.uint32())
        case 2: self = .age(nanoseconds: try reader.uint64())
        case 3: self = .configuredAge
        default: throw .badValue(what: "version limit", value: UInt64(tag))
        }
    }
}

extension NamespaceState {
    /// The versions that `pruneVersions` would drop at `time`, ascending.
    package func versionsDropped(by limit: VersionLimit, at time: WallTime) -> [VersionID] {
        let kept = prunedHistory(limit, at: time)
        guard kept.versions.count < history.versions.count else { return [] }
        var dropped: [VersionID] = []
        for version in history.versions where !kept.contains(version.id) { dropped.append(version.id) }
        return dropped
    }

    func prunedHistory(_ limit: VersionLimit, at time: WallTime) -> VersionHistory {
        var count = UInt32.max
        var age: UInt64?
        switch limit {
        case .count(let newest): count = newest
        case .age(let nanoseconds): age = nanoseconds
        case .configuredAge: age = settings.versionAgeKept
        }
        var kept = history
        kept.prune(keeping: count, age: age, now: time, pinned: pinnedVersions)
        return kept
    }
}
