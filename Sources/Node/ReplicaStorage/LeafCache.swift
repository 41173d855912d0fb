import Namespace
import Primitives
package import Storage
import Synchronization

/// How a node reads its stored leaves.
package struct LeafOptions: Sendable {
    package var cacheBytes = Int.max
    /// Ends the process, given the reason, when a leaf that a tree needs cannot be read. No result may be computed without it.
    package var stop: @Sendable (String) -> Never = { fatalError($0) }
    /// Replaces the opening of segments. A simulation uses it to keep reads of leaves out of its count of disk calls.
    package var open: (@Sendable (_ path: String) throws(StorageError) -> any OpenFile)?

    package init(cacheBytes: Int = .max) { self.cacheBytes = cacheBytes }
}

/// Keeps the entries of the stored leaves that were used recently, and reads the others on demand. Every read is verified by the
/// leaf's address. Eviction uses the CLOCK algorithm. Any thread may call it.
final class LeafCache: Sendable {
    struct Place {
        let file: PageFiles.Reader
        let offset: UInt64
        let length: UInt32
    }

    /// Its variables are guarded by the cache's lock. It keeps its segment open, so a tree that outlives its snapshot stays readable.
    private final class Source: LeafSource, @unchecked Sendable {
        let cache: LeafCache
        var place: Place
        /// Its index in `State.ring`, or -1.
        var slot: Int32 = -1
        /// Whether a snapshot refers to the leaf.
        var isListed = false

        init(_ cache: LeafCache, _ place: Place) { (self.cache, self.place) = (cache, place) }

        func entries(of leaf: AnyObject) -> PackedEntries {
            do throws(StorageError) { return try cache.fetch(unsafeDowncast(leaf, to: TreePage.self), from: self) } catch {
                cache.stop("\(error)")
            }
        }
    }

    private struct State {
        var capacity: Int
        /// The listed leaves that are in memory.
        var ring: [TreePage] = []
        var hand = 0
        var bytes = 0
        var listedBytes = 0
        /// Leaves that were read although no snapshot refers to them. They leave soon, because they keep removed segments open.
        var unlisted: [TreePage] = []
        var reads: UInt64 = 0
        var isClosed = false
    }

    private static let unlistedLimit = 1_024
    /// The leaves that eviction examines before it releases the lock.
    private static let sweepLimit = 256

    private let stop: @Sendable (String) -> Never
    private let state: Mutex<State>

    init(_ options: LeafOptions) {
        stop = options.stop
        state = Mutex(State(capacity: options.cacheBytes))
    }

    var usage: (cachedBytes: Int, leafBytes: Int, reads: UInt64) { state.withLock { ($0.bytes, $0.listedBytes, $0.reads) } }

    /// Nil if it has none yet. In a simulation, a leaf can also have the source of another node.
    private func source(of leaf: TreePage) -> Source? {
        guard let object = leaf.caches.source.object, case let source = unsafeDowncast(object, to: Source.self) else { return nil }
        return source.cache === self ? source : nil
    }

    // MARK: Stored leaves

    /// Notes where a leaf is durable. From then on its entries can be evicted.
    func list(_ leaf: TreePage, at place: Place) {
        if leaf.caches.source.object == nil { leaf.caches.source.fill(Source(self, place)) }
        guard let source = source(of: leaf) else { return }
        state.withLock { state in
            source.place = place
            guard !source.isListed else { return }
            source.isListed = true
            state.listedBytes += Int(place.length)
            if leaf.isResident { Self.admit(leaf, source, &state) }
        }
    }

    /// Call when no snapshot refers to a leaf any more.
    func unlist(_ leaf: TreePage) {
        guard let source = source(of: leaf) else { return }
        state.withLock { state in
            guard source.isListed else { return }
            source.isListed = false
            state.listedBytes -= Int(source.place.length)
            if source.slot >= 0 { Self.remove(source, &state) }
        }
    }

    func dropUnlisted() { state.withLock { Self.dropUnlisted(&$0) } }

    /// Breaks the reference cycles through the sources. Leaves stay readable.
    func close() { state.withLock { ($0.ring, $0.unlisted, $0.isClosed) = ([], [], true) } }

    // MARK: Reading

    /// Reads a leaf into memory, unless it is there.
    func load(_ leaf: TreePage) throws(StorageError) {
        if !leaf.isResident, let source = source(of: leaf) { _ = try fetch(leaf, from: source) }
    }

    /// Whether `load` would keep the leaf without evicting another.
    func hasRoom(for leaf: TreePage) -> Bool {
        guard let source = source(of: leaf) else { return false }
        return state.withLock { source.isListed && $0.capacity - $0.bytes >= Int(source.place.length) }
    }

    /// Appends a page's stored bytes, without loading it.
    func encode(_ page: AddressedPage, to writer: inout XDRWriter) throws(StorageError) {
        guard !page.page.isResident, let source = source(of: page.page) else { return page.encode(to: &writer) }
        writer.write(fixed: try read(page.page, from: source).bytes)
    }

    private func read(_ leaf: TreePage, from source: Source) throws(StorageError) -> (bytes: [UInt8], entries: PackedEntries) {
        let place = state.withLock { state in
            state.reads += 1
            return source.place
        }
        let bytes = try place.file.read(at: place.offset, count: Int(place.length))
        let failure: PageError
        do throws(PageError) {
            if let entries = try DecodedPage(bytes[...], as: leaf.reference).entries { return (bytes, entries) }
            failure = PageError(leaf.reference, "it is not a leaf")
        } catch { failure = error }
        throw .corrupt(path: place.file.path, offset: place.offset, what: failure.description)
    }

    private func fetch(_ leaf: TreePage, from source: Source) throws(StorageError) -> PackedEntries {
        let entries = try read(leaf, from: source).entries
        state.withLock { state in
            guard !leaf.isResident else { return }
            leaf.restore(entries)
            guard !state.isClosed else { return }
            guard !source.isListed else { return Self.admit(leaf, source, &state) }
            if state.unlisted.count >= Self.unlistedLimit { Self.dropUnlisted(&state) }
            state.unlisted.append(leaf)
        }
        return entries
    }

    // MARK: Eviction

    /// Evicts down to the new capacity, except for leaves that other threads keep reading.
    func resize(to capacity: Int) {
        var steps = state.withLock { state in
            state.capacity = capacity
            return 3 * state.ring.count
        }
        while steps > 0, !state.withLock({ Self.sweep(&$0) }) { steps -= Self.sweepLimit }
    }

    /// Makes room first, so that the new leaf stays for its reader however small the cache is.
    private static func admit(_ leaf: TreePage, _ source: Source, _ state: inout State) {
        _ = sweep(&state)
        source.slot = Int32(state.ring.count)
        state.ring.append(leaf)
        state.bytes += Int(source.place.length)
    }

    /// Returns whether the cache is within its capacity.
    private static func sweep(_ state: inout State) -> Bool {
        for _ in 0..<sweepLimit {
            guard state.bytes > state.capacity, !state.ring.isEmpty else { return true }
            state.hand = (state.hand + 1) % state.ring.count
            let leaf = state.ring[state.hand]
            if leaf.evictIfUnused() { remove(ownSource(of: leaf), &state) }
        }
        return false
    }

    private static func remove(_ source: Source, _ state: inout State) {
        let (slot, last) = (Int(source.slot), state.ring.removeLast())
        if slot < state.ring.count {
            state.ring[slot] = last
            ownSource(of: last).slot = source.slot
        }
        source.slot = -1
        state.bytes -= Int(source.place.length)
    }

    private static func dropUnlisted(_ state: inout State) {
        // The first call clears the mark of use.
        for leaf in state.unlisted where !ownSource(of: leaf).isListed { _ = leaf.evictIfUnused() || leaf.evictIfUnused() }
        state.unlisted = []
    }

    private static func ownSource(of leaf: TreePage) -> Source {
        guard let object = leaf.caches.source.object else { preconditionFailure("a cached leaf has a source") }
        return unsafeDowncast(object, to: Source.self)
    }
}
