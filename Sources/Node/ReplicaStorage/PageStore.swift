import Namespace
import Primitives
import Storage
import Synchronization

/// The stored pages of all file systems on a node. Equal pages are stored once, and share their memory after a load.
///
/// Every page that a snapshot refers to is also in memory. Compaction and repair therefore write from memory, and never copy corruption.
///
/// Loads may run on any thread. All other calls that change something must not overlap, and `collect` must not be called before the last
/// load has succeeded: until then, a page without references may belong to a snapshot that is still on the disk.
final class PageStore: Sendable {
    private struct Location {
        let segment: UInt64
        let offset: UInt64
        let length: UInt32
    }

    private struct State {
        var table = PageTable()
        /// The pages that the segments had at the start. Empty once all loads have ended.
        var stored: [Digest: Location] = [:]
        /// The segments whose index was corrupt at the start, and why.
        var corrupt: [(number: UInt64, error: StorageError)] = []
        var nextNumber: UInt64 = 1
        var lastScrubbed: UInt64 = 0
    }

    private let files: PageFiles
    private let segmentBytes: Int
    private let state: Mutex<State>

    init(_ files: PageFiles, segmentBytes: Int) throws(StorageError) {
        var state = State()
        for number in try files.numbers() {
            state.nextNumber = number + 1
            do throws(StorageError) {
                let segment = try files.index(of: number)
                state.table.addSegment(number, of: segment.group, bytes: segment.slots.reduce(0) { $0 + Int($1.length) })
                // An interrupted compaction leaves two copies. The later one may be the repair of the earlier.
                for slot in segment.slots {
                    state.stored[slot.address] = Location(segment: number, offset: slot.offset, length: slot.length)
                }
            } catch {
                guard case .corrupt = error else { throw error }
                state.corrupt.append((number, error))
            }
        }
        (self.files, self.segmentBytes) = (files, segmentBytes)
        self.state = Mutex(state)
    }

    /// A page that is stored, with all pages below it.
    func page(at address: Digest) -> AddressedPage? { state.withLock { $0.table[address] } }

    var usage: PageUsage {
        state.withLock { state in
            let segments = state.table.segments.values
            return PageUsage(
                pages: state.table.count, segments: segments.count, bytes: segments.reduce(0) { $0 + $1.bytes },
                liveBytes: segments.reduce(0) { $0 + $1.liveBytes })
        }
    }

    func retain(_ roots: [Digest]) { state.withLock { for root in roots { $0.table.retain(root) } } }
    func release(_ roots: [Digest]) { state.withLock { for root in roots { $0.table.release(root) } } }

    // MARK: Loading

    /// Loads the trees of one snapshot.
    struct Loader {
        private enum Source {
            case memory(AddressedPage)
            case disk(Location)
        }

        private let store: PageStore
        private var open: [(number: UInt64, reader: PageFiles.Reader)] = []
        private var values = SharedValues()

        init(_ store: PageStore) { self.store = store }

        mutating func tree(_ root: PageReference) throws(StorageError) -> AddressedPage {
            defer { values.beginVersions() }
            return try pages([root])[0]
        }

        /// Siblings that were stored together are read with one call.
        private mutating func pages(_ references: [PageReference]) throws(StorageError) -> [AddressedPage] {
            let sources = try store.state.withLock { state throws(StorageError) in
                try references.map { reference throws(StorageError) -> Source in
                    if let known = state.table[reference.address] { return .memory(known) }
                    if let location = state.stored[reference.address] { return .disk(location) }
                    throw state.corrupt.first?.error
                        ?? .corrupt(path: store.files.directory, offset: 0, what: "page \(reference.address) is in no segment")
                }
            }
            var (pages, run) = ([AddressedPage](), ArraySlice<UInt8>())
            pages.reserveCapacity(references.count)
            for (index, source) in sources.enumerated() {
                switch source {
                case .memory(let page): pages.append(page)
                case .disk(let location):
                    if run.isEmpty { run = try readRun(from: location, followedBy: sources[(index + 1)...])[...] }
                    pages.append(try page(references[index], from: run.prefix(Int(location.length)), at: location))
                    run = run.dropFirst(Int(location.length))
                }
            }
            return pages
        }

        private mutating func readRun(from first: Location, followedBy others: ArraySlice<Source>) throws(StorageError) -> [UInt8] {
            var length = UInt64(first.length)
            for source in others {
                guard case .disk(let next) = source, next.segment == first.segment, next.offset == first.offset + length else { break }
                length += UInt64(next.length)
            }
            return try reader(first.segment).read(at: first.offset, count: Int(length))
        }

        private mutating func page(_ reference: PageReference, from bytes: ArraySlice<UInt8>, at location: Location) throws(StorageError)
            -> AddressedPage
        {
            func corrupt(_ error: PageError) -> StorageError {
                .corrupt(path: store.files.path(location.segment), offset: location.offset, what: error.description)
            }
            let decoded: DecodedPage
            do { decoded = try DecodedPage(bytes, as: reference) { values.share($0) } } catch { throw corrupt(error) }
            let children = decoded.children.isEmpty ? [] : try pages(decoded.children)
            let whole: AddressedPage
            do { whole = try decoded.assembled(with: children) } catch { throw corrupt(error) }
            return store.state.withLock { $0.table.insert(whole, in: location.segment, length: location.length) }
        }

        private mutating func reader(_ number: UInt64) throws(StorageError) -> PageFiles.Reader {
            if let known = open.last(where: { $0.number == number }) { return known.reader }
            let reader = try store.files.open(number)
            open = open.suffix(31) + [(number, reader)]
            return reader
        }
    }

    // MARK: Saving

    /// Pages on their way into one segment.
    private struct Batch {
        private(set) var content = XDRWriter()
        private(set) var pages: [(page: AddressedPage, length: UInt32)] = []
        private(set) var addresses: Set<Digest> = []

        mutating func append(_ page: AddressedPage) {
            let start = content.bytes.count
            page.encode(to: &content)
            pages.append((page, UInt32(content.bytes.count - start)))
            addresses.insert(page.address)
        }
    }

    /// Makes the trees durable, and takes one reference to each root. It visits only the pages that are not stored, and returns their
    /// bytes. After an error it has taken no reference.
    func save(_ roots: [AddressedPage], of group: GroupID) throws(StorageError) -> Int {
        var (batch, added, bytes) = (Batch(), [Digest](), 0)
        func flush() throws(StorageError) {
            guard !batch.pages.isEmpty else { return }
            let number = try write(batch, of: group)
            state.withLock { for (page, length) in batch.pages { $0.table.insert(page, in: number, length: length) } }
            added += batch.pages.map(\.page.address)
            bytes += batch.content.bytes.count
            batch = Batch()
        }
        func add(_ page: AddressedPage) throws(StorageError) {
            guard !batch.addresses.contains(page.address), self.page(at: page.address) == nil else { return }
            for child in page.children { try add(child) }
            batch.append(page)
            if batch.content.bytes.count >= segmentBytes { try flush() }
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

    private func write(_ batch: Batch, of group: GroupID) throws(StorageError) -> UInt64 {
        let number = state.withLock { state in
            state.nextNumber += 1
            return state.nextNumber - 1
        }
        try files.write(number, batch.content.bytes, pages: batch.pages.map { ($0.page.address, $0.length) }, of: group)
        state.withLock { $0.table.addSegment(number, of: group, bytes: batch.content.bytes.count) }
        return number
    }

    // MARK: Freeing and repairing

    /// Frees the pages without references, and rewrites the segments that are at least half dead. A byte is thus rewritten only after
    /// another has died, and the segments take less than twice the live pages.
    func collect() throws(StorageError) {
        let (wasteful, corrupt) = state.withLock { state in
            state.stored = [:]
            state.table.freeUnused()
            return (state.table.wasteful(), state.corrupt.map(\.number))
        }
        // All snapshots were loaded without them.
        for number in corrupt { try files.remove(number) }
        state.withLock { $0.corrupt = [] }
        for number in wasteful { try rewrite(number) }
    }

    /// Rewrites the segments that have any dead page of one of these groups.
    func erase(where isGone: (GroupID) -> Bool) throws(StorageError) {
        let segments = state.withLock { $0.table.segments }
        for number in segments.filter({ isGone($0.value.group) && $0.value.liveBytes < $0.value.bytes }).keys.sorted() {
            try rewrite(number)
        }
    }

    /// Verifies the next segment, and rewrites it if it is damaged. Returns nil at the end of a round.
    func scrub() throws(StorageError) -> PageScrubStep? {
        let next: (number: UInt64, bytes: Int)? = state.withLock { state in
            state.lastScrubbed = state.table.segments.keys.filter { $0 > state.lastScrubbed }.min() ?? 0
            return state.table.segments[state.lastScrubbed].map { (state.lastScrubbed, $0.bytes) }
        }
        guard let (number, bytes) = next else { return nil }
        do throws(StorageError) { try files.verify(number) } catch {
            try rewrite(number)
            return PageScrubStep(bytes: bytes, repaired: error)
        }
        return PageScrubStep(bytes: bytes, repaired: nil)
    }

    /// Removes a segment once its live pages are durable in a new one.
    private func rewrite(_ number: UInt64) throws(StorageError) {
        guard let segment = state.withLock({ $0.table.segments[number] }) else { return }
        if segment.liveBytes > 0 {
            let addresses = (try? files.index(of: number))?.slots.map(\.address)
            var batch = Batch()
            for page in state.withLock({ $0.table.pages(in: number, among: addresses) }) { batch.append(page) }
            let new = try write(batch, of: segment.group)
            state.withLock { for (page, _) in batch.pages { $0.table.move(page.address, to: new) } }
        }
        precondition(state.withLock { $0.table.segments[number]?.liveBytes } == 0, "segment \(number) still has live pages")
        try files.remove(number)
        state.withLock { $0.table.removeSegment(number) }
    }
}

/// Lets the versions of a file system share their large values, such as inline content, as they did before they were stored. The live
/// tree comes first and is left out, because its values rarely repeat.
struct SharedValues {
    private var known: Set<[UInt8]>?

    mutating func beginVersions() { if known == nil { known = [] } }
    mutating func share(_ value: [UInt8]) -> [UInt8] { known?.insert(value).memberAfterInsert ?? value }
}
