import ArgumentParser
import FileAPI
import FileCommands
import Primitives

/// `nfs` or `volume`. Subcommands that take the same arguments in both are generic over the group.
protocol FilesystemCommandGroup: AsyncParsableCommand, Sendable {
    static var kind: FilesystemKind { get }
}

extension TargetOptions {
    /// The subcommand `name` of `nfs` or `volume`, directed at this target.
    func subcommand(_ kind: FilesystemKind, _ name: String, _ distance: DistanceOptions? = nil) -> FilesystemVerb {
        FilesystemVerb(kind: kind, verb: name, target: resolved, requireLocal: distance?.requireLocal ?? false)
    }
}

struct FilesystemListCommand<Group: FilesystemCommandGroup>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: Group.kind == .nfs ? "List network file systems and their primary regions." : "List volumes.")
    }
    @Flag(help: "Include all environments.") var allEnvironments = false
    @Flag(help: "List the deleted ones that can still be undeleted.") var deleted = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = target.subcommand(Group.kind, "list")
        try await (deleted ? verb.listDeleted : verb.list)(allEnvironments, output.json)
    }
}

struct FilesystemRenameCommand<Group: FilesystemCommandGroup>: AsyncParsableCommand {
    static var configuration: CommandConfiguration { CommandConfiguration(commandName: "rename", abstract: "Rename a \(Group.kind.noun).") }
    @Argument(help: Group.nameHelp, transform: Group.name) var old: String
    @Argument(help: "New name.", transform: Group.name) var new: String
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var target: TargetOptions
    func run() async throws { try await target.subcommand(Group.kind, "rename").rename(old, to: new, yes: confirm.yes) }
}

struct FilesystemDeleteCommand<Group: FilesystemCommandGroup>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "delete", abstract: "Delete a \(Group.kind.noun). It stays in the trash for a day by default.")
    }
    @Argument(help: Group.nameHelp, transform: Group.name) var name: String
    @Flag(help: Group.kind == .nfs ? "Succeed if the file system does not exist." : "Succeed if the volume does not exist.")
    var allowMissing = false
    @Flag(help: "Skip the trash; with an id, also destroy one that is in it. Needs an admin token.") var permanent = false
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var target: TargetOptions
    func run() async throws {
        try await target.subcommand(Group.kind, "delete").delete(name, allowMissing: allowMissing, permanently: permanent, yes: confirm.yes)
    }
}

struct FilesystemUndeleteCommand<Group: FilesystemCommandGroup>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "undelete", abstract: "Restore a deleted \(Group.kind.noun) from the trash.")
    }
    @Argument(help: "Its name or id, as `list --deleted` shows them.", transform: Group.name) var name: String
    @Option(name: .customLong("as"), help: "Restore it under this name.", transform: Group.name) var newName: String?
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws { try await target.subcommand(Group.kind, "undelete").undelete(name, as: newName, json: output.json) }
}
