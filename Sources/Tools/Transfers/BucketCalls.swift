import Console
import NIOPosix
package import S3Client

/// Runs the blocking requests of a `BucketClient` on threads of their own.
package enum BucketCalls {
    private static let threads: NIOThreadPool = {
        let pool = NIOThreadPool(numberOfThreads: 16)
        pool.start()
        return pool
    }()

    /// Returns at once if the task is cancelled; the request then ends with the process.
    package static func call<Value: Sendable>(
        _ client: BucketClient, _ operation: String, _ location: String, _ body: @escaping @Sendable (BucketClient) throws -> Value
    ) async throws -> Value {
        let (results, sink) = AsyncThrowingStream.makeStream(of: Value.self)
        Self.threads.submit { [client] _ in sink.yield(with: Result { try body(client) }) }
        do {
            for try await value in results { return value }
        } catch let failure as BucketFailure {
            throw CommandFailure(
                operation, location, failure.description, hint: "check the bucket's name, AWS_ENDPOINT_URL, AWS_REGION and the keys")
        }
        throw CancellationError()
    }
}
