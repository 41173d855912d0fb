package import HummingbirdCore
package import NIOCore
internal import Synchronization

/// A request body that the HTTP client reads from a task of its own.
///
/// The server discards the rest of a body once the handler returns, and two concurrent reads of one connection trap. A handler
/// therefore calls `close` before it returns.
package final class SharedBody: AsyncSequence, @unchecked Sendable {
    package struct AsyncIterator: AsyncIteratorProtocol {
        let body: SharedBody
        package func next() async throws -> ByteBuffer? { try await body.read() }
    }

    private struct State {
        var isReading = false
        var isClosed = false
        var closer: CheckedContinuation<Void, Never>?
    }

    /// Used only by the task that set `isReading`.
    private var iterator: RequestBody.AsyncIterator
    private let pauses: PauseGuard?
    private let state = Mutex(State())

    /// The body breaks off after a long pause of this process, because the receiver would take that for a slow client.
    package init(_ body: RequestBody, pauses: PauseGuard?) {
        iterator = body.makeAsyncIterator()
        self.pauses = pauses
    }

    package func makeAsyncIterator() -> AsyncIterator { AsyncIterator(body: self) }

    /// Refuses further reads and waits for the one in flight, which the connection's idle timeout bounds.
    package func close() async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            state.withLock { state in
                state.isClosed = true
                if state.isReading { state.closer = continuation } else { continuation.resume() }
            }
        }
    }

    private func read() async throws -> ByteBuffer? {
        try state.withLock { state in
            guard !state.isClosed, !state.isReading else { throw CancellationError() }
            state.isReading = true
        }
        defer {
            state.withLock { state in
                state.isReading = false
                state.closer.take()?.resume()
            }
        }
        let piece = try await iterator.next()
        try pauses?.check("forward", "request")
        return piece
    }
}
