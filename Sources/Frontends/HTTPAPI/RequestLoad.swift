internal import FileAPI
internal import Synchronization

/// Requests in progress, by whatever connection they came.
final class RequestLoad: Sendable {
    private let count = Atomic<Int>(0)
    private let limit: Int

    init(limit: Int) { self.limit = limit }

    /// False where there are too many; it counts all the same until `end`.
    func begin() -> Bool { count.add(1, ordering: .relaxed).newValue <= limit }
    func end() { count.subtract(1, ordering: .relaxed) }

    func refusal(of operation: String) -> FileFailure {
        FileFailure(
            .overloaded, operation: operation, object: "API", cause: "\(limit) requests are in progress", hint: "try again in a second")
    }
}
