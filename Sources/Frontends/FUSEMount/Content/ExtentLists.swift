import FileAPI
import Primitives
import Synchronization

/// Of what chunks the files are made that are read here, as nodes have told. Each list is of one change of its file
/// (`FileAttributes.changeID`), and good for nobody who reads another. It is never needed: who gets none asks the node for the bytes.
final class ExtentLists: Sendable {
    /// Extents that are asked for at once: some 256 MiB of a file as files are cut by default.
    static let asked: UInt32 = 1_024
    /// Extents that are remembered, of some 64 bytes; the least recently used files go first.
    fileprivate static let limit = 262_144
    /// Bytes of an extent in the mean, from so many on: files that were patched into finer ones are sooner read as they are.
    fileprivate static let (finest, few) = (UInt64(16 << 10), 64)
    /// How long an answer may take. A node that gives none, or does not know the question, is left alone for a while.
    private static let (patience, rest) = (Duration.seconds(5), Duration.seconds(60))

    /// What the node says of a file from an offset on.
    typealias Question = @Sendable (UInt64) async throws(FileFailure) -> FileExtents

    fileprivate struct Entry {
        /// Nil before the first answer.
        var change: UInt64?
        var parts: [(from: UInt64, list: FileExtents)] = []
        /// Ends with the answer to a question that somebody has asked.
        var asking: Flight?
        /// A change of which there is no list to be had, or none that is of use.
        var lacking: UInt64?
    }
    fileprivate struct State {
        var entries = LRUTable<UInt64, Entry>()
        /// Extents and files that there are at most.
        var count = 0
        var restsUntil: ContinuousClock.Instant?
    }
    fileprivate enum Next {
        case here(FileExtents)
        case nowhere
        case coming(Flight)
        case ask(Flight)
    }
    private let state = Mutex(State())

    /// Whether a file with such a list is read from the node, past the chunk cache.
    static func isTooFine(extents: Int, bytes: UInt64) -> Bool { extents >= few && bytes / UInt64(extents) < finest }

    /// A list that covers `range` of a file as it was after `change`; `node` is the mount's number of the file.
    func find(_ node: UInt64, change: UInt64, _ range: Range<UInt64>, _ question: @escaping Question) async -> FileExtents? {
        while !Task.isCancelled {
            switch state.withLock({ $0.next(node, change, range) }) {
            case .here(let list): return list
            case .nowhere: return nil
            case .coming(let flight): await flight.wait()
            case .ask(let flight):
                await ask(node, change, from: range.lowerBound, flight, question)
                return state.withLock { $0.known(node, change, range) }
            }
        }
        return nil
    }

    /// Asks before anybody needs it: beside the open of a file it costs no round trip of its own. What is known already is asked again,
    /// unless it is of `change`.
    func expect(_ node: UInt64, unless change: UInt64?, _ question: @escaping Question) {
        let flight = state.withLock { state -> Flight? in
            let entry = state.entries[node]
            guard entry?.asking == nil, change == nil || entry?.change != change else { return nil }
            state.entries[node] = nil
            return state.isResting ? nil : state.begin(node)
        }
        guard let flight else { return }
        Task { await ask(node, nil, from: 0, flight, question) }
    }

    /// What is known of the file may not be so.
    func forget(_ node: UInt64) { state.withLock { state in if state.entries[node]?.asking == nil { state.entries[node] = nil } } }

    private func ask(_ node: UInt64, _ change: UInt64?, from offset: UInt64, _ flight: Flight, _ question: @escaping Question) async {
        let work = Task { try await question(offset) }
        let watch = Task {
            try await Task.sleep(for: Self.patience)
            work.cancel()
        }
        let result = await withTaskCancellationHandler {
            await work.result
        } onCancel: {
            work.cancel()
        }
        watch.cancel()
        // Whoever asked was given up: that says nothing of the node.
        let isGivenUp = Task.isCancelled
        state.withLock { state in
            state.entries[node]?.asking = nil
            switch result {
            case .success(let list) where list.isSound: state.learn(list, of: node, from: offset, for: change)
            // It lives on in the past, or was removed.
            case .failure(let failure as FileFailure) where failure.code == .stale || failure.code == .notFound:
                state.entries[node]?.lacking = change
            case .success, .failure: if !isGivenUp { state.restsUntil = .now + Self.rest }
            }
        }
        flight.end()
    }
}

extension ExtentLists.State {
    var isResting: Bool { restsUntil.map { .now < $0 } ?? false }

    mutating func next(_ node: UInt64, _ change: UInt64, _ range: Range<UInt64>) -> ExtentLists.Next {
        if let list = known(node, change, range) { return .here(list) }
        if let flight = entries[node]?.asking { return .coming(flight) }
        guard entries[node]?.lacking != change, !isResting else { return .nowhere }
        return .ask(begin(node))
    }

    mutating func begin(_ node: UInt64) -> Flight {
        let flight = Flight()
        var entry = entries[node] ?? ExtentLists.Entry()
        entry.asking = flight
        entries[node] = entry
        return flight
    }

    mutating func known(_ node: UInt64, _ change: UInt64, _ range: Range<UInt64>) -> FileExtents? {
        guard let entry = entries[node], entry.change == change else { return nil }
        let found = entry.parts.first { $0.from <= range.lowerBound && min(range.upperBound, $0.list.size) <= $0.list.end }
        guard let found else { return nil }
        entries.use(node)
        return found.list
    }

    mutating func learn(_ list: FileExtents, of node: UInt64, from offset: UInt64, for wanted: UInt64?) {
        var entry = entries[node] ?? ExtentLists.Entry()
        if entry.change != list.change { (entry.change, entry.parts) = (list.change, []) }
        // The file has changed since it was opened.
        if let wanted, wanted != list.change { entry.lacking = wanted }
        let found = list.extents.count
        if ExtentLists.isTooFine(extents: found, bytes: list.end - min(offset, list.end)) {
            entry.lacking = list.change
        } else {
            entry.parts.removeAll { $0.from == offset }
            entry.parts.append((offset, list))
        }
        entries.insert(node, entry)
        count += found + 1
        if count > ExtentLists.limit { shrink() }
    }

    /// Counts anew, and a quarter goes where there is too much.
    private mutating func shrink() {
        func size(_ entry: ExtentLists.Entry) -> Int { entry.parts.reduce(1) { $0 + $1.list.extents.count } }
        count = entries.reduce(0) { $0 + size($1.value) }
        guard count > ExtentLists.limit / 4 * 3 else { return }
        for (node, entry) in entries where entry.asking == nil {
            guard count > ExtentLists.limit / 4 * 3 else { return }
            entries[node] = nil
            count -= size(entry)
        }
    }
}
