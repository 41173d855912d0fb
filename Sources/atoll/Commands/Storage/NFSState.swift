import ArgumentParser
import FileCommands
import Primitives

/// Who holds what of a network file system.
struct NFSClients: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clients", abstract: "List NFS clients that have open files or locks.")
    @Argument(help: "Network file system, as NAME or nfs/NAME (default: all in the environment).", transform: NFS.name) var name: String?
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws { try await target.subcommand(.nfs, "clients").listClients(of: name, json: output.json) }
}

struct NFSLocks: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "locks", abstract: "List the locks held by NFS clients, mounts and API sessions.")
    @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws { try await target.subcommand(.nfs, "locks").listLocks(of: name, json: output.json) }
}

struct NFSDelegations: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delegations", abstract: "List the delegations held by NFS clients.")
    @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws { try await target.subcommand(.nfs, "delegations").listDelegations(of: name, json: output.json) }
}
