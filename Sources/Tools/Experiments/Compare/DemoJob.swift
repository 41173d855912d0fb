import Console
import Foundation
import LocalCluster
import Primitives
import Reports

/// `atoll demo`: runs a comparison on a temporary local cluster.
///
/// The cluster is in a directory with a new name, and only that directory is removed. The nodes exit with this process, even if it is killed.
/// `runAndKeep` leaves a cluster behind instead.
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
        try prepare(comparison)
        let stop = StopRequest()
        try await BenchDirectory.with("demo", in: scratch, needs: freeBytesMin) { place in
            let directory = ClusterDirectory(place.path + "/cluster", isCreating: true)
            let cluster = try await start(in: directory, nodesPerRegion: nodesPerRegion, isKept: false, stop)
            var comparison = comparison
            (comparison.cluster, comparison.stop) = (Selection(dataDirectory: directory.path), stop)
            var failure: (any Error)? = cluster.failures.first.map(withoutLogHint)
            do { if failure == nil { try await comparison.run() } } catch { failure = error }
            _ = await Stopper.stop(cluster.file, directory)
            if let signal = stop.cause { throw StopRequest.exitCode(signal) }
            if let failure { throw failure }
        }
    }

    /// Creates the cluster where `atoll up` would, so that later commands find it, and leaves it running with the compared file systems.
    /// After an interruption, a mistake in the options or a failed start, the cluster is removed.
    package static func runAndKeep(_ comparison: LiveComparisonJob, nodesPerRegion: Int, dataDirectory: String?) async throws {
        let directory = ClusterDirectory(dataDirectory, isCreating: true)
        guard !LocalFiles.exists(directory.path) else {
            throw CommandFailure.usage(
                "demo", directory.path, "it already exists",
                hint: "choose a new directory with --data-dir, or run `atoll compare` on the existing cluster")
        }
        try prepare(comparison)
        // Fails if the directory has appeared meanwhile, so that only a directory of this run is ever removed.
        guard mkdir(directory.path, 0o700) == 0 else { throw LocalFiles.failure("demo", directory.path) }
        var isKept = false
        defer { if !isKept { try? FileManager.default.removeItem(atPath: directory.path) } }
        try BenchDirectory.requireSpace(freeBytesMin, in: directory.path, "demo", option: "--data-dir")
        let stop = StopRequest()
        let cluster = try await start(in: directory, nodesPerRegion: nodesPerRegion, isKept: true, stop)
        var comparison = comparison
        (comparison.cluster, comparison.stop, comparison.keep) = (Selection(dataDirectory: directory.path), stop, true)
        var failure: (any Error)? = cluster.failures.first.map(withoutLogHint)
        do { if failure == nil { try await comparison.run() } } catch { failure = error }
        isKept = stop.cause == nil && cluster.failures.isEmpty && (failure as? CommandFailure)?.exitCode != 2
        if isKept {
            // A command without --data-dir would go to the cluster that ATOLL_ENDPOINT names.
            let isFound = dataDirectory == nil && ProcessInfo.processInfo.environment["ATOLL_ENDPOINT"] == nil
            let text = instructions(cluster, path: directory.path, namesPath: !isFound)
            if comparison.job.output.printsJSON { Terminal.error(text) } else { Terminal.line(text) }
        } else {
            _ = await Stopper.stop(cluster.file, directory)
        }
        if let signal = stop.cause { throw StopRequest.exitCode(signal) }
        if let failure { throw failure }
    }

    private static func instructions(_ cluster: StartedCluster, path: String, namesPath: Bool) -> String {
        let quoted = Terminal.escaped(ShellWords.line([path]))
        let place = namesPath ? " --data-dir \(quoted)" : ""
        return """

            The cluster is still running, with the compared file systems.
            Dashboard: \(cluster.dashboardAddress ?? "unavailable") (log in with `atoll dashboard\(place)`)
            Try:
              atoll volume list\(place)
              atoll nfs list\(place)
              atoll fault kill \(regions[0])\(place)
              atoll fault heal\(place)
            Stop it: atoll down\(place)
            Then delete its data: rm -r \(quoted)
            """
    }

    private static func prepare(_ comparison: LiveComparisonJob) throws {
        if let input = comparison.job.input, FileStatus(input)?.isDirectory != true {
            throw CommandFailure("demo", "--input \(input)", "no such directory")
        }
        try makeReportDirectory(comparison.job.output.folder, for: "demo")
    }

    private static func start(in directory: ClusterDirectory, nodesPerRegion: Int, isKept: Bool, _ stop: StopRequest) async throws
        -> StartedCluster
    {
        Terminal.error(
            "Starting a \(isKept ? "" : "temporary ")cluster on this machine: \(nodesPerRegion * regions.count) nodes, "
                + "with the round-trip times of \(regions.joined(separator: ", "))")
        let request = ClusterRequest(regions: regions.joined(separator: ","), nodesPerRegion: nodesPerRegion, map: "aws", network: nil)
        do {
            return try await StartedCluster.start(request, in: directory, leash: isKept ? NodeLauncher.Leash.none : .hold, stop: stop)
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
