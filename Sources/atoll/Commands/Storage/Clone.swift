import ArgumentParser
import Console
import FileAPI
import FileCommands
import Primitives

/// `clone` of either kind, into either kind.
struct VolumeClone: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clone",
        abstract: "Clone a volume, or a past version of it, without copying data.")
    @Argument(help: Volume.versionedHelp, transform: Volume.versioned) var source: FilesystemName
    @Argument(help: "The clone, as NAME or KIND/NAME.", transform: FilesystemName.unversioned) var name: FilesystemName
    @Option(name: .customLong("at"), help: "Version to clone, such as 3, v3 or a tag.") var version: String?
    @OptionGroup var clone: CloneArguments
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = target.subcommand(.volume, "clone")
        let version = try source.reference(or: version, verb.operation)
        try await clone.run(verb, source.name, name, version: version, json: output.json)
    }
}

struct NFSClone: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clone", abstract: "Clone a network file system, or a snapshot of it, without copying data.")
    @Argument(help: NFS.versionedHelp, transform: NFS.versioned) var source: FilesystemName
    @Argument(help: "The clone, as NAME or KIND/NAME.", transform: FilesystemName.unversioned) var name: FilesystemName
    @OptionGroup var clone: CloneArguments
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let version = try source.reference(or: nil, "nfs clone")
        try await clone.run(target.subcommand(.nfs, "clone"), source.name, name, version: version, json: output.json)
    }
}

/// What a clone shall be.
struct CloneArguments: ParsableArguments {
    @Option(name: .customLong("to"), help: "Kind of the clone: nfs or volume (default: same as the source).") var kind: String?
    @Option(help: "Primary or home region of the clone (default: same as the source).") var home: String?
    @Option(help: "For volumes: durability level, one of region, majority (default) or all.") var durability: String?
    @OptionGroup var retention: RetentionOptions

    func run(_ verb: FilesystemVerb, _ source: String, _ new: FilesystemName, version: VersionReference?, json: Bool) async throws {
        guard let to = kind.map({ word in FilesystemKind.allCases.first { $0.word == word } }) ?? new.kind ?? verb.kind else {
            throw CommandFailure.usage(verb.operation, "--to \(kind ?? "")", "expected nfs or volume")
        }
        let name = new.name
        guard new.kind ?? to == to else {
            throw CommandFailure.usage(verb.operation, "--to \(to.word)", "the clone's name has another kind")
        }
        let change = try retention.change(verb.operation)
        guard to == .volume || change.isEmpty else {
            throw CommandFailure.usage(
                verb.operation, name, "a network file system has no versions",
                hint: "add --to volume, or omit --keep-versions and --keep-for")
        }
        try await verb.clone(source, at: version, as: name, kind: to, home: home, durability: durability, retention: change, json: json)
    }
}
