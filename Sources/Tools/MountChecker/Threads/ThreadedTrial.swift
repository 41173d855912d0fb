import Console
import Experiments
import MountHost

/// The options of `atoll check mount --threads`, and the mounts and clusters that they call for.
package struct ThreadedTrial: Sendable {
    let seed: UInt64
    let operations: Int
    let threads: Int
    /// Seconds between node kills.
    let faults: Double?

    package init(seed: UInt64, operations: Int, threads: Int, faults: Double?) {
        self.seed = seed
        self.operations = operations
        self.threads = threads
        self.faults = faults
    }

    /// Checks an existing directory. Its versions are not checked, because other clients may commit too.
    package func run(in directory: String) async throws {
        let root = LocalFiles.absolute(directory)
        try await Interruptible.run("check mount") { stop in
            try await report(on: root, arguments: root, of: check(root, stop))
        }
    }

    /// Checks a mount of each kind on a temporary cluster, which is created below `scratch`.
    package func runOnTemporaryCluster(kinds: [MountTrial.Kind], scratch: String?) async throws {
        try MountPoint.requireFUSE()
        let layout = BenchCluster.Layout(regions: [MountFaults.home, BenchCluster.region], nodesPerRegion: faults == nil ? 1 : 2)
        try await BenchDirectory.run("check mount", in: scratch, needs: 4 << 30) { directory, stop in
            try await BenchCluster.run(in: directory.path + "/cluster", layout) { cluster in
                for kind in kinds { try await run(kind, on: cluster, at: "\(directory.path)/\(kind.rawValue)", stop) }
            }
        }
    }

    private func run(_ kind: MountTrial.Kind, on cluster: BenchCluster, at path: String, _ stop: StopFlag) async throws {
        try await cluster.make(kind == .nfs ? .nfs : .volume, kind.name)
        let options = kind == .volume ? ["--commit-every", "1"] : []
        let arguments = "--kind \(kind.rawValue)" + (faults.map { " --faults \($0)" } ?? "")
        try await BenchedMount.run("\(kind.rawValue)/\(kind.name)", of: cluster, region: BenchCluster.region, at: path, options) { mount in
            var check = check(mount.path, stop)
            if let faults {
                let injector = MountFaults(cluster: cluster, mount: mount.point, seconds: faults)
                check.faults = { try await injector.killServingNodes() }
            }
            guard kind == .volume else { return try await report(on: "a network file system", arguments: arguments, of: check) }
            try await ClusterVersions.run(of: kind.name, in: cluster, mountedAt: mount.path) { versions in
                check.versions = versions
                try await report(on: "a volume", arguments: arguments, of: check)
            }
        }
    }

    private func check(_ root: String, _ stop: StopFlag) -> ThreadedCheck {
        ThreadedCheck(root: root, seed: seed, threads: threads, operations: operations, stop: stop)
    }

    /// Runs the check and prints its result. `arguments` select the same target on the command line.
    private func report(on place: String, arguments: String, of check: ThreadedCheck) async throws {
        let outcome: ThreadedCheck.Outcome
        do {
            defer { if Terminal.errorIsTerminal { Terminal.errorPart("\r\u{1b}[K") } }
            outcome = try await check.run()
        } catch let violation as MountViolation {
            Terminal.line("\(place): seed \(seed): \(violation)")
            throw CommandFailure(
                "check mount", place, "it differs from the model",
                hint: "thread schedules vary, so this may need several runs to reproduce: "
                    + "atoll check mount --threads \(threads) --seed \(seed) --operations \(operations) \(arguments)")
        }
        func counted(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }
        let counts = outcome.counts
        let rate = Int(Double(counts.total) / max(0.001, outcome.duration / .seconds(1)))
        Terminal.line(
            "\(place): \(counted(counts.total, "operation")) in \(counted(threads, "thread")), \(rate) per second, all matching the model"
                + (outcome.faults > 0 ? ", with \(counted(outcome.faults, "node kill")) injected" : ""))
        Terminal.line("  " + ThreadWorker.Operation.allCases.map { "\($0.rawValue) \(counts.operations[$0] ?? 0)" }.joined(separator: ", "))
        Terminal.line("  \(counts.overlapping) began while another operation on the same file was in flight")
        if check.versions != nil {
            Terminal.line("  \(counted(outcome.versions, "version")) checked from another region, \(outcome.commits) explicit commits")
        }
    }
}
