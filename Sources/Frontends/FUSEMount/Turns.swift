import FileAPI
import FileService

extension TurnQueue {
    func isTaken(_ number: UInt64) -> Bool { isTaken(.node(number)) }

    /// Lets one task at a time work on a node. Fails like an earlier turn that got no reply, instead of waiting as long again.
    func take<Value>(_ number: UInt64, _ body: () async throws(FileFailure) -> Value) async throws(FileFailure) -> Value {
        guard let turn = await enter(.node(number)) else { throw .refused(.wouldBlock, "wait", "interrupted") }
        defer { leave(turn) }
        if let stall = failure(of: turn) { throw stall }
        do throws(FileFailure) { return try await body() } catch {
            if error.isUndecided, !Task.isCancelled { failWaiters(for: .node(number), with: error) }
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
