import FileAPI
import Synchronization

/// Lets one task at a time work on each node.
final class Turns: Sendable {
    private final class Turn: Sendable {
        let isOver = Flight()
        /// Set if the node did not reply.
        let stall = Mutex<FileFailure?>(nil)
    }

    private let turns = Mutex<[UInt64: Turn]>([:])

    func isTaken(_ number: UInt64) -> Bool { turns.withLock { $0[number] != nil } }

    /// Fails like an earlier turn that got no reply, instead of waiting as long again.
    func take<Value>(_ number: UInt64, _ body: () async throws(FileFailure) -> Value) async throws(FileFailure) -> Value {
        let own = Turn()
        while let other = turns.withLock({ turns -> Turn? in
            defer { turns[number] = turns[number] ?? own }
            return turns[number]
        }) {
            try await other.isOver.wait(to: "wait")
            if let stall = other.stall.withLock({ $0 }) { throw stall }
        }
        defer {
            turns.withLock { $0[number] = nil }
            own.isOver.end()
        }
        do throws(FileFailure) { return try await body() } catch {
            if error.isUndecided, !Task.isCancelled { own.stall.withLock { $0 = error } }
            throw error
        }
    }
}

extension Flight {
    /// Throws if the waiting request is interrupted.
    func wait(to operation: String) async throws(FileFailure) {
        await wait()
        if Task.isCancelled { throw .refused(.wouldBlock, operation, "interrupted") }
    }
}
