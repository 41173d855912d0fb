import FileAPI
import Primitives

/// An object as the kernel receives it.
struct Entry {
    var number: UInt64
    var attributes: FileAttributes
    /// How long the kernel may cache the name and the attributes.
    var seconds: Double
    /// False if the kernel must look the name up at each use.
    var cachesName = true
}

/// The one owner of what the kernel knows: each inode with its names, size, content identity and open files.
///
/// It is a pure state machine. Its methods are the events, and what must happen outside it is left in `effects`. Invariants:
/// - On a volume, an id belongs to one snapshot's content plus this mount's changes. A file that a new snapshot changes is *retired*,
///   and its name gets a new id. The exceptions are a file that has only grown, and one that is open only for writing.
/// - The kernel's size is verified after every change that did not pass through the kernel (`Node.isSizeBehind`).
/// - A node whose acknowledged bytes were dropped has `failure`, and never serves content again.
struct NodeTable {
    static let root: UInt64 = 1
    /// Seconds for which the kernel keeps what is valid until the next snapshot.
    static let longLifetime: Double = 3_600

    enum Effect: Equatable {
        /// The kernel must drop a failed file's pages and names.
        case withdraw(UInt64)
        /// `KernelCache.reconcile` must run.
        case reconcile(UInt64)
        /// The kernel must drop these names of a node, which a request of that tick has found to be gone.
        case expire(UInt64, [Place], asked: UInt64)
        /// The kernel must look these names of a directory up again, because another host has changed it.
        case expireDirectory(UInt64, Set<[UInt8]>)
        /// Close this handle without flushing it.
        case abandon(HandleID)
        case dropOrphan(InodeID)
        /// The kernel knows too many files.
        case evict
    }

    /// When a reply was requested, and how long it may be cached.
    struct Freshness {
        var asked: UInt64
        var now: ContinuousClock.Instant
        var seconds: Double
        /// It stays valid until the next snapshot.
        var lasts = false
    }

    private(set) var nodes: [UInt64: Node] = [:]
    private(set) var directories = 1
    private var numbers: [InodeID: UInt64] = [:]
    private var places: [Place: UInt64] = [:]
    /// The same names by directory. Only on a network file system.
    private(set) var children: [UInt64: Set<[UInt8]>] = [:]
    private var next: UInt64 = 2
    /// Orders requests, replies and changes.
    private var clock: UInt64 = 0

    /// The newest snapshot that the mount has noticed, and the tick at which it did. A later request is answered from it.
    private(set) var snapshot: Snapshot
    private(set) var advanced: UInt64 = 0
    /// How many nodes each snapshot has.
    private(set) var snapshots: [Snapshot: Int]
    /// The nodes that the session may keep as orphans.
    private var orphans: Set<UInt64> = []

    var opens = OpenFileTable()
    var lostNames = LostNames()
    /// By directory. Only on a network file system.
    var cachedNames: [UInt64: CachedNames] = [:]
    var effects: [Effect] = []
    private var eviction = (isRunning: false, threshold: 0)

    private let order: KnownAttributes.Order
    /// Other hosts change files without a new snapshot.
    let isShared: Bool
    private let limit: Int

    /// `snapshot` is nil for a file system without snapshots. `limit`: files that the kernel may know.
    init(root: InodeID, order: KnownAttributes.Order = .byChange, snapshot: Snapshot? = nil, limit: Int = .max / 2) {
        (self.order, self.limit, isShared) = (order, limit, snapshot == nil)
        self.snapshot = snapshot ?? Snapshot()
        snapshots = [self.snapshot: 1]
        nodes[Self.root] = Node(number: Self.root, inode: root, type: .directory, snapshot: self.snapshot)
        numbers[root] = Self.root
    }

    // MARK: Queries

    subscript(number: UInt64) -> Node? { nodes[number] }

    /// The nodes that are not directories.
    var files: Int { nodes.count - directories }
    /// False if listings must give only names, because they could outrun the eviction.
    var hasRoom: Bool { files < limit / 2 * 3 }

    func number(of inode: InodeID) -> UInt64? { numbers[inode] }
    func number(at place: Place) -> UInt64? { places[place] }
    func node(at place: Place) -> Node? { places[place].flatMap { nodes[$0] } }

    /// Whether it must be compared with the present snapshot before it is used.
    func isUnresolved(_ number: UInt64) -> Bool { nodes[number].map { !$0.isRetired && $0.snapshot != snapshot } ?? false }

    /// What the kernel knows by that path from a directory, and its last entry. Nil if the kernel would follow a symbolic link.
    func find(_ names: [[UInt8]], from directory: UInt64) -> (number: UInt64?, place: Place?)? {
        var (number, place): (UInt64?, Place?) = (directory, nil)
        for name in names {
            place = number.map { Place(parent: $0, name: name) }
            number = place.flatMap { places[$0] }
            if number.flatMap({ nodes[$0]?.type }) == .symlink { return nil }
        }
        return (number, place)
    }

    /// The names from the root; nil if one is unknown.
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

    /// The path within the mount, for people.
    func path(_ number: UInt64) -> String? {
        names(number).map { "/" + $0.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "/") } ?? nodes[number]?.use.formerPath
    }

    /// For the table's own extensions.
    @discardableResult
    mutating func update<Result>(_ number: UInt64, _ body: (inout Node) -> Result) -> Result? {
        guard let index = nodes.index(forKey: number) else { return nil }
        return body(&nodes.values[index])
    }

    mutating func tick() -> UInt64 {
        clock += 1
        return clock
    }

    // MARK: Attributes

    /// Ignores a reply that may be of another snapshot than the node's.
    mutating func learn(_ number: UInt64, _ attributes: FileAttributes, asked: UInt64) {
        let (tick, order, isShared, isCurrent) = (tick(), order, isShared, asked > advanced)
        update(number) { node in
            guard node.newest == nil || isCurrent && !node.isRetired else { return }
            node.learn(attributes, asked: asked, at: tick, order, isShared: isShared)
        }
        if isShared, attributes.type == .directory { didSeeDirectory(number, change: attributes.changeID) }
    }

    /// Takes a reply, and returns what the kernel is to cache.
    mutating func present(_ number: UInt64, _ attributes: FileAttributes, _ freshness: Freshness) -> Entry {
        learn(number, attributes, asked: freshness.asked)
        return present(number, freshness) ?? Entry(number: number, attributes: attributes, seconds: 0)
    }

    /// What the mount knows already. A flush changes the times of a file that is being written, so those do not last. Nor do the
    /// root's, so that paths fail with ENOTCONN soon after the mount's process has died.
    mutating func present(_ number: UInt64, _ freshness: Freshness) -> Entry? {
        let (isCurrent, isShared) = (freshness.asked > advanced, isShared)
        let mayBeOld = mayPredateChange(number, asked: freshness.asked)
        return update(number) { node -> Entry? in
            guard let attributes = node.visibleAttributes else { return nil }
            let lasts = freshness.lasts && number != Self.root && node.writer == nil && node.pending == nil && !node.isRetired
            let seconds = !isCurrent || node.failure != nil ? 0 : lasts ? Self.longLifetime : freshness.seconds
            node.lists = (freshness.now + .seconds(seconds), attributes.hasACL, attributes.hasDefaultACL)
            node.isSizeSent = true
            let isVolatile = isShared && node.type == .file && node.place?.isDatabaseLog == true
            return Entry(number: number, attributes: attributes, seconds: seconds, cachesName: !isVolatile && !mayBeOld)
        } ?? nil
    }

    /// The leader has confirmed the attributes of an open file.
    mutating func didCheck(_ number: UInt64, asked: UInt64, at time: ContinuousClock.Instant) {
        update(number) { if $0.opens > 0 { $0.use.checked = $0.known > asked ? (asked, time) : nil } }
    }

    mutating func expireAttributes(_ number: UInt64) { update(number) { $0.lists = nil } }

    /// A change has concerned an object, or a name in it and the object of that name.
    mutating func touch(_ path: FilePath) {
        guard let base = numbers[path.base] else { return }
        let now = tick()
        update(base) { $0.touched = now }
        if let name = path.components.first, let named = places[Place(parent: base, name: name)] { update(named) { $0.touched = now } }
    }

    // MARK: Names

    /// The kernel receives the object once more. A new node belongs to `origin`, by default the present snapshot.
    mutating func give(_ inode: InodeID, _ type: FileType, at place: Place?, in origin: Snapshot? = nil) -> UInt64 {
        let number = numbers[inode] ?? add(inode, type, origin ?? snapshot)
        numbers[inode] = number
        giveAgain(number, at: place)
        return number
    }

    /// An object that was found in a retired directory, and belongs to that directory's snapshot.
    mutating func giveRetired(_ inode: InodeID, _ type: FileType, at place: Place) -> UInt64 {
        let known = node(at: place).flatMap { $0.inode == inode && $0.isRetired ? $0.number : nil }
        let number = known ?? add(inode, type, nodes[place.parent]?.snapshot ?? snapshot)
        update(number) { $0.isRetired = true }
        giveAgain(number, at: place)
        return number
    }

    mutating func giveAgain(_ number: UInt64, at place: Place?) {
        update(number) { $0.lookups += 1 }
        if let place { move(number, to: place) }
    }

    private mutating func add(_ inode: InodeID, _ type: FileType, _ origin: Snapshot) -> UInt64 {
        defer { next += 1 }
        nodes[next] = Node(number: next, inode: inode, type: type, snapshot: origin)
        snapshots[origin, default: 0] += 1
        if type == .directory { directories += 1 }
        // The kernel also forgets files by itself.
        eviction.threshold = min(eviction.threshold, files + limit / 8)
        if files > max(limit, eviction.threshold), !exchange(&eviction.isRunning, with: true) { effects.append(.evict) }
        return next
    }

    mutating func move(_ number: UInt64, to place: Place) {
        defer { if isShared { _ = cachedNames[place.parent, default: CachedNames()].names.insert(place.name) } }
        if places[place] == number { return }
        lose(place)
        places[place] = number
        if isShared { children[place.parent, default: []].insert(place.name) }
        update(number) { $0.add(place) }
    }

    /// The name is gone, or names something else.
    mutating func drop(_ place: Place) {
        guard let number = remove(place) else { return }
        update(number) { $0.remove(place) }
        let now = tick()
        update(place.parent) { $0.lostName = now }
    }

    private mutating func remove(_ place: Place) -> UInt64? {
        if isShared, children[place.parent]?.remove(place.name) != nil, children[place.parent]?.isEmpty == true {
            children[place.parent] = nil
        }
        if isShared { _ = cachedNames[place.parent]?.names.remove(place.name) }
        return places.removeValue(forKey: place)
    }

    /// As `drop`, if the kernel has not made the change itself.
    mutating func lose(_ place: Place) {
        if isShared, let node = node(at: place), node.type == .file { lostNames.add(place, of: node.number) }
        drop(place)
    }

    mutating func didRename(_ from: Place, to: Place, exchanges: Bool) {
        let (moved, other) = (places[from], places[to])
        drop(from)
        drop(to)
        if let moved { move(moved, to: to) }
        if exchanges, let other { move(other, to: from) }
    }

    mutating func forget(_ number: UInt64, _ count: UInt64) {
        update(number) { $0.lookups -= min(count, $0.lookups) }
        endIfUnused(number)
    }

    mutating func endIfUnused(_ number: UInt64) {
        guard let node = nodes[number], node.opens == 0, node.hidden == nil else { return }
        guard number != Self.root, node.lookups == 0 else { return nodes[number]!.endUse() }
        for place in node.places { _ = remove(place) }
        nodes[number] = nil
        lostNames.forget(number)
        count(node.snapshot, -1)
        if node.isDirectory { directories -= 1 }
        if node.isDirectory, isShared { cachedNames[number] = nil }
        if numbers[node.inode] == number { numbers[node.inode] = nil }
        if orphans.remove(number) != nil { effects.append(.dropOrphan(node.inode)) }
    }

    // MARK: Orphans

    /// The session keeps this object until the kernel forgets it.
    mutating func didOrphan(_ number: UInt64, _ inode: InodeID) {
        if nodes[number] == nil { effects.append(.dropOrphan(inode)) } else { orphans.insert(number) }
    }

    /// Frees the space of removed files that are not open, without waiting for the kernel. Returns false if there are none.
    @discardableResult
    mutating func dropUnusedOrphans() -> Bool {
        let unused = orphans.sorted().compactMap { nodes[$0] }.filter { $0.opens == 0 && $0.place == nil }
        orphans.subtract(unused.map(\.number))
        effects += unused.map { .dropOrphan($0.inode) }
        return !unused.isEmpty
    }

    // MARK: Eviction

    /// The least recently used files, down to three quarters of the limit. Invalidating a directory would break a process in it.
    func evictionCandidates() -> [(number: UInt64, known: UInt64)] {
        let unused = nodes.values.compactMap {
            $0.opens == 0 && !$0.isDirectory && $0.place != nil ? (number: $0.number, known: $0.known) : nil
        }
        return Array(unused.sorted { ($0.known, $0.number) < ($1.known, $1.number) }.prefix(max(0, files - limit / 4 * 3)))
    }

    var isEvicting: Bool { eviction.isRunning }

    mutating func didEvict() { eviction = (false, files + limit / 8) }

    // MARK: Snapshots

    /// Each node is unresolved from now on, until `adopt` or `retire`.
    mutating func advance(to newer: Snapshot) { if newer.epoch > snapshot.epoch { (snapshot, advanced) = (newer, tick()) } }

    /// The node's content is that of `newer` too.
    mutating func adopt(_ number: UInt64, into newer: Snapshot) {
        guard let old = update(number, { exchange(&$0.snapshot, with: newer) }) else { return }
        count(old, -1)
        count(newer, 1)
    }

    mutating func retire(_ number: UInt64) {
        guard number != Self.root, let node = nodes[number] else { return }
        update(number) { $0.isRetired = true }
        if node.writer != nil, let path = path(number) { update(number) { $0.use.formerPath = path } }
        if numbers[node.inode] == number { numbers[node.inode] = nil }
    }

    /// Makes a directory of the present snapshot the mount's root. The names in it stay until they are checked.
    mutating func replaceRoot(by inode: InodeID) {
        adopt(Self.root, into: snapshot)
        guard let old = nodes[Self.root], old.inode != inode else { return }
        numbers[old.inode] = nil
        nodes[Self.root] = Node(number: Self.root, inode: inode, type: .directory, snapshot: snapshot)
        update(Self.root) { $0.use = old.use }
        numbers[inode] = Self.root
    }

    private mutating func count(_ snapshot: Snapshot, _ change: Int) {
        let count = snapshots[snapshot, default: 0] + change
        snapshots[snapshot] = count > 0 ? count : nil
    }
}
