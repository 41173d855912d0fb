import Console
import Experiments
import Foundation

/// `atoll bench raft`: measures the disk's fdatasync, then runs `RaftBench` on a temporary cluster.
package enum RaftSuite {
    private static let clientCounts = [1, 64, 1_000]
    /// Beside its connections a process needs files for logs, packs, peers and libraries.
    private static let otherFiles = 256

    /// `seconds` is the duration of each loop.
    package static func run(seconds: Double, scratch: String?, json: Bool) async throws {
        if !json { BenchHeader.show(". Three node processes on loopback, \(String(format: "%g", seconds)) s for each loop.") }
        let files = OpenFileLimit.raise(to: 8_192)
        let counts = clientCounts.filter { $0 + otherFiles <= files }
        let bound = Duration.milliseconds(Int64(seconds * 1_000))
        let figures = try await BenchDirectory.run("bench raft", in: scratch, needs: 3 << 30) { directory, stop in
            let floor = min(bound, .seconds(3))
            let alone = try await SyncFloor.measure(writers: 1, in: directory.path, bound: floor, stop: stop)
            let together = try await SyncFloor.measure(
                writers: BenchCluster.nodeCount, in: directory.path, bound: floor, stop: stop)
            let (rows, others) = try await BenchCluster.run(in: "\(directory.path)/cluster") { cluster in
                func own() -> Int64 { BenchClock.processorNanoseconds + cluster.processorNanoseconds }
                let others = OtherWork(own: own())
                let rows = try await RaftBench(cluster: cluster, bound: bound, clientCounts: counts).run()
                return (rows, others.cores(own: own()))
            }
            if Terminal.errorIsTerminal { Terminal.progress("") }
            return RaftFigures(
                disk: directory.disk, seconds: seconds, syncAlone: alone, syncTogether: together, rows: rows, coresOfOthers: others,
                skipped: clientCounts.filter { !counts.contains($0) })
        }
        figures.show(asJSON: json)
    }
}
