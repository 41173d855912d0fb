import APIClient
import APISchema
import FileAPI
import Primitives
import Synchronization

/// Ends the work on a file system that stays unavailable, long before its requests would time out.
final class OutageWatch: Sendable {
    /// Longer than an election or a node's restart.
    private static let tolerance = Duration.seconds(15)

    private let client: APIClient
    /// When each current outage was first seen. File systems that are unavailable together share the wait.
    private let since = Mutex<[GroupID: ContinuousClock.Instant]>([:])

    init(_ client: APIClient) { self.client = client }

    /// Whether the catalog, which creates clones, had no majority at the last poll.
    var isCatalogUnavailable: Bool { since.withLock { $0[GroupID(0)] != nil } }

    func run<Value: Sendable>(on source: FilesystemReport, _ body: @escaping @Sendable () async throws -> Value) async throws -> Value {
        try await poll(source)
        return try await withThrowingTaskGroup(of: Value.self) { group in
            group.addTask { try await body() }
            group.addTask {
                while true {
                    try await Task.sleep(for: .seconds(2))
                    try await self.poll(source)
                }
            }
            defer { group.cancelAll() }
            guard let value = try await group.next() else { throw CancellationError() }
            return value
        }
    }

    /// A node that does not answer is left to the requests of the work itself.
    private func poll(_ source: FilesystemReport) async throws {
        guard let outages = try? await client.status().outages.filter({ $0.state != .election && $0.state != .moving }) else { return }
        let now = ContinuousClock.now
        let start = since.withLock { since in
            let earlier = since
            since = Dictionary(outages.map { ($0.group, earlier[$0.group] ?? now) }) { first, _ in first }
            return since[source.group] ?? now
        }
        guard let outage = outages.first(where: { $0.group == source.group }), outage.state == .lost || now - start >= Self.tolerance
        else { return }
        throw FileFailure(.unavailable, operation: "backup", object: source.label, cause: "it is \(outage.condition)", hint: outage.advice)
    }
}
