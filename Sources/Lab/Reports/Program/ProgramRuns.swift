import Primitives

/// The user's own command, run in a real mount of each kind from each region.
package struct ProgramRuns: Codable, Sendable, Equatable {
    package var command: [String]
    /// The directory that each mount held before the run; null if the mounts started empty.
    package var input: String?
    /// One for each kind and region.
    package var runs: [Run]
    /// What the volume sent to other regions before the runs, to replicate `input`; null if there is none or it was not measured.
    package var inputReplication: InputTraffic?

    package struct InputTraffic: Codable, Sendable, Equatable {
        package var wanBytes: UInt64
        package var costUsd: Double
        package init(wanBytes: UInt64, costUsd: Double) { (self.wanBytes, self.costUsd) = (wanBytes, costUsd) }
    }

    /// What a run asked of its mount.
    package struct Use: Codable, Sendable, Equatable {
        /// Requests other than for attributes, which any process makes of its working directory.
        package var requests: UInt64
        /// The time in all requests, with the commit. Concurrent requests each count.
        package var mountMs: Double
        /// Requests to take or release a lock.
        package var locks: UInt64
        package var lockFiles: UInt64
        /// Opens with `O_APPEND`.
        package var appends: UInt64

        package init(requests: UInt64, mountMs: Double, locks: UInt64 = 0, lockFiles: UInt64 = 0, appends: UInt64 = 0) {
            (self.requests, self.mountMs, self.locks, self.lockFiles, self.appends) = (requests, mountMs, locks, lockFiles, appends)
        }
    }

    package struct Run: Codable, Sendable, Equatable {
        /// `nfs` or `volume`.
        package var kind: String
        package var region: String
        /// From the command's start until its changes are durable and visible to others, so with a volume's commit.
        package var wallMs: Double
        /// The part of `wallMs` after the command exited.
        package var commitMs: Double
        /// Time that file operations and the commit waited for other regions. Concurrent operations each count.
        package var waitMs: Double
        package var wanBytes: UInt64
        package var costUsd: Double
        package var exitCode: Int32
        /// The wall time of each repetition, in order.
        package var wallSamplesMs: [Double]?
        package var use: Use?

        var spread: ClosedRange<Double> { (wallSamplesMs?.min() ?? wallMs)...(wallSamplesMs?.max() ?? wallMs) }

        var spreadText: String {
            wallSamplesMs?.count ?? 1 > 1 ? "\(Figure.duration(spread.lowerBound))–\(Figure.duration(spread.upperBound))" : "one run"
        }

        package init(
            kind: String, region: String, wallMs: Double, commitMs: Double, waitMs: Double, wanBytes: UInt64, costUsd: Double,
            exitCode: Int32
        ) {
            self.kind = kind
            self.region = region
            self.wallMs = wallMs
            self.commitMs = commitMs
            self.waitMs = waitMs
            self.wanBytes = wanBytes
            self.costUsd = costUsd
            self.exitCode = exitCode
        }
    }

    package init(command: [String], input: String?, runs: [Run]) {
        self.command = command
        self.input = input
        self.runs = runs
    }

    /// Keeps the median run of each kind and region, or the one that failed. Traffic is that of the first, which nothing deduplicates.
    package init(command: [String], input: String?, repeatedRuns: [Run]) {
        self.init(command: command, input: input, runs: [])
        for first in repeatedRuns where run(first.kind, first.region) == nil {
            let own = repeatedRuns.filter { $0.kind == first.kind && $0.region == first.region }.filter { run in
                // A run that found its output stored already did less work.
                run.exitCode != 0 || run.kind == "nfs" || first.wanBytes < 256 << 10 || run.wanBytes >= first.wanBytes / 2
            }
            var kept = own.first { $0.exitCode != 0 } ?? own.sorted { $0.wallMs < $1.wallMs }[(own.count - 1) / 2]
            (kept.wallSamplesMs, kept.wanBytes, kept.costUsd) = (own.map(\.wallMs), first.wanBytes, first.costUsd)
            runs.append(kept)
        }
    }

    /// The file in the report's directory that holds the output of a run.
    package static func logName(kind: String, region: String) -> String {
        let place = String(region.map { (character: Character) -> Character in character == "/" ? "_" : character })
        return "command-\(kind)-\(place).log"
    }

    /// Whether no time has a repetition to show its spread.
    var ranOnce: Bool { runs.allSatisfy { $0.wallSamplesMs?.count == 1 } }

    var commandLine: String { ShellWords.line(command) }

    /// The cost that the runs on a volume do not include; nil without an input.
    var inputSentence: String? {
        guard input != nil else { return nil }
        let cost = inputReplication.map { "sent \(Figure.bytes($0.wanBytes)) (\(Figure.dollars($0.costUsd)))" } ?? "was not measured"
        return "The volume also pays once for replicating the input, unless the regions have its content already: that \(cost)."
    }

    /// Whether every run used no file, or spent under a twentieth of its time on the mount.
    var barelyUsedMount: Bool {
        !runs.isEmpty
            && runs.allSatisfy { run in run.exitCode == 0 && run.use.map { $0.requests == 0 || $0.mountMs * 20 < run.wallMs } == true }
    }

    /// What the command did that works between hosts only on a network file system; nil if nothing.
    var dependence: String? {
        let uses = runs.compactMap(\.use)
        let (locks, files, appends) = (uses.contains { $0.locks > 0 }, uses.contains { $0.lockFiles > 0 }, uses.contains { $0.appends > 0 })
        let actions = [(locks, "took locks"), (files, "used lock files"), (appends, "appended to files")].filter(\.0).map(\.1)
        guard !actions.isEmpty else { return nil }
        let reason = locks || files ? "a lock holds only within one mount" : "the last commit of a file replaces other hosts' appends"
        return "Your command \(Figure.joined(actions)). On a volume, \(reason). If several hosts run it on the same files, it needs a "
            + "network file system, whichever is faster."
    }

    package func run(_ kind: String, _ region: String) -> Run? { runs.first { $0.kind == kind && $0.region == region } }
}
