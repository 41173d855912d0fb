/// The user's own command, run in a real mount of each kind from each region.
package struct ProgramRuns: Codable, Sendable, Equatable {
    package var command: [String]
    /// The directory that each mount held before the run; null if the mounts started empty.
    package var input: String?
    package var runs: [Run]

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

    /// The command as a shell would take it.
    var commandLine: String {
        command.map { word in
            let isBare = !word.isEmpty && word.allSatisfy { $0.isLetter || $0.isNumber || "-_./:=,+@%".contains($0) }
            return isBare ? word : "'" + word.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
        }.joined(separator: " ")
    }

    package func run(_ kind: String, _ region: String) -> Run? { runs.first { $0.kind == kind && $0.region == region } }
}
