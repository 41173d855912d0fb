import ArgumentParser
import Console
import LocalCluster
import NodeServer
import Transport

/// `atoll keys rotate`: a new key in the place of the old one, without a moment in which one node seals with what another
/// one cannot open. Three steps, each on all nodes before the next: add, use, remove.
struct KeysRotate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rotate",
        abstract: "Rotate a local cluster's gossip key; with --authority, advance a remote cluster's key file by one rotation step.")
    @OptionGroup var cluster: ClusterOptions
    @Option(help: ArgumentHelp("CA directory of a remote cluster, created by `atoll ca init`.", valueName: "dir"))
    var authority: String?

    func validate() throws {
        guard authority == nil || cluster.dataDirectory == nil else {
            throw ValidationError("--authority and --data-dir are mutually exclusive; specify only one")
        }
    }

    func run() async throws {
        if let authority { return try takeStep("\(authority)/gossip-keys") }
        let ring = try await KeyRotation.rotate(ClusterDirectory(cluster.dataDirectory))
        Terminal.line("Gossip is now encrypted with key \(ring.primary.id). Older keys are no longer accepted.")
    }

    private func takeStep(_ path: String) throws {
        let (step, isOver) = try KeyRotation.advance(path)
        let (number, what) =
            switch step {
            case .added(let id): (1, "key \(id) is added, but not yet used for encryption")
            case .used(let id): (2, "key \(id) is now used for encryption")
            case .removed(let id): (3, "key \(id) is removed")
            }
        Terminal.line("Step \(number) of 3: \(what).")
        Terminal.line("Next: copy \(path) to every node, run `atoll keys reload`, and check with `atoll keys list` that all have it.")
        Terminal.line(
            isOver ? "Then the rotation is complete." : "Only then repeat this command, or nodes will be unable to communicate.")
    }
}
