import Primitives
import Synchronization

/// The files that the kernel has released and the mount has not closed yet. close(2) returns before the kernel sends RELEASE, so a
/// program's next request can overtake its close.
final class Closes: Sendable {
    struct Closing {
        let node: UInt64
        let writes: Bool
        /// The close that comes before it.
        fileprivate var follows: Flight?
        let isOver = Flight()
    }

    private struct State {
        /// By open file.
        var closing: [UInt64: Closing] = [:]
        /// Ends when the last file that was open for writing, and all before it, are closed.
        var lastWriter: Flight?
    }

    private let inodes: Inodes
    /// A volume's writers are closed in order, so that no version has a later change without an earlier file.
    private let isOrdered: Bool
    private let state = Mutex(State())

    init(_ inodes: Inodes, isOrdered: Bool) { (self.inodes, self.isOrdered) = (inodes, isOrdered) }

    var all: [UInt64: Closing] { state.withLock { $0.closing } }

    func of(_ number: UInt64) -> [Closing] { state.withLock { $0.closing.values.filter { $0.node == number } } }

    /// Call before the kernel's next request is read. `run` must follow.
    func begin(_ open: UInt64) {
        guard let file = inodes.with({ $0.opens.files[open] }) else { return }
        state.withLock { state in
            var closing = Closing(node: file.node, writes: file.access.writes)
            if closing.writes, isOrdered { closing.follows = exchange(&state.lastWriter, with: closing.isOver) }
            state.closing[open] = closing
        }
    }

    func run(_ open: UInt64, _ close: () async -> Void) async {
        await state.withLock { $0.closing[open]?.follows }?.wait()
        await close()
        state.withLock { $0.closing.removeValue(forKey: open) }?.isOver.end()
    }

    /// On a volume, call before any change that a commit may publish.
    func awaitWriters() async { await state.withLock { $0.lastWriter }?.wait() }

    /// Stores to a mapping reach the file with its last release. Waits for those if no other program writes the file.
    func awaitWritten(_ number: UInt64) async {
        while !Task.isCancelled, let node = inodes[number], node.pending != nil {
            let closing = of(number).filter(\.writes)
            guard let next = closing.first, node.use.writers <= closing.count else { return }
            await next.isOver.wait()
        }
    }
}
