import ArgumentParser

/// `atoll bench …`: what this machine allows, and what Atoll makes of it, measured in one run.
struct Bench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Benchmark the chunk store, Raft, the namespace, mounts, the NFS server, gossip and the simulator on this machine.",
        subcommands: [
            BenchChunks.self, BenchRaft.self, BenchNamespace.self, BenchMount.self, BenchNFS.self, BenchSimulator.self, NFSProbeVerb.self,
        ])

    /// Said beside every figure of a program that was built without optimisation.
    static let buildNote: String? = {
        #if DEBUG
            "This is a debug build: its results do not represent a release build."
        #else
            nil
        #endif
    }()

    static let build = buildNote == nil ? "release" : "debug"
}
