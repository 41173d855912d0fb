import ArgumentParser

/// `atoll bench …`: what this machine allows, and what Atoll makes of it, measured in one run.
struct Bench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Benchmark the chunk store, Raft, the namespace, mounts, the NFS server, gossip and the simulator on this machine.",
        subcommands: [
            BenchChunks.self, BenchRaft.self, BenchNamespace.self, BenchMount.self, BenchNFS.self, BenchSimulator.self, NFSProbeVerb.self,
        ])
}
