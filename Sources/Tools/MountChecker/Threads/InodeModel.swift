import Synchronization

/// A node of an append-only list. Its owner keeps only the tail, so a node is freed when no check needs the history from there on.
/// The owner's lock guards both properties.
final class HistoryLink<Value>: @unchecked Sendable {
    var value: Value
    var next: HistoryLink?

    init(_ value: Value) { self.value = value }

    /// Frees the list iteratively, because recursion would overflow the stack.
    deinit {
        var link = next
        next = nil
        while isKnownUniquelyReferenced(&link) { link = link?.next }
    }
}

/// The model of one inode that threads change and read at the same time.
///
/// Changes reserve their byte range, and a change of the size reserves everything from there on. Each byte and the size therefore have
/// one sequence of values, although changes to different ranges are in flight together. Reads, `fsync`, `close` and commits reserve
/// nothing. A value is permitted from the call of the change that writes it to the return of the change that overwrites it.
final class InodeModel: Sendable {
    /// The state that a change replaced.
    struct Undo: Sendable {
        var extents: [PatternExtent]
        var size: Int
    }

    /// A point in time in the inode's history.
    struct Mark: Sendable {
        fileprivate var time: Int
        fileprivate var last: HistoryLink<Undo>
        fileprivate var inFlight: [Reservation]
    }

    struct Reservation: Sendable {
        fileprivate var id: Int
        fileprivate var range: Range<Int>
        fileprivate var undo: Undo?
    }

    private struct State {
        var content = PatternContent()
        var size: Int
        var time = 0
        var last: HistoryLink<Undo>
        var reserved: [Reservation] = []
        /// The start of the latest `fsync` or last `close` that has returned.
        var durable: Mark
        var writers = 0
        /// The inode that replaces this one by rename.
        var successor: InodeModel?

        mutating func mark() -> Mark {
            time += 1
            return Mark(time: time, last: last, inFlight: reserved)
        }

        mutating func reserve(_ range: Range<Int>) -> Int? {
            for other in reserved where other.range.overlaps(range) { return nil }
            time += 1
            reserved.append(Reservation(id: time, range: range))
            return reserved.count - 1
        }
    }

    /// A multiple of every page size of Linux.
    private static let pageSize = 65_536

    let name: String
    /// The size that the workload never exceeds.
    let sizeMax: Int
    /// The state in which the file was closed before it got its name.
    let created: Mark
    /// The number of operations in flight, for the statistics.
    let activeCount = Atomic(0)
    private let state: Mutex<State>

    init(name: String, sizeMax: Int, content: PatternExtent) {
        self.name = name
        self.sizeMax = sizeMax
        let start = Mark(time: 0, last: HistoryLink(Undo(extents: [], size: content.end)), inFlight: [])
        created = start
        var initial = State(size: content.end, last: start.last, durable: start)
        initial.content.overwrite(with: [content])
        state = Mutex(initial)
    }

    /// The size after the changes in flight.
    var size: Int { state.withLock { $0.size } }
    var durable: Mark { state.withLock { $0.durable } }
    var successor: InodeModel? {
        get { state.withLock { $0.successor } }
        set { state.withLock { $0.successor = newValue } }
    }

    func mark() -> Mark { state.withLock { $0.mark() } }

    /// Returns the states of `range` between `mark` and now.
    func permitted(_ range: Range<Int>, since mark: Mark) -> PermittedContent {
        state.withLock { state in
            var (smallest, largest) = (state.size, state.size)
            var overwritten: [PatternExtent] = []
            func add(_ undo: Undo) {
                (smallest, largest) = (min(smallest, undo.size), max(largest, undo.size))
                for extent in undo.extents where extent.start < range.upperBound && range.lowerBound < extent.end {
                    overwritten.append(extent)
                }
            }
            for reservation in mark.inFlight { if let undo = reservation.undo { add(undo) } }
            var link = mark.last
            while let next = link.next {
                add(next.value)
                link = next
            }
            return PermittedContent(sizes: smallest...largest, newest: state.content.slice(range), overwritten: overwritten)
        }
    }

    // MARK: Changes

    /// Starts a change, which the caller must `release` after its system call. Returns nil if it conflicts with a change in flight.
    ///
    /// - Parameters:
    ///   - wholePages: Reserves whole pages. Linux may lose a mapped write to a page that `copy_file_range` changes at the same time.
    ///   - plan: Gets the current size. Returns contiguous new content and the new size, or nil to give up.
    func begin(wholePages: Bool = false, _ plan: (Int) -> (extents: [PatternExtent], size: Int)?) -> Reservation? {
        state.withLock { state in
            guard let (extents, size) = plan(state.size), let start = extents.first?.start, let end = extents.last?.end else { return nil }
            var (low, high) = size == state.size ? (start, end) : (min(start, size, state.size), PatternTable.fileSizeMax)
            if wholePages { (low, high) = (low - low % Self.pageSize, high + (Self.pageSize - high % Self.pageSize) % Self.pageSize) }
            guard let index = state.reserve(low..<high) else { return nil }
            let undo = Undo(extents: state.content.slice(start..<end), size: state.size)
            state.reserved[index].undo = undo
            let link = HistoryLink(undo)
            state.last.next = link
            state.last = link
            state.content.overwrite(with: extents)
            state.size = size
            return state.reserved[index]
        }
    }

    /// Keeps changes out of `range` until `release`, and returns its content. Returns nil on a conflict or if the file is too short.
    func freeze(_ range: Range<Int>) -> (reservation: Reservation, extents: [PatternExtent])? {
        state.withLock { state in
            guard !range.isEmpty, range.upperBound <= state.size, let index = state.reserve(range) else { return nil }
            return (state.reserved[index], state.content.slice(range))
        }
    }

    func release(_ reservation: Reservation) { state.withLock { $0.reserved.removeAll { $0.id == reservation.id } } }

    // MARK: Durability

    /// Records that a sync which was called at `mark` has returned.
    func synced(_ mark: Mark) { state.withLock { if mark.time > $0.durable.time { $0.durable = mark } } }

    func addWriter() { state.withLock { $0.writers += 1 } }

    /// Returns a mark if this was the last writable descriptor. Only then does its `close` count as a sync.
    func removeWriter() -> Mark? {
        state.withLock { state in
            state.writers -= 1
            return state.writers == 0 ? state.mark() : nil
        }
    }
}
