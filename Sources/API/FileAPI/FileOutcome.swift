package import Primitives

/// What an operation gave, and what it cost. Bytes of a `read` come beside it.
package struct FileOutcome: Hashable, Sendable {
    package var value: FileValue
    package var cost: OperationCost
    /// Where its time went, where the session wants to be told (`SessionOptions.tellsWaits`) and the node can tell.
    package var waits: [TimePart]
    /// Network file systems, with `SessionOptions.asksOnce`: the directories that it has changed, as far as the leader could report them.
    package var directories: [DirectoryChange] = []
    package init(value: FileValue, cost: OperationCost, waits: [TimePart] = []) {
        self.value = value
        self.cost = cost
        self.waits = waits
    }
}

package enum FileValue: Hashable, Sendable {
    case done
    case attributes(FileAttributes)
    /// Of `lookup`.
    case found(FoundName)
    case entries([FileEntry], nextCookie: UInt64?)
    case opened(HandleID, FileAttributes)
    /// Bytes read (they come beside the outcome) and whether the file ended there.
    case data(length: UInt32, endOfFile: Bool)
    case written(length: UInt32)
    /// Of `seek`.
    case position(UInt64)
    /// Of `copyRange`: how far it came, in bytes.
    case copied(length: UInt64)
    case extents(FileExtents)
    case link([UInt8])
    case bytes([UInt8])
    case names([[UInt8]])
    case statistics(FilesystemStatistics)
    case receipt(CommitReceipt)
    case session(SessionStatus)
    case history([VersionSummary])
    case tags([VersionTag])
    case tagMoves([TagMove])
    case snapshots([FileSnapshot])
    case restored(RestoreOutcome)
    case writeState(WriteState)
    case changes([PathChange], truncated: Bool)
    case conflicts([ConflictSummary])
    /// Of `testLock`: the lock in the way.
    case lock(RangeLock?)
    case client(NFSClientReply)
    /// Of `checked`: what the change gave, and the attributes; fewer where somebody has removed one meanwhile.
    indirect case checked(FileValue, [FileAttributes])
    case batch(BatchResult)
    /// Of `readFiles`, one for each path. Nil where the file has to be read by itself: it is missing, not a regular file, sparse, larger
    /// than `ChangeBatch.fileLimit`, beyond `ChangeBatch.contentLimit`, or has extended attributes. `get` and backups rely on the last.
    case slices([FileSlice?])
    case layouts(ContentLayouts)
}

/// A lock as others see it.
package struct RangeLock: Hashable, Sendable {
    package var range: LockRange
    package var exclusive: Bool
    package init(range: LockRange, exclusive: Bool) {
        self.range = range
        self.exclusive = exclusive
    }
}

/// What an operation was charged by distance. Counted where the messages cross regions, never assumed.
package struct OperationCost: Hashable, Sendable {
    /// Sequential waits for another region.
    package var wideAreaRoundTrips: UInt32
    /// Bytes that crossed regions on its behalf, both ways.
    package var wideAreaBytes: UInt64
    /// Chunks that had to come from another node of the region / from another region.
    package var chunksFromRegion: UInt32
    package var chunksFromAfar: UInt32
    package init(wideAreaRoundTrips: UInt32 = 0, wideAreaBytes: UInt64 = 0, chunksFromRegion: UInt32 = 0, chunksFromAfar: UInt32 = 0) {
        self.wideAreaRoundTrips = wideAreaRoundTrips
        self.wideAreaBytes = wideAreaBytes
        self.chunksFromRegion = chunksFromRegion
        self.chunksFromAfar = chunksFromAfar
    }
    package static func + (a: OperationCost, b: OperationCost) -> OperationCost {
        OperationCost(
            wideAreaRoundTrips: a.wideAreaRoundTrips + b.wideAreaRoundTrips, wideAreaBytes: a.wideAreaBytes + b.wideAreaBytes,
            chunksFromRegion: a.chunksFromRegion + b.chunksFromRegion, chunksFromAfar: a.chunksFromAfar + b.chunksFromAfar)
    }
}

package enum FileType: UInt32, Sendable, Hashable, Codable {
    case file = 1
    case directory = 2
    case symlink = 3
    case fifo = 4
    case socket = 5
    case characterDevice = 6
    case blockDevice = 7

    package var word: String {
        switch self {
        case .file: "file"
        case .directory: "dir"
        case .symlink: "link"
        case .fifo: "fifo"
        case .socket: "socket"
        case .characterDevice: "char"
        case .blockDevice: "block"
        }
    }
}

package struct FileAttributes: Hashable, Sendable {
    package var inode: InodeID
    package var type: FileType
    /// Permission bits with set-id and sticky (07777).
    package var mode: UInt32
    package var links: UInt32
    package var owner: UInt32
    package var group: UInt32
    package var size: UInt64
    package var accessed: WallTime
    package var modified: WallTime
    package var changed: WallTime
    /// Grows with every change of the object (NFSv4's change attribute).
    package var changeID: UInt64
    /// Bytes of content stored; holes are free.
    package var allocated: UInt64
    /// Of a device: major number in the upper, minor in the lower 32 bits.
    package var device: UInt64
    /// Of a directory: the one above it. 0 of the root, and of everything else.
    package var parent = InodeID(0)
    /// It has an access control list beyond the mode, in `system.posix_acl_access`.
    package var hasACL = false
    /// A directory has one that new entries take over, in `system.posix_acl_default`.
    package var hasDefaultACL = false
    /// Of a directory that is told with a change of its names, and was changed by nobody since: its `changeID` right before (what NFS calls an
    /// atomic change_info4). Nil where that is not known; it does not travel among the attributes.
    package var changedFrom: UInt64?
    /// When it was made. It travels beside the attributes, only between nodes (`FileResult`).
    package var born: WallTime?
    package init(
        inode: InodeID, type: FileType, mode: UInt32, links: UInt32, owner: UInt32, group: UInt32, size: UInt64, accessed: WallTime,
        modified: WallTime, changed: WallTime, changeID: UInt64, allocated: UInt64 = 0, device: UInt64 = 0
    ) {
        self.inode = inode
        self.type = type
        self.mode = mode
        self.links = links
        self.owner = owner
        self.group = group
        self.size = size
        self.accessed = accessed
        self.modified = modified
        self.changed = changed
        self.changeID = changeID
        self.allocated = allocated
        self.device = device
    }
}

package struct FileEntry: Hashable, Sendable {
    package var name: [UInt8]
    package var attributes: FileAttributes
    /// A listing that goes on after it begins with this cookie: 16 to 2^63 - 1, a hash of the name, so that it stays
    /// while other entries come and go. Names of one hash come in one page.
    package var cookie: UInt64
    package init(name: [UInt8], attributes: FileAttributes, cookie: UInt64 = 0) {
        self.name = name
        self.attributes = attributes
        self.cookie = cookie
    }
}

package struct FilesystemStatistics: Hashable, Sendable {
    package var files: UInt64
    package var directories: UInt64
    /// Bytes of content that are stored, of which the quota is: holes are free.
    package var bytes: UInt64
    /// The quota: bytes that it may hold; nil for no bound.
    package var maximumBytes: UInt64?
    /// Bytes that it can still take, by the quota and by the disks of the nodes that keep it; nil where neither is known. The node that a front
    /// end asks reckons it from gossip: nodes do not send it to each other.
    package var freeBytes: UInt64?
    package init(files: UInt64, directories: UInt64, bytes: UInt64, maximumBytes: UInt64? = nil, freeBytes: UInt64? = nil) {
        self.maximumBytes = maximumBytes
        self.freeBytes = freeBytes
        self.files = files
        self.directories = directories
        self.bytes = bytes
    }
}

// What statfs(2) tells: all file systems share the free space of the disks, and each one's size is what it uses and what is free.
extension FilesystemStatistics {
    /// What the quota leaves; nil without one.
    package var unusedQuota: UInt64? { maximumBytes.map { $0 - min($0, bytes) } }

    /// If no node reports its free space, 1 PiB stands for it.
    package var available: UInt64 { freeBytes ?? unusedQuota ?? (1 << 50) - min(1 << 50, bytes) }

    package var capacity: UInt64 {
        let (sum, overflow) = bytes.addingReportingOverflow(available)
        return overflow ? .max : sum
    }
}

/// What a commit answers: its receipt (docs/concepts/two-kinds.md).
package struct CommitReceipt: Hashable, Sendable {
    package var version: VersionID
    package var digest: Digest
    package var conflicts: [ConflictSummary]
    /// Regions that hold all its metadata and chunks, in order of name.
    package var completeRegions: [RegionID]
    /// Files and directories that changed; 0 where there was nothing to commit.
    package var changes: UInt64
    package init(version: VersionID, digest: Digest, conflicts: [ConflictSummary], completeRegions: [RegionID], changes: UInt64) {
        self.version = version
        self.digest = digest
        self.conflicts = conflicts
        self.completeRegions = completeRegions
        self.changes = changes
    }
}

package struct ConflictSummary: Hashable, Sendable {
    package var index: UInt64
    package var path: FilePath
    package var reason: String
    /// The version that lost, kept under `index`.
    package var losingVersion: VersionID
    package var size: UInt64
    /// Only of changes that were set aside: the version that they were made on. `losingVersion` has them, all below `path`.
    package var baseVersion: VersionID?
    package var isSetAside: Bool { baseVersion != nil }
    package init(index: UInt64, path: FilePath, reason: String, losingVersion: VersionID, size: UInt64) {
        self.index = index
        self.path = path
        self.reason = reason
        self.losingVersion = losingVersion
        self.size = size
    }
}

package struct VersionSummary: Hashable, Sendable {
    package var version: VersionID
    package var time: WallTime
    package var region: String
    package var message: String
    package var digest: Digest
    package var changes: UInt64
    package var tags: [String] = []
    package init(version: VersionID, time: WallTime, region: String, message: String, digest: Digest, changes: UInt64) {
        self.version = version
        self.time = time
        self.region = region
        self.message = message
        self.digest = digest
        self.changes = changes
    }
}

package struct PathChange: Hashable, Sendable {
    package enum Kind: String, Sendable, Hashable { case added, removed, modified, renamed }
    package var kind: Kind
    package var path: FilePath
    package var from: FilePath?
    package var size: UInt64
    package init(kind: Kind, path: FilePath, from: FilePath?, size: UInt64) {
        self.kind = kind
        self.path = path
        self.from = from
        self.size = size
    }
}

package struct SessionStatus: Hashable, Sendable {
    package var session: SessionID
    package var filesystem: FilesystemID
    /// The version that the session reads, and the newest that this node knows of. 0 for a network file system.
    package var version: VersionID
    package var latest: VersionID
    /// Changes staged and not committed.
    package var staged: UInt64
    package var openFiles: UInt32
    package var readOnly: Bool
    /// Of a volume, how far each of its regions is behind the newest version known here, in order of name.
    package var lag: [RegionLag]
    /// Of a session that keeps its snapshot. `version` is then the last one that it loaded or published.
    package var origin: SnapshotOrigin?
    /// Volumes: how often the session's snapshot has been replaced, as by a reload.  Nil for a network file system.
    package var reloads: UInt64?
    /// Whether the session accepts `batch` and `readFiles`.
    package var acceptsBatches = false
    /// Volumes: no quota, limit or full disk is near, so a client may acknowledge changes before it sends them.
    package var hasRoom = false
    /// Resumable sessions: the client should take a new checkpoint, because its last one is unusable or keeps an old version.
    package var wantsCheckpoint = false
    /// Volumes: no leader answered when the session began, and it has not reloaded since, so a newer version may exist.
    package var mayBeStale = false
    /// Volumes: the exclusive writer, as far as this node knows.
    package var writer: ExclusiveWriter?
    package init(
        session: SessionID, filesystem: FilesystemID, version: VersionID, latest: VersionID, staged: UInt64, openFiles: UInt32,
        readOnly: Bool, lag: [RegionLag] = []
    ) {
        self.session = session
        self.filesystem = filesystem
        self.version = version
        self.latest = latest
        self.staged = staged
        self.openFiles = openFiles
        self.readOnly = readOnly
        self.lag = lag
    }
}

/// How far a region of a volume is behind (docs/concepts/two-kinds.md#lag).
package struct RegionLag: Hashable, Sendable {
    package var region: RegionID
    /// The newest version that it has whole, metadata and the chunks that it should hold.
    package var version: VersionID
    /// Versions that it does not have whole.
    package var commits: UInt64
    /// Bytes of content that are still to come.
    package var bytes: UInt64
    /// Age of the oldest of those versions.
    package var time: Duration
    /// A replica there is alive, as far as the node that tells this knows. Otherwise all of this is as it was
    /// when the region was last heard: it may be ahead of what the node knows, or gone.
    package var isInTouch: Bool
    package init(region: RegionID, version: VersionID, commits: UInt64, bytes: UInt64, time: Duration, isInTouch: Bool = true) {
        self.region = region
        self.version = version
        self.commits = commits
        self.bytes = bytes
        self.time = time
        self.isInTouch = isInTouch
    }

    package var words: String {
        let tenths = time.inNanoseconds / 100_000_000
        return "\(tenths / 10).\(tenths % 10) s (\(commits) \(commits == 1 ? "commit" : "commits"), \(bytes) bytes)"
    }
}
