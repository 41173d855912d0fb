import FileAPI
import NIOCore
import Primitives

/// An entry of a directory, by the kernel's number of the directory.
struct Place: Hashable {
    let parent: UInt64
    let name: [UInt8]

    /// SQLite decides by stat(2) of these names, under a lock on another file, whether it must recover a transaction.
    var isDatabaseLog: Bool { name.suffix(8).elementsEqual("-journal".utf8) || name.suffix(4).elementsEqual("-wal".utf8) }
}

/// What a volume's session shows. Other clients' changes arrive only with a new snapshot. A network file system has a single one.
struct Snapshot: Hashable {
    /// Grows with each snapshot.
    var epoch: UInt32 = 0
    /// `SessionSnapshot.view`.
    var view: UInt32 = 0
    /// How often acknowledged changes have been lost. Views from before a loss cannot be read.
    var losses: UInt32 = 0
}

/// One state of an object. On a network file system the number alone identifies it. The sessions and commits of a volume all count on
/// from the same number, so the time is needed too.
struct Change: Equatable {
    let number: UInt64
    let time: WallTime

    init(_ attributes: FileAttributes) { (number, time) = (attributes.changeID, attributes.changed) }
}

/// Acknowledged writes that are not yet in the file.
struct PendingWrites {
    /// The end of the furthest one.
    var end: UInt64
    var time: WallTime
    var since: ContinuousClock.Instant
    /// A flush clears them only if this has not grown meanwhile.
    var count: UInt64
    var bytes: UInt64
}

/// One kernel inode, by its FUSE node id. An id is never reused. Only `NodeTable` changes a node.
struct Node {
    /// What must be invalidated in the kernel before an open or a lock returns.
    enum Staleness: UInt8, Comparable {
        case none, attributes, content

        static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    }

    /// The state of an open file. Few of the hundreds of thousands of nodes have one.
    struct Use {
        /// Open files, including opens in progress, and those of them that may read.
        var (opens, readers) = (0, 0)
        var writers = 0
        /// The one handle through which all writers write, so that each reads what the others have written.
        var writer: HandleID?
        /// Serves the old content of a retired node to the descriptors that had read through `writer`.
        var keptReader: HandleID?
        var pending: PendingWrites?
        var overlay: WriteOverlay?
        /// Why acknowledged bytes were dropped. Reads and writes fail from then on.
        var failure: FileFailure?
        /// The kernel has written back pages of a shared mapping.
        var isMapped = false
        /// When the attributes were last requested from the leader, by `NodeTable.tick` and by the clock.
        var checked: (asked: UInt64, at: ContinuousClock.Instant)?
        /// The kernel's pages may be wrong from this offset on, once its size is larger (`KernelCache.invalidateOutgrownPages`).
        var validEnd: UInt64?
        /// Set when the file continues on another version, until a write shows that the kernel has the new size.
        var carried: (formerSize: UInt64, hasMisplaced: Bool)?
        /// The name under which a file that was removed while open lives on (`HiddenNames`).
        var hidden: FilePath?
        /// The file's number in the volume, if the session shows it under another. Locks belong to it.
        var identity: InodeID?
        /// Its path when it was retired, for error messages.
        var formerPath: String?
    }

    // The fields of one byte come last, where they need no padding.

    let number: UInt64
    let inode: InodeID
    /// The snapshot whose content the kernel has.
    var snapshot: Snapshot
    /// The epoch of the snapshot in which the kernel first received it, or in which it last grew.
    var firstEpoch: UInt32
    /// How often the kernel has received it and not forgotten it.
    var lookups: UInt64 = 0
    /// The entry by which the kernel found it last, and the others. A new snapshot must invalidate every name that may be cached.
    private(set) var place: Place?
    private(set) var otherPlaces: Set<Place> = []
    /// None or one.
    private var uses: [Use] = []

    /// The state of the file that the kernel's pages hold; nil if that is unknown.
    var cached: KnownAttributes? { didSet { if cached == nil || cached?.change != oldValue?.change { content += 1 } } }
    /// The identity of its content, which keys the mount's caches. It changes whenever the content may have.
    private(set) var content: UInt64 = 0
    private(set) var newest: KnownAttributes?
    /// Its size, including pending writes.
    private(set) var size: UInt64 = 0
    /// When the mount last learned or changed the size, by `NodeTable.tick`.
    private(set) var known: UInt64 = 0
    /// When this mount last changed the file without getting its attributes. Replies to earlier requests may lack that change.
    private(set) var changedHere: UInt64 = 0
    /// When a name in this directory was last found to be gone or replaced.
    var lostName: UInt64 {
        get { isDirectory ? nameTick : 0 }
        set { if isDirectory { nameTick = newValue } }
    }
    /// When it was last the subject of a change here. Links and times change with its names, and with those in it.
    var touched: UInt64 = 0
    /// When the latest page of a listing that has one of its names was requested. Not kept for directories.
    var listed: UInt64 {
        get { isDirectory ? 0 : nameTick }
        set { if !isDirectory { nameTick = newValue } }
    }
    /// Shared by `lostName` and `listed`, to keep a node small.
    private var nameTick: UInt64 = 0
    /// Whether it has ACLs, for as long as the kernel caches the attributes that said so.
    var lists: (until: ContinuousClock.Instant, access: Bool, default: Bool)?

    let type: FileType
    /// Lookups no longer return it. It serves its snapshot until the kernel forgets it, and accepts no change.
    var isRetired = false
    /// It was retired because it has failed. It refuses opens even after its last close, so that the kernel looks its name up again.
    var isWithdrawn = false
    /// Another host has changed it since the last open. A reply with the new attributes is not enough: the kernel drops a reply whose
    /// request is older than the last one it took (`attr_version` in fs/fuse/inode.c).
    var hasChangedElsewhere = false
    var staleness = Staleness.none
    /// The kernel may have another size, because the size has changed without it.
    var isSizeBehind = false
    /// A reply has carried the present size, although the kernel may have dropped it.
    var isSizeSent = false

    init(number: UInt64, inode: InodeID, type: FileType, snapshot: Snapshot) {
        (self.number, self.inode, self.type, self.snapshot) = (number, inode, type, snapshot)
        firstEpoch = snapshot.epoch
    }

    var isDirectory: Bool { type == .directory }
    var path: FilePath { FilePath(base: inode, components: []) }
    var attributes: FileAttributes? { newest?.attributes(of: inode, type) }
    var cachedChange: Change? { cached?.change }
    var endsInsidePage: Bool { size % PageTraffic.pageSize != 0 }

    /// The attributes that programs on this machine must see; nil before the first reply.
    var visibleAttributes: FileAttributes? {
        guard var visible = attributes else { return nil }
        if type == .file { visible.size = size }
        if let pending { (visible.modified, visible.changed) = (pending.time, max(visible.changed, pending.time)) }
        // Archivers take a file without blocks for one hole, and do not read it.
        let unflushed = max(pending?.bytes ?? 0, mayHaveDirtyPages && visible.allocated == 0 ? 1 : 0)
        visible.allocated = max(visible.allocated, min(size, visible.allocated + unflushed))
        if hidden != nil, visible.links > 0 { visible.links -= 1 }
        return visible
    }

    // MARK: Places

    var places: [Place] { Array(otherPlaces) + (place.map { [$0] } ?? []) }

    mutating func add(_ new: Place) {
        if let place { otherPlaces.insert(place) }
        place = new
    }

    mutating func remove(_ gone: Place) {
        if place == gone { place = otherPlaces.popFirst() } else { otherPlaces.remove(gone) }
    }

    // MARK: Use

    var use: Use {
        get { uses.first ?? Use() }
        _modify {
            if uses.isEmpty { uses.append(Use()) }
            yield &uses[0]
        }
    }

    var opens: Int { uses.isEmpty ? 0 : uses[0].opens }
    var writer: HandleID? { uses.isEmpty ? nil : uses[0].writer }
    var pending: PendingWrites? { uses.isEmpty ? nil : uses[0].pending }
    var failure: FileFailure? { uses.isEmpty ? nil : uses[0].failure }
    var hidden: FilePath? { uses.isEmpty ? nil : uses[0].hidden }
    var overlay: WriteOverlay? { uses.isEmpty ? nil : uses[0].overlay }
    /// A program may have stored through a shared mapping, which the mount learns only at the writeback.
    var mayHaveDirtyPages: Bool { writer != nil && uses[0].readers > 0 }

    /// When the attributes of an open file were last checked. Nil if this mount has changed it since, other than by pending writes.
    var lastCheck: ContinuousClock.Instant? {
        guard opens > 0, let checked = uses[0].checked, checked.asked > max(changedHere, touched) else { return nil }
        return checked.at
    }

    mutating func endUse() { if !uses.isEmpty { uses = [] } }

    // MARK: Content

    /// Begins an overlay unless there is one, and returns its `state`.
    mutating func beginOverlay() -> UInt64 {
        if let state = overlay?.state { return state }
        use.overlay = WriteOverlay(state: content + 1)
        // Reads without the overlay must never use that state.
        content += 2
        return content - 1
    }

    mutating func dropContent() {
        cached = nil
        if overlay != nil { use.overlay = nil }
    }

    mutating func limitValidPages(to offset: UInt64) {
        let end = min(use.validEnd ?? offset, offset)
        use.validEnd = end
    }

    mutating func didWrite(_ bytes: ByteBuffer, at offset: UInt64, time: WallTime, now: ContinuousClock.Instant) {
        let (end, earlier) = (offset + UInt64(bytes.readableBytes), pending)
        if use.overlay?.add(bytes, at: offset) == false { use.overlay = nil }
        use.pending = PendingWrites(
            end: max(earlier?.end ?? 0, end), time: time, since: earlier?.since ?? now, count: (earlier?.count ?? 0) + 1,
            bytes: (earlier?.bytes ?? 0) + UInt64(bytes.readableBytes))
        size = max(size, end)
        cached = nil
    }

    /// The file system has changed it for this mount, and it now reaches at least to `end`.
    mutating func didChange(until end: UInt64, at tick: UInt64) {
        (size, known, changedHere) = (max(size, end), tick, tick)
        dropContent()
    }

    /// Takes a reply to a request that was sent at `asked`. Replies arrive in any order.
    mutating func learn(_ attributes: FileAttributes, asked: UInt64, at tick: UInt64, _ order: KnownAttributes.Order, isShared: Bool) {
        var latest = KnownAttributes(attributes, asked: asked)
        if let newest, newest.isNewer(than: latest, order) { latest = newest }
        let (isKnown, former) = (newest != nil, size)
        if let newest, newest.change != latest.change {
            hasChangedElsewhere = isShared
            dropContent()
        }
        newest = latest
        if asked >= changedHere { (size, known) = (max(latest.size, pending?.end ?? 0), tick) } else { size = max(size, latest.size) }
        if isShared, isKnown, type == .file, size != former { (isSizeBehind, isSizeSent) = (true, false) }
    }
}
