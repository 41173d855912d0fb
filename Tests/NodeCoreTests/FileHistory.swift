/// The concurrent operations of clients on one file, and a check that they are linearizable (Wing and Gong's search, with Lowe's cache).
///
/// A file is a list of cells. Each write fills its cells with a value that no other write uses; 0 is a hole.
struct FileHistory {
    enum Operation: Hashable {
        /// A nil offset appends.
        case write(offset: Int?, cells: [UInt8])
        case read(offset: Int, length: Int, result: [UInt8])
        case truncate(size: Int)
        case zero(offset: Int, length: Int, extend: Bool)
        case copy(source: Int, target: Int, length: Int, copied: Int)
        /// No other session sees an earlier state afterwards.
        case sync
        /// The whole file as another session saw it. Any state since the last sync is valid.
        case published([UInt8])
    }

    struct Entry: CustomStringConvertible {
        let operation: Operation
        /// Logical times, which are all distinct.
        let invoked: Int
        let returned: Int
        /// The operation failed, and may or may not have taken effect.
        var isOptional = false

        var description: String { "\(invoked)...\(returned) \(operation)\(isOptional ? " (failed)" : "")" }
    }

    private struct State: Hashable {
        var cells: [UInt8] = []
        /// Hashes of the states since the last sync.
        var publishable: Set<Int> = [[UInt8]().hashValue]

        /// Returns nil if the operation's result contradicts this state.
        func after(_ operation: Operation) -> State? {
            var next = self
            switch operation {
            case .write(let offset, let written): next.put(written, at: offset ?? cells.count)
            case .read(let offset, let length, let result): return cells.dropFirst(offset).prefix(length).elementsEqual(result) ? self : nil
            case .truncate(let size): next.cells = cells.prefix(size) + [UInt8](repeating: 0, count: max(0, size - cells.count))
            case .zero(let offset, let length, let extend):
                next.put([UInt8](repeating: 0, count: extend ? length : max(0, min(length, cells.count - offset))), at: offset)
            case .copy(let source, let target, let length, let copied):
                let taken = Array(cells.dropFirst(source).prefix(length))
                guard taken.count == copied else { return nil }
                next.put(taken, at: target)
            case .sync: next.publishable = []
            case .published(let seen): return publishable.contains(seen.hashValue) ? self : nil
            }
            next.publishable.insert(next.cells.hashValue)
            return next
        }

        private mutating func put(_ new: [UInt8], at offset: Int) {
            guard !new.isEmpty else { return }
            cells += [UInt8](repeating: 0, count: max(0, offset + new.count - cells.count))
            cells.replaceSubrange(offset..<offset + new.count, with: new)
        }
    }

    /// A partial linearization: the entries before `next` have been placed, except those in `open`.
    private struct Search: Hashable {
        var next = 0
        var open: [Int] = []
        var state = State()
    }

    var entries: [Entry] = []

    /// Nil if the history is linearizable. Otherwise it describes the point that no linearization gets past.
    var violation: String? {
        let entries = entries.sorted { $0.invoked < $1.invoked }
        var stack = [Search()]
        var seen: Set<Search> = []
        var furthest = Search()
        while var search = stack.popLast() {
            // An entry can be placed next only if it was invoked before every unplaced entry returned.
            var limit = search.open.map { entries[$0].returned }.min() ?? .max
            while search.next < entries.count, entries[search.next].invoked < limit {
                limit = min(limit, entries[search.next].returned)
                search.open.append(search.next)
                search.next += 1
            }
            if search.open.isEmpty { return nil }
            guard seen.insert(search).inserted else { continue }
            if search.next - search.open.count >= furthest.next - furthest.open.count { furthest = search }
            // The entry that returned first is tried first.
            for index in search.open.sorted(by: { entries[$0].returned > entries[$1].returned }) {
                var placed = search
                placed.open.removeAll { $0 == index }
                if entries[index].isOptional { stack.append(placed) }
                guard let state = search.state.after(entries[index].operation) else { continue }
                placed.state = state
                stack.append(placed)
            }
        }
        let recent = entries[max(0, furthest.next - 12)..<furthest.next].map(\.description).joined(separator: "\n")
        return "none of \(furthest.open.map { entries[$0] }) can follow the state \(furthest.state.cells). The last operations:\n\(recent)"
    }
}
