import FileAPI
import NIOCore
import Primitives

/// An entry of a directory, by the kernel's number of the directory.
struct Place: Hashable {
    let parent: UInt64
    let name: [UInt8]
}

/// An object that the kernel knows, by the mount's number of it (FUSE's nodeid). Numbers are never used again while the
/// mount lasts, so that one that the kernel has kept too long can not name another object.
///
/// There are hundreds of thousands: what only few of them have is kept elsewhere (`Use`).
struct Node {
    let number: UInt64
    let inode: InodeID
    /// How often the kernel was given it and has not forgotten it.
    var lookups: UInt64 = 0
    /// The entry by which the kernel met it last, and others by which it knows it. None is forgotten: a reload must
    /// invalidate every name that the kernel may have cached.
    private(set) var place: Place?
    private(set) var otherPlaces: Set<Place> = []
    /// None or one: that of an object that is open, or has something left to be told of that time.
    private var uses: [Use] = []
    /// What the kernel's pages hold is the file as of this change; nil where that is not known.
    var cachedChange: Change? {
        didSet {
            guard cachedChange == nil || cachedChange != oldValue else { return }
            content += 1
            if earlyRead != nil { use.earlyRead = nil }
        }
    }
    /// Counts the states of its content that may differ: what was kept of one is not found in the next (`ContentCache`).
    private(set) var content: UInt64 = 0
    private(set) var newest: KnownAttributes?
    /// The object has changed since the kernel's cache of it was last invalidated. Replying with the new attributes is not enough: the
    /// kernel drops a reply whose request is older than the last one it took (`attr_version` in fs/fuse/inode.c).
    var isKernelBehind = false
    /// Here it takes no room of its own.
    let type: FileType
    /// `CachingSession.pageEpoch` at its last open.
    var pageEpoch: UInt32 = 0
    /// Its size as this mount knows it, with what programs here have written. What is appended goes there.
    private(set) var size: UInt64 = 0
    /// When the mount last learned or changed that (`NodeTable.clock`).
    private(set) var known: UInt64 = 0
    /// When this mount last changed the file without getting its attributes. Replies to earlier requests may lack that change.
    private var changedHere: UInt64 = 0
    /// When a name in this directory was last found to be gone, or another's.
    var lostName: UInt64 = 0
    /// When it was last changed here, though nobody told its new attributes: links and times change with its names, and with those in it.
    var touched: UInt64 = 0
    /// Whether it has access control lists, as long as the kernel believes the attributes with which that was told.
    var lists: (access: Bool, default: Bool, until: ContinuousClock.Instant)?
    var isDirectory: Bool { type == .directory }
    var attributes: FileAttributes? { newest?.attributes(of: inode, type) }

    init(number: UInt64, inode: InodeID, type: FileType) {
        self.number = number
        self.inode = inode
        self.type = type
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

    /// What programs have open, and have written.
    struct Use {
        /// Open files of it, and those of them that may write.
        var opens = 0
        var writers = 0
        /// A lock was taken since the size was learned: whoever had it before may have appended.
        var isSizeOld = false
        /// The one handle through which all of them write: what one has written another reads.
        var writer: HandleID?
        /// Written through `writer`, or on its way there, and not yet in the file.
        var pending: PendingWrites?
        /// Written, and not yet told to the node.
        var behind = WriteBehind()
        /// Set by the first read that meets pending writes; dropped when the file changes in any other way than by `hasWritten`.
        var overlay: WriteOverlay?
        /// Dropped when `cachedChange` changes.
        var earlyRead: EarlyRead?
        /// When the attributes were last requested from the leader, by `NodeTable.tick` and by the clock.
        var checked: (asked: UInt64, at: ContinuousClock.Instant)?
        /// The kernel's pages may be wrong from this offset on, once its size is larger (`invalidateOutgrownPages`).
        var validEnd: UInt64?
        /// The latest invalidation of such pages.
        var invalidation: Flight?
        var traffic = PageTraffic()
        /// The directory and the name under which a file that was removed while it is open lives on.
        var hidden: (directory: InodeID, name: [UInt8])?

        fileprivate var isOver: Bool { opens == 0 && writer == nil && pending == nil && hidden == nil && behind.isIdle }
    }

    /// In place, so that nothing that was written is copied.
    var use: Use {
        get { uses.first ?? Use() }
        _modify {
            if uses.isEmpty { uses.append(Use()) }
            yield &uses[0]
        }
    }

    var opens: Int { uses.isEmpty ? 0 : uses[0].opens }
    var writer: HandleID? { uses.isEmpty ? nil : uses[0].writer }
    var isSizeOld: Bool { !uses.isEmpty && uses[0].isSizeOld }
    var pending: PendingWrites? { uses.isEmpty ? nil : uses[0].pending }
    var hidden: (directory: InodeID, name: [UInt8])? { uses.isEmpty ? nil : uses[0].hidden }
    var overlay: WriteOverlay? { uses.isEmpty ? nil : uses[0].overlay }
    var earlyRead: EarlyRead? { uses.isEmpty ? nil : uses[0].earlyRead }
    /// When the attributes of an open file were last checked. Nil if this mount has changed it since, other than by pending writes.
    var lastCheck: ContinuousClock.Instant? {
        guard opens > 0, let checked = uses[0].checked, checked.asked > max(changedHere, touched) else { return nil }
        return checked.at
    }
    /// Why what was written is of no more use.
    var refusal: FileFailure? { uses.isEmpty ? nil : uses[0].behind.refusal }
    /// Somebody is still to be told that a write failed.
    var hasFailed: Bool { !uses.isEmpty && uses[0].behind.hasFailed }

    /// To be told once.
    mutating func takeFailure() -> FileFailure? {
        guard !uses.isEmpty else { return nil }
        // A stale file stays refused until it is closed, and must not block the commits of other files for that long.
        return uses[0].behind.takeFailure() ?? (refusal?.code == .stale ? nil : refusal)
    }

    fileprivate mutating func endUse() { if !uses.isEmpty, uses[0].isOver { uses = [] } }

    /// Keeps an early read if the file has not changed since before it was requested.
    mutating func keep(_ early: EarlyRead) {
        if cachedChange == early.change, pending == nil, changedHere < early.asked { use.earlyRead = early }
    }

    /// Begins an overlay unless there is one, and returns its `state`.
    mutating func beginOverlay() -> UInt64 {
        if let state = overlay?.state { return state }
        use.overlay = WriteOverlay(state: content + 1)
        // Reads without the overlay must never use that state.
        content += 2
        return content - 1
    }

    private mutating func dropOverlay() { if overlay != nil { use.overlay = nil } }

    /// A program has written.
    mutating func hasWritten(_ bytes: ByteBuffer, at offset: UInt64) {
        let end = offset + UInt64(bytes.readableBytes)
        if use.overlay?.add(bytes, at: offset) == false { dropOverlay() }
        use.pending = PendingWrites(
            end: max(pending?.end ?? 0, end), time: .civil, since: pending?.since ?? .now, count: (pending?.count ?? 0) + 1)
        size = max(size, end)
        cachedChange = nil
    }

    /// All that was pending is in the file.
    mutating func wasFlushed() {
        use.pending = nil
        use.behind.beginAnew()
    }

    /// All that was pending is lost, and those who write go on through another handle.
    mutating func wasRefused(writing fresh: HandleID) {
        use.writer = fresh
        use.checked = nil
        dropOverlay()
        use.pending = nil
        cachedChange = nil
        use.behind.beginAnew()
    }

    /// A program was told that its append failed: where it tries again, that goes to the same place.
    mutating func hasNotAppended(_ range: Range<UInt64>) {
        dropOverlay()
        if size == range.upperBound { size = range.lowerBound }
        if pending?.end == range.upperBound { use.pending?.end = range.lowerBound }
    }

    /// The file system has done something to it for this mount, by which it reaches to `end` at least.
    mutating func hasChanged(until end: UInt64, at now: UInt64) {
        (size, known, changedHere) = (max(size, end), now, now)
        cachedChange = nil
        dropOverlay()
    }

    /// Takes a reply to a request that was sent at `asked`. Replies arrive in any order.
    mutating func learn(_ attributes: FileAttributes, asked: UInt64, at now: UInt64, _ order: KnownAttributes.Order) {
        var latest = KnownAttributes(attributes, asked: asked)
        if let newest, newest.isNewer(than: latest, order) { latest = newest }
        if let newest, newest.change != latest.change {
            isKernelBehind = true
            dropOverlay()
            cachedChange = nil
        }
        newest = latest
        guard asked >= changedHere else { return size = max(size, latest.size) }
        (size, known) = (max(latest.size, pending?.end ?? 0), now)
        if isSizeOld { use.isSizeOld = false }
    }

    /// The kernel gets attributes, which it caches for so many seconds.
    mutating func wasTold(_ attributes: FileAttributes, for seconds: Double) {
        lists = (attributes.hasACL, attributes.hasDefaultACL, .now + .seconds(seconds))
    }
}

/// One state of an object. By its number alone on a network file system; the sessions of a volume and its commits all count on from the same
/// number, so that two of them may give one to different changes, but not at the same time.
struct Change: Equatable {
    let number: UInt64
    let time: WallTime

    init(_ attributes: FileAttributes) { (number, time) = (attributes.changeID, attributes.changed) }
}

/// What attributes do not tell yet.
struct PendingWrites {
    /// The end of the furthest one.
    var end: UInt64
    var time: WallTime
    /// When the first of them came.
    var since: ContinuousClock.Instant
    /// Counts them: a flush that is over ends what it began with only if none has come since.
    var count: UInt64
}

/// The objects that the kernel knows: as many as it keeps, until it is asked to let go of some (`MountedFiles.letGo`).
struct NodeTable {
    static let root: UInt64 = 1

    private(set) var nodes: [UInt64: Node] = [:]
    /// How many of them are directories.
    private(set) var directories = 1
    private var numbers: [InodeID: UInt64] = [:]
    private var places: [Place: UInt64] = [:]
    /// Files that the kernel still knows, but that lookups no longer return.
    private(set) var detached: Set<UInt64> = []
    private var next: UInt64 = 2
    /// Counts what the mount asks and learns, to tell which came first.
    private var clock: UInt64 = 0
    private let order: KnownAttributes.Order

    init(root: InodeID, order: KnownAttributes.Order = .byChange) {
        self.order = order
        var node = Node(number: Self.root, inode: root, type: .directory)
        node.lookups = 1
        nodes[Self.root] = node
        numbers[root] = Self.root
    }

    /// Makes another directory the mount's root. The names in it stay until a renewal checks them.
    mutating func replaceRoot(by inode: InodeID) {
        guard let old = nodes[Self.root], old.inode != inode else { return }
        numbers[old.inode] = nil
        nodes[Self.root] = Node(number: Self.root, inode: inode, type: .directory)
        nodes[Self.root]?.lookups = 1
        numbers[inode] = Self.root
    }

    /// Gives the file's inode a new number at its next lookup, and with it other pages in the kernel.
    mutating func detach(_ number: UInt64) {
        guard let node = nodes[number], detached.insert(number).inserted else { return }
        numbers[node.inode] = nil
    }

    /// All that is no directory.
    var files: Int { nodes.count - directories }

    subscript(number: UInt64) -> Node? { nodes[number] }

    @discardableResult
    mutating func update<Result>(_ number: UInt64, _ body: (inout Node) -> Result) -> Result? {
        guard let index = nodes.index(forKey: number) else { return nil }
        return body(&nodes.values[index])
    }

    mutating func tick() -> UInt64 {
        clock += 1
        return clock
    }

    mutating func learn(_ number: UInt64, _ attributes: FileAttributes, asked: UInt64) {
        let (now, order) = (tick(), order)
        update(number) { $0.learn(attributes, asked: asked, at: now, order) }
    }

    /// Takes a reply as `learn` does, and returns what the kernel is to cache, with the seconds that `lifetime` allows.
    mutating func present(_ number: UInt64, _ attributes: FileAttributes, asked: UInt64, lifetime: (Node) -> Double) -> Entry? {
        let (now, order, isDetached) = (tick(), order, detached.contains(number))
        return update(number) { node in
            if !isDetached { node.learn(attributes, asked: asked, at: now, order) }
            let entry = Entry(number: number, attributes: MountedFiles.told(attributes, node), seconds: lifetime(node))
            node.wasTold(entry.attributes, for: entry.seconds)
            return entry
        }
    }

    mutating func hasChanged(_ number: UInt64, until end: UInt64 = 0) {
        let now = tick()
        update(number) { $0.hasChanged(until: end, at: now) }
    }

    /// Something was done to an object, or to a name in it and what has that name.
    mutating func touch(_ path: FilePath) {
        guard let base = numbers[path.base] else { return }
        let now = tick()
        update(base) { $0.touched = now }
        if let name = path.components.first, let named = places[Place(parent: base, name: name)] { update(named) { $0.touched = now } }
    }

    /// What the kernel knows by that path from a directory, and its last entry; nothing behind what it does not know. Nil where a symbolic link
    /// is on the way, or at its end: the kernel would follow it.
    func find(_ names: [[UInt8]], from directory: UInt64) -> (number: UInt64?, place: Place?)? {
        var (number, place): (UInt64?, Place?) = (directory, nil)
        for name in names {
            place = number.map { Place(parent: $0, name: name) }
            number = place.flatMap { places[$0] }
            if number.flatMap({ nodes[$0]?.type }) == .symlink { return nil }
        }
        return (number, place)
    }

    func number(of inode: InodeID) -> UInt64? { numbers[inode] }
    func number(at place: Place) -> UInt64? { places[place] }

    /// The names on the way from the root; nil where one is not known.
    func names(_ number: UInt64) -> [[UInt8]]? {
        var names: [[UInt8]] = []
        var current = number
        while current != Self.root {
            // As deep as a path can be.
            guard names.count < 2_048, let place = nodes[current]?.place else { return nil }
            names.append(place.name)
            current = place.parent
        }
        return names.reversed()
    }

    /// The kernel is given the object once more.
    mutating func give(_ inode: InodeID, _ type: FileType, at place: Place?) -> UInt64 {
        let number: UInt64
        if let known = numbers[inode] {
            number = known
        } else {
            number = next
            next += 1
            nodes[number] = Node(number: number, inode: inode, type: type)
            if type == .directory { directories += 1 }
            numbers[inode] = number
        }
        nodes[number]!.lookups += 1
        if let place { move(number, to: place) }
        return number
    }

    mutating func move(_ number: UInt64, to place: Place) {
        if places[place] == number { return }
        drop(place)
        places[place] = number
        update(number) { $0.add(place) }
    }

    /// The name is gone, or names something else.
    mutating func drop(_ place: Place) {
        guard let number = places.removeValue(forKey: place) else { return }
        update(number) { $0.remove(place) }
        let now = tick()
        update(place.parent) { $0.lostName = now }
    }

    mutating func forget(_ number: UInt64, _ count: UInt64) {
        guard number != Self.root, let node = nodes[number] else { return }
        nodes[number]!.lookups = node.lookups - min(count, node.lookups)
        endIfUnused(number)
    }

    mutating func endIfUnused(_ number: UInt64) {
        guard let node = nodes[number], node.opens == 0 else { return }
        guard number != Self.root, node.lookups == 0 else { return nodes[number]!.endUse() }
        for place in node.places { places[place] = nil }
        nodes[number] = nil
        detached.remove(number)
        if node.isDirectory { directories -= 1 }
        if numbers[node.inode] == number { numbers[node.inode] = nil }
    }
}
