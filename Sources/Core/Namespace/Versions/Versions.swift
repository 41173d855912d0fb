package import Primitives

/// Who made a commit, and why.
package struct CommitInfo: Hashable, Sendable {
    /// The raw values are wire numbers. They require feature level 16.
    package struct Flags: OptionSet, Hashable, Sendable {
        package let rawValue: UInt32
        package init(rawValue: UInt32) { self.rawValue = rawValue }

        /// If the session may not change the volume, its changes are set aside instead of refused.
        package static var setsAside: Flags { Flags(rawValue: 2) }
        /// The changes are those of a mount that has died. They are set aside if their `Footprint` has changed since their base.
        package static var recovered: Flags { Flags(rawValue: 4) }
        /// Of a version: it holds changes that were set aside, and has never been the latest.
        static var isSetAside: Flags { Flags(rawValue: 8) }
        /// The changes are set aside if they conflict with those of others. Requires feature level 17.
        package static var yields: Flags { Flags(rawValue: 32) }
        /// Of a version: its commit was merged by path. Changes that were set aside are applied so if it is set. Requires feature level 20.
        package static var byPath: Flags { Flags(rawValue: 64) }
        /// Activates the volume's `UndoHistory`. A version does not record it. Requires feature level 21.
        package static var keepsUndo: Flags { Flags(rawValue: 128) }
        /// A merge by path does not turn two renamed files into hard links of one. A version does not record it. Requires feature level 23.
        package static var keepsFilesApart: Flags { Flags(rawValue: 256) }
    }

    /// Refuse, with the paths, where anyone else changed what this commit changes.
    package var ifUnchanged: Bool
    package var flags: Flags = []
    /// The session's `ExclusiveWriter.claim`, or 0. Any other value requires feature level 16.
    package var claim: UInt64 = 0
    package var session: UInt64
    /// Who, and from which region, as text; at most 256 bytes.
    package var author: String
    /// At most 4,096 bytes.
    package var message: String
    package init(ifUnchanged: Bool = false, session: UInt64 = 0, author: String = "", message: String = "") {
        self.ifUnchanged = ifUnchanged
        self.session = session
        self.author = author
        self.message = message
    }
}

extension CommitInfo {
    /// Marks a version that does not count toward the retention, and is dropped once it is not the latest. It needs feature level 14.
    package static let checkpointMessage = "import in progress; no visible change"

    var isCheckpoint: Bool { message == Self.checkpointMessage }
}

extension CommitInfo: XDRCodable {
    package static let authorBytes = 256
    package static let messageBytes = 4_096
    /// Bits of the first word, beside `flags`.
    private static let (ifUnchangedBit, claimBit) = (UInt32(1), UInt32(16))

    package func encode(to writer: inout XDRWriter) {
        let own: UInt32 = (ifUnchanged ? Self.ifUnchangedBit : 0) | (claim == 0 ? 0 : Self.claimBit)
        writer.write(flags.rawValue | own)
        if claim != 0 { writer.write(claim) }
        writer.write(session)
        writer.write(author)
        writer.write(message)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        let word = try reader.uint32()
        let hasClaim = word & Self.claimBit != 0
        let claim: UInt64 = hasClaim ? try reader.uint64() : 0
        guard word < 2 * Flags.keepsFilesApart.rawValue, hasClaim == (claim != 0) else {
            throw .badValue(what: "flags of a commit", value: UInt64(word))
        }
        self.init(
            ifUnchanged: word & Self.ifUnchangedBit != 0, session: try reader.uint64(), author: try reader.string(limit: Self.authorBytes),
            message: try reader.string(limit: Self.messageBytes))
        (flags, self.claim) = (Flags(rawValue: word & ~(Self.ifUnchangedBit | Self.claimBit)), claim)
    }
}

/// One version of a volume: what is known about it, and its tree, which shares its pages with the
/// trees around it.
package struct VersionRecord: Sendable {
    package let id: VersionID
    package let time: WallTime
    package let info: CommitInfo
    /// The tree's.
    package let digest: Digest
    /// Files made, changed and removed.
    package let filesChanged: UInt64
    /// Bytes of content that the commit brought.
    package let bytesAdded: UInt64
    package let tree: NamespaceTree

    /// Only a reader that names this version may see it.
    package var isSetAside: Bool { info.flags.contains(.isSetAside) }

    init(
        id: VersionID, time: WallTime, info: CommitInfo, digest: Digest, filesChanged: UInt64 = 0, bytesAdded: UInt64 = 0,
        tree: NamespaceTree
    ) {
        self.id = id
        self.time = time
        self.info = info
        self.digest = digest
        self.filesChanged = filesChanged
        self.bytesAdded = bytesAdded
        self.tree = tree
    }
}

/// The versions that are kept, oldest first; there is always one. Sessions and snapshots keep it as it was, while commits add to it.
package struct VersionHistory: Sendable {
    package private(set) var versions = PagedArray<VersionRecord>()

    init() {}

    package var latest: VersionRecord {
        guard let last = versions.last else { preconditionFailure("a file system has a version from the start") }
        return last
    }

    /// Of the latest, of which nothing else is copied for it.
    var latestID: VersionID { versions[versions.count - 1].id }

    mutating func append(_ version: VersionRecord) {
        precondition(versions.last.map { $0.id < version.id } ?? true, "versions grow")
        versions.append(version)
    }

    package subscript(_ id: VersionID) -> VersionRecord? { position(of: id).map { versions[$0] } }
    package func contains(_ id: VersionID) -> Bool { position(of: id) != nil }
    package func isSetAside(_ id: VersionID) -> Bool { position(of: id).map { versions[$0].isSetAside } ?? false }

    private func position(of id: VersionID) -> Int? {
        let position = firstPosition(from: id)
        return position < versions.count && versions[position].id == id ? position : nil
    }

    /// The position of the first version that is not older than `id`.
    func firstPosition(from id: VersionID) -> Int {
        var low = 0
        var high = versions.count
        while low < high {
            let middle = (low + high) / 2
            if versions[middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low
    }

    fileprivate mutating func drop(after version: VersionID) { versions.removeAll { $0.id > version } }

    func exceeds(count: UInt32, age: UInt64?, now: WallTime) -> Bool {
        if versions.count > Int(count) || versions.count > 1 && versions[versions.count - 2].info.isCheckpoint { return true }
        guard let age, let first = versions.first else { return false }
        return Self.age(of: first, now) > age
    }

    /// The lengths of the shortest prefixes that hold the versions which exceed the count, and those which exceed either limit.
    /// Neither includes the latest version.
    func surplus(keeping count: UInt32, age ageKept: UInt64?, now: WallTime) -> (overCount: Int, overLimit: Int) {
        guard exceeds(count: count, age: ageKept, now: now) else { return (0, 0) }
        var (overCount, kept) = (versions.count, 0)
        while overCount > 0, kept < max(1, Int(count)) {
            overCount -= 1
            if !versions[overCount].info.isCheckpoint { kept += 1 }
        }
        guard let ageKept else { return (overCount, overCount) }
        let lastAged = versions.indices.dropLast().last { Self.age(of: versions[$0], now) > ageKept }
        return (overCount, max(overCount, lastAged.map { $0 + 1 } ?? 0))
    }

    /// Drops checkpoints and the versions that exceed either limit, except the latest and the `pinned`.
    mutating func prune(keeping count: UInt32, age ageKept: UInt64?, now: WallTime, pinned: [VersionID]) {
        guard exceeds(count: count, age: ageKept, now: now) else { return }
        let (kept, pinned) = (Int(count), Set(pinned))
        var surplus = versions.count { !$0.info.isCheckpoint } - kept
        let last = latestID
        versions.removeAll { version in
            let isCheckpoint = version.info.isCheckpoint
            defer { if !isCheckpoint { surplus -= 1 } }
            guard version.id < last, isCheckpoint || surplus > 0 || ageKept.map({ Self.age(of: version, now) > $0 }) ?? false else {
                return false
            }
            return !pinned.contains(version.id)
        }
    }

    private static func age(of version: VersionRecord, _ now: WallTime) -> UInt64 {
        let (age, overflow) = now.nanoseconds.subtractingReportingOverflow(version.time.nanoseconds)
        return overflow || age < 0 ? 0 : UInt64(age)
    }
}

extension NamespaceState {
    /// The tree of a version; ENOENT where it is not kept.
    package func tree(at version: VersionID) throws(NamespaceError) -> NamespaceTree {
        guard let record = history[version] else {
            let oldest = history.versions.first?.id ?? version
            let isThinned = !undo.entries.isEmpty && version < self.version
            throw NamespaceError(
                .noEntry, object: "\(version)",
                cause: version > self.version ? "there is no such version yet" : "that version is no longer kept",
                hint: isThinned
                    ? "`atoll volume log` shows which versions have a path" : "versions \(oldest) to \(self.version) may be asked for")
        }
        return record.tree
    }

    /// This state as it was when `version` was the latest; itself where that is no longer kept.
    package func asOf(_ version: VersionID) -> NamespaceState {
        guard version < self.version, let record = history[version] else { return self }
        var copy = self
        copy.tree = record.tree
        copy.history.drop(after: version)
        return copy
    }

    /// A private copy of the latest version in which a session stages its changes. Its base, for
    /// `VolumeChanges.between`, is this state's `tree`, or that of the version that it shall begin on. Numbers that `earlier` gave are not given again.
    package func session(after earlier: NamespaceState? = nil, on base: NamespaceTree? = nil) -> NamespaceState {
        NamespaceState(
            tree: base ?? tree, settings: settings, nextInode: max(InodeID.provisionalBit + 1, earlier?.nextInode ?? 0),
            lastChange: lastChange,
            history: history, isSession: true)
    }

    /// A new file system with the content of a version of this one (the live tree where nil), as its
    /// version 1, after its own empty version 0. Metadata only: chunks are shared. It serves to clone
    /// and to change the kind, since both kinds are this one state.
    package func clone(at version: VersionID? = nil, info: CommitInfo, time: WallTime) throws(NamespaceError) -> NamespaceState {
        let source = try version.map { (id) throws(NamespaceError) in try tree(at: id) } ?? tree
        var copy = NamespaceState(settings: settings, time: time)
        copy.tree = source.withoutHiddenNames().withoutOrphans()
        copy.nextInode = nextInode
        copy.lastChange = lastChange
        copy.seal(info, time: time, filesChanged: copy.tree.statistics.files, bytesAdded: copy.tree.statistics.allocated)
        return copy
    }

    /// Makes the live tree a version.
    @discardableResult
    mutating func seal(_ info: CommitInfo, time: WallTime, filesChanged: UInt64, bytesAdded: UInt64) -> VersionRecord {
        var info = info
        if info.flags.remove(.keepsUndo) != nil { undo.isActive = true }
        info.flags.remove(.keepsFilesApart)
        let record = VersionRecord(
            id: VersionID(version.rawValue + 1), time: time, info: info, digest: tree.digest, filesChanged: filesChanged,
            bytesAdded: bytesAdded, tree: tree)
        history.append(record)
        applyRetention(at: time)
        return record
    }

    /// Makes what was changed without a commit a version of its own, so that every state that a
    /// commit replaces can be named.
    mutating func sealDirectChanges(_ context: CommandContext) {
        guard !tree.records.isIdentical(to: history.latest.tree.records) else { return }
        guard tree.records.digest != history.latest.tree.records.digest else { return }
        seal(CommitInfo(author: "", message: "changes made without a commit"), time: context.time, filesChanged: 0, bytesAdded: 0)
    }
}

extension NamespaceTree {
    /// Without inodes that are removed and only kept because they are open.
    func withoutOrphans() -> NamespaceTree {
        var copy = self
        forEachRecordNearRemovedFiles { key, record in
            guard case .attributes(let inode) = record, key.inodeID != .root, inode.links == 0 else { return }
            copy.destroy(key.inodeID)
        }
        return copy
    }
}
