import Namespace
import Primitives
import Storage
import Synchronization

/// The stored pages of all file systems on a node. Equal pages are stored once, and share their memory after a load.
///
/// Inner pages are always in memory, and leaves while the `LeafCache` keeps them. Compaction and repair write a page from memory, or
/// else verify it, so they never copy corruption. A page that has neither copy is *damaged* until `repair` gets it from another node.
///
/// Loads and reads may run on any thread. All other calls that change something must not overlap, and `collect` must not be called before
/// the last load has succeeded: until then, a page without references may belong to a snapshot that is still on the disk.
final class PageStore: Sendable {
    struct Location {
        let segment: UInt64
        let offset: UInt64
        let length: UInt32
    }

    enum Found {
        case memory(AddressedPage)
        case disk(Location, PageFiles.Reader)
        case missing(StorageError)
    }

    private struct State {
        var table = PageTable()
        /// The pages that the segments had at the start. Empty once all loads have ended.
        var stored: [Digest: Location] = [:]
        /// The segments whose index was corrupt at the start, and why.
        var corrupt: [(number: UInt64, error: StorageError)] = []
        var damaged: [Digest: (cause: StorageError, group: GroupID)] = [:]
        /// How often damage has been noted, and repaired.
        var counts = PageRepairs()
        var nextNumber: UInt64 = 1
        var lastScrubbed: UInt64 = 0
    }

    /// Every segment is open, so a group's segments of less than an eighth of the full size are merged once there are this many.
    private static let smallSegmentLimit = 8
    /// More damaged pages are found again once these have been repaired.
    private static let damagedLimit = 65_536

    let cache: LeafCache
    private let files: PageFiles
    private let options: LeafOptions
    private let segmentBytes: Int
    private let state: Mutex<State>

    init(_ files: PageFiles, segmentBytes: Int, leaves options: LeafOptions) throws(StorageError) {
        var (state, segments) = (State(), [(number: UInt64, slots: [PageSegment.Slot])]())
        for number in try files.numbers() {
            state.nextNumber = number + 1
            do throws(StorageError) {
                let (segment, file) = (try files.index(of: number), try Self.open(number, files, options))
                let bytes = segment.slots.reduce(0) { $0 + Int($1.length) }
                state.table.addSegment(number, PageTable.Segment(group: segment.group, file: file, bytes: bytes))
                segments.append((number, segment.slots))
            } catch {
                guard case .corrupt = error else { throw error }
                state.corrupt.append((number, error))
            }
        }
        state.stored.reserveCapacity(segments.reduce(0) { $0 + $1.slots.count })
        // An interrupted compaction leaves two copies. The later one may be the repair of the earlier.
        for (number, slots) in segments {
            for slot in slots { state.stored[slot.address] = Location(segment: number, offset: slot.offset, length: slot.length) }
        }
        (self.files, self.segmentBytes, self.options, cache) = (files, segmentBytes, options, LeafCache(options))
        self.state = Mutex(state)
    }

    deinit { cache.close() }

    private static func open(_ number: UInt64, _ files: PageFiles, _ options: LeafOptions) throws(StorageError) -> PageFiles.Reader {
        guard let open = options.open else { return try files.open(number) }
        return PageFiles.Reader(files.path(number), try open(files.path(number)))
    }

    /// A page that is stored, with all pages below it.
    func page(at address: Digest) -> AddressedPage? { state.withLock { $0.table[address] } }

    var usage: PageUsage {
        let cached = cache.usage
        return state.withLock { state in
            let segments = state.table.segments.values
            return PageUsage(
                pages: state.table.count, segments: segments.count, bytes: segments.reduce(0) { $0 + $1.bytes },
                liveBytes: segments.reduce(0) { $0 + $1.liveBytes }, leafBytes: cached.leafBytes, cachedBytes: cached.cachedBytes,
                damagedPages: state.damaged.count)
        }
    }

    func retain(_ roots: [Digest]) { state.withLock { for root in roots { $0.table.retain(root) } } }
    func release(_ roots: [Digest]) { state.withLock { for root in roots { $0.table.release(root) } } }

    private func place(_ page: AddressedPage, at location: Location, _ state: inout State) -> AddressedPage {
        let placed = state.table.place(page, in: location.segment, length: location.length)
        if placed.page.height == 0, let file = state.table.segments[location.segment]?.file {
            cache.list(placed.page, at: LeafCache.Place(file: file, offset: location.offset, length: location.length))
        }
        return placed
    }

    // MARK: Loading

    private func locate(_ reference: PageReference, _ state: inout State) -> Found {
        if let known = state.table[reference.address] { return .memory(known) }
        if let location = state.stored[reference.address], let file = state.table.segments[location.segment]?.file {
            return .disk(location, file)
        }
        return .missing(
            state.corrupt.first?.error ?? .corrupt(path: files.directory, offset: 0, what: "page \(reference.address) is in no segment"))
    }

    func locate(_ references: [PageReference]) -> [Found] { state.withLock { state in references.map { locate($0, &state) } } }

    /// Returns the table's page, which is an equal one if that was added first.
    func add(_ page: AddressedPage, at location: Location) -> AddressedPage {
        state.withLock { state in
            if let known = state.table[page.address] { return known }
            return place(page, at: location, &state)
        }
    }

    /// Growing the table step by step would take a quarter of a large load.
    func reserve(pages count: Int) { state.withLock { $0.table.reserve(min(count, $0.stored.count)) } }

    /// Adds leaves without reading them.
    func addLeaves(_ references: [PageReference], salt: UInt64) -> [Found] {
        state.withLock { state in
            references.map { reference in
                let found = locate(reference, &state)
                guard case .disk(let location, _) = found else { return found }
                return .memory(place(AddressedPage(absentLeaf: reference, salt: salt), at: location, &state))
            }
        }
    }

    /// Call when a load has failed for good, because nothing refers to some of the pages that it has added.
    func abandonLoad() { state.withLock { $0.table.abandonUnreferenced() } }

    /// Reads the leaves of these trees that are not in memory. Throws the first damage, once it has noted all.
    func verifyLeaves(under roots: [Digest]) throws(StorageError) {
        if let damage = load(under: roots, where: { _ in true }) { throw damage }
    }

    /// Reads as many of their leaves as the cache has room for.
    func warm(_ roots: [Digest]) { _ = load(under: roots) { cache.hasRoom(for: $0) } }

    private func load(under roots: [Digest], where isWanted: (TreePage) -> Bool) -> StorageError? {
        var seen: Set<Digest> = []
        var damage: StorageError?
        func visit(_ page: TreePage) {
            if page.height > 0 {
                if seen.insert(page.reference.address).inserted { for child in page.children { visit(child) } }
            } else if !page.isResident, isWanted(page) {
                do throws(StorageError) { try cache.load(page) } catch {
                    noteDamage(error, to: page.reference.address)
                    damage = damage ?? error
                }
            }
        }
        for root in roots { if let found = page(at: root) { visit(found.page) } }
        return damage
    }

    // MARK: Saving

    /// Makes the trees durable, and takes one reference to each root. It visits only the pages that are not stored, and returns their
    /// bytes. After an error it has taken no reference.
    func save(_ roots: [AddressedPage], of group: GroupID) throws(StorageError) -> Int {
        var (batch, added, bytes) = (PageBatch(), [Digest](), 0)
        func flush() throws(StorageError) {
            try write(batch, of: group)
            added += batch.pages.map(\.page.address)
            bytes += batch.bytes
            batch = PageBatch()
        }
        func add(_ page: AddressedPage) throws(StorageError) {
            guard !batch.addresses.contains(page.address), self.page(at: page.address) == nil else { return }
            for child in page.children { try add(child) }
            try batch.append(page) { writer throws(StorageError) in try cache.encode(page, to: &writer) }
            if batch.bytes >= segmentBytes { try flush() }
        }
        do throws(StorageError) {
            for root in roots { try add(root) }
            try flush()
        } catch {
            state.withLock { $0.table.abandon(added) }
            throw error
        }
        retain(roots.map(\.address))
        return bytes
    }

    /// Writes a segment, which then holds the live copy of each of its pages.
    private func write(_ batch: PageBatch, of group: GroupID) throws(StorageError) {
        let pages = batch.pages
        let locations = try writeSegment(batch.content, pages: pages.map { ($0.page.address, $0.length) }, of: group)
        state.withLock { state in
            for ((page, _), location) in zip(pages, locations) {
                _ = place(page, at: location, &state)
                if !state.damaged.isEmpty { state.damaged[page.address] = nil }
            }
        }
    }

    private func writeSegment(_ content: [UInt8], pages: [(address: Digest, length: UInt32)], of group: GroupID) throws(StorageError)
        -> [Location]
    {
        guard !pages.isEmpty else { return [] }
        let number = state.withLock { state in
            state.nextNumber += 1
            return state.nextNumber - 1
        }
        try files.write(number, content, pages: pages, of: group)
        let file: PageFiles.Reader
        do throws(StorageError) { file = try Self.open(number, files, options) } catch {
            try? files.remove(number)
            throw error
        }
        state.withLock { $0.table.addSegment(number, PageTable.Segment(group: group, file: file, bytes: content.count)) }
        var offset = PageSegment.firstOffset
        return pages.map { page in
            defer { offset += UInt64(page.length) }
            return Location(segment: number, offset: offset, length: page.length)
        }
    }

    // MARK: Freeing

    /// Frees the pages without references, and rewrites the segments that are at least half dead. A byte is thus rewritten only after
    /// another has died, or while its segment is small, and the segments take less than twice the live pages.
    func collect() throws(StorageError) {
        let (wasteful, corrupt) = state.withLock { state in
            state.stored = [:]
            state.table.freeUnused { cache.unlist($0.page) }
            state.damaged = state.damaged.filter { [table = state.table] in table[$0.key] != nil }
            return (state.table.wasteful(), state.corrupt.map(\.number))
        }
        cache.dropUnlisted()
        // All snapshots were loaded without them.
        for number in corrupt { try files.remove(number) }
        state.withLock { $0.corrupt = [] }
        for number in wasteful { _ = try rewrite([number]) }
        for small in state.withLock({ $0.table.smallSegments(below: segmentBytes / 8, count: Self.smallSegmentLimit) }) {
            _ = try rewrite(small)
        }
    }

    /// Rewrites the segments that have any dead page of one of these groups.
    func erase(where isGone: (GroupID) -> Bool) throws(StorageError) {
        let segments = state.withLock { $0.table.segments }
        for number in segments.filter({ isGone($0.value.group) && $0.value.liveBytes < $0.value.bytes }).keys.sorted() {
            if let damage = try rewrite([number]) { throw damage }
        }
    }

    /// Removes segments of one group once their live pages are durable in new ones. A segment with a damaged leaf stays for that leaf,
    /// and the damage is returned.
    private func rewrite(_ numbers: [UInt64]) throws(StorageError) -> StorageError? {
        guard let group = state.withLock({ $0.table.segments[numbers[0]]?.group }) else { return nil }
        func liveBytes(_ number: UInt64) -> Int? { state.withLock { $0.table.segments[number]?.liveBytes } }
        var batch = PageBatch()
        var damage: StorageError?
        for number in numbers where liveBytes(number) != 0 {
            let addresses = (try? files.index(of: number))?.slots.map(\.address)
            for page in state.withLock({ $0.table.pages(in: number, among: addresses) }) {
                do throws(StorageError) {
                    try batch.append(page) { writer throws(StorageError) in try cache.encode(page, to: &writer) }
                } catch {
                    noteDamage(error, to: page.address)
                    damage = error
                }
            }
        }
        try write(batch, of: group)
        for number in numbers where liveBytes(number) == 0 {
            try files.remove(number)
            state.withLock { $0.table.removeSegment(number) }
        }
        return damage
    }

    // MARK: Repairing

    /// Verifies the next segment, and rewrites it if it is damaged. Returns nil at the end of a round.
    func scrub() throws(StorageError) -> PageScrubStep? {
        let next: (number: UInt64, bytes: Int)? = state.withLock { state in
            state.lastScrubbed = state.table.segments.keys.filter { $0 > state.lastScrubbed }.min() ?? 0
            return state.table.segments[state.lastScrubbed].map { (state.lastScrubbed, $0.bytes) }
        }
        guard let (number, bytes) = next else { return nil }
        do throws(StorageError) { try files.verify(number) } catch {
            return PageScrubStep(bytes: bytes, repaired: try rewrite([number]) == nil ? error : nil)
        }
        return PageScrubStep(bytes: bytes, repaired: nil)
    }

    /// Lets the round in progress continue at this share of the segments, from 0 to 1.
    func moveScrub(to share: Double) {
        state.withLock { state in
            let numbers = state.table.segments.keys.sorted()
            state.lastScrubbed = numbers.prefix(Int(share * Double(numbers.count))).last ?? 0
        }
    }

    /// `group` is needed for a page that has not been loaded.
    func noteDamage(_ error: StorageError, to address: Digest, of group: GroupID? = nil) {
        state.withLock { state in
            state.counts.found += 1
            guard state.damaged.count < Self.damagedLimit, let group = state.table.group(of: address) ?? group else { return }
            state.damaged[address] = (error, group)
        }
    }

    var repairs: PageRepairs { state.withLock { $0.counts } }

    var damaged: [(address: Digest, cause: StorageError)] {
        state.withLock { $0.damaged }.sorted { $0.key < $1.key }.map { ($0, $1.cause) }
    }

    /// Stores those of the copies that replace a damaged page, and returns their number. A load that has failed can then get further.
    func repair(with copies: [ArraySlice<UInt8>]) throws(StorageError) -> Int {
        var wanted: [GroupID: [Digest: ArraySlice<UInt8>]] = [:]
        for bytes in copies {
            let address = SHA256.hash(bytes)
            if let group = state.withLock({ $0.damaged[address]?.group }) { wanted[group, default: [:]][address] = bytes }
        }
        for (group, found) in wanted.sorted(by: { $0.key < $1.key }) {
            let pages = found.sorted { $0.key < $1.key }
            let locations = try writeSegment(pages.flatMap(\.value), pages: pages.map { ($0.key, UInt32($0.value.count)) }, of: group)
            state.withLock { state in
                for ((address, _), location) in zip(pages, locations) {
                    if let page = state.table[address] { _ = place(page, at: location, &state) } else { state.stored[address] = location }
                    state.damaged[address] = nil
                }
                state.counts.repaired += pages.count
            }
        }
        return wanted.values.reduce(0) { $0 + $1.count }
    }
}
