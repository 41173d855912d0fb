import APIClient
import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// One attempt at an operation.

extension SessionEndpoint {
    /// Once, by one node; ended where another takes its place.
    func call(_ operation: FileOperation, _ payload: ByteBuffer?, _ link: Link, _ end: ContinuousClock.Instant?) async throws(FileFailure)
        -> FileReply
    {
        let began = state.withLock { $0.waits.begin() }
        defer { state.withLock { $0.waits.end(began) } }
        do throws(FileFailure) {
            let answer = try await ask(operation, payload, link, end)
            heard(link)
            return answer
        } catch {
            if [.unavailable, .timedOut].contains(error.code) { state.withLock { $0.waits.noteFailure() } } else { heard(link) }
            throw error
        }
    }

    private func heard(_ link: Link) { state.withLock { if $0.link.generation == link.generation { $0.noteContact() } } }

    /// The client repeats nothing, but waits a little for the way back: the limit is the mount's.
    private func ask(_ operation: FileOperation, _ payload: ByteBuffer?, _ link: Link, _ end: ContinuousClock.Instant?)
        async throws(FileFailure) -> FileReply
    {
        let left = end.map { max(.milliseconds(1), $0 - .now) }
        // Repeating a sequenced change of a network file system's names or attributes takes a new session.
        var isRepeatable = operation.mayBeRepeated
        if !isVolume, case .sequenced(let change, _) = operation { isRepeatable = change.handle != nil }
        let bound = left ?? (isRepeatable ? Self.usual : Self.longest)
        let slack = left == nil ? Duration.seconds(5) : .milliseconds(500)
        guard state.withLock({ $0.isPresent(link) }) else { throw Self.cancelled(operation) }
        // `lose` ends these all at once. A task for each would cost as much as the answer.
        if let answer = try await link.node.stream(
            operation, session: link.session, payload: payload, within: bound, slack: slack)
        {
            return answer
        }
        let work = Task {
            try await link.node.perform(operation, session: link.session, payload: payload, within: bound)
        }
        let number = state.withLock { state in
            defer { state.next += 1 }
            state.calls[state.next] = { @Sendable in work.cancel() }
            if !state.isPresent(link) { work.cancel() }
            return state.next
        }
        let watch = left.map { left in
            Task {
                try await Task.sleep(for: left + slack)
                work.cancel()
            }
        }
        let result = await withTaskCancellationHandler {
            await work.result
        } onCancel: {
            work.cancel()
        }
        watch?.cancel()
        state.withLock { $0.calls[number] = nil }
        switch result {
        case .success(let answer): return answer
        case .failure(let failure as FileFailure): throw failure
        case .failure: throw Self.cancelled(operation)
        }
    }
}
