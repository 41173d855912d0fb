import Console
import LocalCluster

/// `atoll demo`: runs a comparison on a temporary local cluster.
///
/// The cluster is in a directory with a new name, and only that directory is removed. The nodes exit with this process, even if it is killed.
package enum DemoJob {
    package static let workloads = ["dataset", "shared-cache", "lock-contention"]
    private static let regions = ["us-east-1", "eu-west-1", "ap-northeast-1"]
    /// The data, and the gibibyte that nodes keep free.
    private static let freeBytesMin: UInt64 = 3 << 30

    private struct Selection: ClusterSelection {
        let dataDirectory: String?
        var endpoint: String? { nil }
        var tokenFile: String? { nil }
    }

    /// `scratch` is the directory in which the cluster's own is created.
    package static func run(_ comparison: LiveComparisonJob, nodesPerRegion: Int, scratch: String?) async throws {
        if let input = comparison.job.input, FileStatus(input)?.isDirectory != true {
            throw CommandFailure("demo", "--input \(input)", "no such directory")
        }
        try makeReportDirectory(comparison.job.output.folder, for: "demo")
        let stop = StopRequest()
        try await BenchDirectory.with("demo", in: scratch, needs: freeBytesMin) { place in
            let directory = ClusterDirectory(place.path + "/cluster", isCreating: true)
            let cluster = try await start(in: directory, nodesPerRegion: nodesPerRegion, stop)
            var comparison = comparison
            (comparison.cluster, comparison.stop) = (Selection(dataDirectory: directory.path), stop)
            var failure: (any Error)? = cluster.failures.first.map(withoutLogHint)
            do { if failure == nil { try await comparison.run() } } catch { failure = error }
            _ = await Stopper.stop(cluster.file, directory)
            if let signal = stop.cause { throw StopRequest.exitCode(signal) }
            if let failure { throw failure }
        }
    }

    private static func start(in directory: ClusterDirectory, nodesPerRegion: Int, _ stop: StopRequest) async throws -> StartedCluster {
        Terminal.error(
            "Starting a temporary cluster on this machine: \(nodesPerRegion * regions.count) nodes, "
                + "with the round-trip times of \(regions.joined(separator: ", "))")
        let request = ClusterRequest(regions: regions.joined(separator: ","), nodesPerRegion: nodesPerRegion, map: "aws", network: nil)
        do {
            return try await StartedCluster.start(request, in: directory, leash: .hold, stop: stop)
        } catch let failure as CommandFailure {
            if let signal = stop.cause { throw StopRequest.exitCode(signal) }
            throw withoutLogHint(failure)
        }
    }

    /// The nodes' logs are removed with the cluster.
    private static func withoutLogHint(_ failure: CommandFailure) -> CommandFailure {
        CommandFailure("demo", failure.object, failure.cause, hint: "see `atoll doctor`; `atoll up` starts a cluster and keeps its logs")
    }
}
