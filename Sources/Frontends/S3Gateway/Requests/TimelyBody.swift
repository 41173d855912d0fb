import HummingbirdCore
import NIOCore
import S3Protocol

/// A request body that fails if it has not ended by a deadline. Its client may have given up, and changed the objects since.
struct TimelyBody: AsyncSequence, Sendable {
    struct AsyncIterator: AsyncIteratorProtocol {
        var pieces: RequestBody.AsyncIterator
        let deadline: ContinuousClock.Instant

        mutating func next() async throws -> ByteBuffer? {
            let piece = try await pieces.next()
            guard .now < deadline else { throw late }
            return piece
        }
    }

    static let late = S3Error(.serviceUnavailable, "The request timed out before it was read, and changed nothing. Retry it.")

    let body: RequestBody
    let deadline: ContinuousClock.Instant

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(pieces: body.makeAsyncIterator(), deadline: deadline) }
}
