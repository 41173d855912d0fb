import Synchronization
import Testing

/// Keeps one cluster of each shape for the tests of a suite. A cluster starts on first use and ends with the suite.
struct SharedClusters: SuiteTrait, TestScoping {
    func provideScope(for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void) async throws {
        let pool = ClusterPool()
        defer { pool.end() }
        try await ClusterPool.$current.withValue(pool) { try await function() }
    }
}

private final class ClusterPool: Sendable {
    struct Shape: Hashable {
        let regions: [String]
        let nodesPerRegion: Int
        let map: String

        func start() throws -> LocalCluster { try LocalCluster(regions: regions, nodesPerRegion: nodesPerRegion, map: map) }
    }

    @TaskLocal static var current: ClusterPool?
    private let clusters = Mutex<[Shape: LocalCluster]>([:])

    func cluster(_ shape: Shape) throws -> LocalCluster {
        try clusters.withLock { clusters in
            if let running = clusters[shape] { return running }
            let started = try shape.start()
            clusters[shape] = started
            return started
        }
    }

    func end() { clusters.withLock { for cluster in $0.values { cluster.end() } } }
}

extension LocalCluster {
    /// A new environment and scratch folder on nodes that other tests use too; outside `SharedClusters`, a cluster of its own.
    /// `run` selects the environment. Other commands need `variables`, and API clients need `environment`.
    ///
    /// Not for tests that stop, configure or cut off nodes, or that look at their disks, their metrics or the whole cluster.
    static func shared(regions: [String], nodesPerRegion: Int = 1, map: String = "none") throws -> LocalCluster {
        let shape = ClusterPool.Shape(regions: regions, nodesPerRegion: nodesPerRegion, map: map)
        guard let pool = ClusterPool.current else { return try shape.start() }
        return try LocalCluster(sharing: pool.cluster(shape))
    }
}
