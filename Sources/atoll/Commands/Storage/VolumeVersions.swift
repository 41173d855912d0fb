import APIClient
import APISchema
import ArgumentParser
import Console
import FileAPI
import FileCommands
import FileService
import MountHost
import Primitives

/// Verbs on a volume's session of this region and on its versions.
struct VolumeCommit: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "commit", abstract: "Commit the changes staged by a mount, or by `volume put --stage` in this region.",
        discussion: """
            Examples:
              atoll volume commit models -m "Add notes"
              atoll volume commit ./mnt --wait all
            """)
    @Argument(help: Volume.mountHelp, transform: Volume.nameOrMount) var name: String
    @OptionGroup var commit: CommitArguments
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var failures: FailureOptions
    func run() async throws {
        try await failures.reportingFailure {
            try await VolumeSessionCommands.commit(name, target.resolved, options: commit.options, json: output.json)
        }
    }
}

struct VolumeReload: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "reload", abstract: "Update a mount or this region's session to a newer version.",
        discussion: """
            Examples:
              atoll volume reload ./mnt
              atoll volume reload models --region eu-west-1 --local
            """)
    @Argument(help: Volume.mountHelp, transform: Volume.nameOrMount) var name: String
    @Flag(help: "Load the latest version (default). Takes one round trip to the leader.") var latest = false
    @Flag(help: "Load the newest version in this region, without a round trip.") var local = false
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp("Load a version that was the latest at most this many seconds ago.", valueName: "seconds"))
    var maxStaleness: Double?
    @Option(help: ArgumentHelp("Load at least this version: a number such as 3 or v3, or a commit receipt in JSON.", valueName: "receipt"))
    var minCommit: String?
    @Flag(help: "Like --latest, but fail if the session has open files.") var strict = false
    @Flag(help: "Discard staged changes.") var discard = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var failures: FailureOptions

    private func reloadMode() throws -> ReloadMode {
        let said = [latest, local, maxStaleness != nil, minCommit != nil, strict].count { $0 }
        guard said <= 1 else {
            throw CommandFailure.usage(
                "volume reload", name, "--latest, --local, --max-staleness, --min-commit and --strict are mutually exclusive")
        }
        if let seconds = maxStaleness {
            guard (0...86_400).contains(seconds) else {
                throw CommandFailure.usage("volume reload", "--max-staleness \(seconds)", "must be 0 to 86400 seconds")
            }
            return .maxStaleness(.milliseconds(Int64(seconds * 1_000)))
        }
        if let minCommit { return .minimum(try VersionText.receipt(minCommit, "volume reload")) }
        if strict { return .strict }
        return local ? .local : .latest
    }

    func run() async throws {
        try await failures.reportingFailure {
            try await VolumeSessionCommands.reload(name, target.resolved, mode: try reloadMode(), discard: discard, json: output.json)
        }
    }
}

struct VolumeStatus: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show a volume's versions, staged changes, space usage and replication lag.")
    @Argument(help: Volume.mountHelp, transform: Volume.nameOrMount) var name: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws { try await VolumeSessionCommands.status(name, target.resolved, json: output.json) }
}

struct VolumeHistory: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "history", abstract: "List the versions of a volume, newest first.",
        discussion: """
            Example:
              atoll volume history models --limit 10
            """)
    @Argument(help: Volume.nameHelp, transform: Volume.name) var name: String
    @Option(help: "Maximum number of versions to list, 1 to 10,000.") var limit: UInt32 = 50
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = target.subcommand(.volume, "history")
        try await verb.session(on: name, readOnly: true) { files in
            guard case .history(let versions) = try await files.perform(.history(limit: limit)).value else { return }
            guard !output.json else { return Show.json("versions", versions) }
            var table = Table(">Version", "Time", "Region", ">Changes", "Message", "Tags")
            for version in versions {
                table.add(
                    "\(version.version)", version.time.tableText, version.region, "\(version.changes)", version.message,
                    version.tags.joined(separator: ","))
            }
            table.show()
        }
    }
}

struct VolumeDiff: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "diff", abstract: "List the changes between two versions.")
    @Argument(help: Volume.nameHelp, transform: Volume.name) var name: String
    @Argument(help: "Version to compare from, such as 3, v3 or a tag.") var from: String
    @Argument(help: "Version to compare to, such as 3, v3 or a tag.") var to: String
    @Option(help: "Maximum number of changes to list, 1 to 100,000.") var limit: UInt32 = 10_000
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = target.subcommand(.volume, "diff")
        let (first, last) = (try VersionText.reference(from, verb.operation), try VersionText.reference(to, verb.operation))
        try await verb.run { connection in
            let (volume, client) = (try await verb.find(name, connection), connection.client)
            let (first, last) = (try await client.resolve(first, in: volume.id), try await client.resolve(last, in: volume.id))
            let value = try await verb.session(volume, connection, readOnly: true) {
                try await $0.perform(.diff(from: first, to: last, limit: limit)).value
            }
            guard case .changes(let changes, let truncated) = value else { return }
            guard !output.json else {
                return Show.json { writer in
                    writer.object {
                        $0.field("changes", changes)
                        $0.field("truncated", truncated)
                    }
                }
            }
            for change in changes {
                let from = change.from.map { "\(Terminal.escaped($0.description)) → " } ?? ""
                Terminal.line("\(change.kind.rawValue)\t\(from)\(Terminal.escaped(change.path.description))")
            }
            if truncated { Terminal.error("the list of changes is truncated; raise --limit") }
        }
    }
}

struct VolumeRollback: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollback", abstract: "Commit the content of a past version as a new version.")
    @Argument(help: Volume.versionedHelp, transform: Volume.versioned) var name: FilesystemName
    @Argument(help: "Version to restore, such as 3, v3 or a tag, unless the name gives it.") var version: String?
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = target.subcommand(.volume, "rollback")
        guard let version = try name.reference(or: version, verb.operation) else {
            throw ValidationError("Missing expected argument '<version>'")
        }
        let name = name.name
        try await verb.run { connection in
            let volume = try await verb.find(name, connection)
            let version = try await connection.client.resolve(version, in: volume.id)
            try Terminal.confirm(
                "Publish version \(version) of '\(name)' as the newest?", yes: confirm.yes, operation: verb.operation, object: name)
            try await verb.session(volume, connection, readOnly: false) { files in
                let clock = ContinuousClock.now
                switch try await files.within(.seconds(120)).perform(.rollback(to: version)).value {
                case .receipt(let receipt): Receipts.show(receipt, since: clock, json: output.json)
                default: Terminal.line("Version \(version) is the newest again.")
                }
            }
            if let tags = try? await connection.client.tags(of: volume.id), tags.contains(where: { $0.version > version }) {
                Terminal.error("note: tags and their followers have not moved; see `atoll volume tag --rollback`")
            }
        }
    }
}

struct VolumeConflicts: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "conflicts", abstract: "List conflicts between commits, and changes that were set aside.")
    @Argument(help: Volume.nameHelp, transform: Volume.name) var name: String
    @Option(help: "Discard the conflict with this number.") var resolve: UInt64?
    @Option(help: "Commit the changes that were set aside under this number. They overwrite newer files.") var apply: UInt64?
    @Option(help: "Maximum number of conflicts to list, 1 to 10,000.") var limit: UInt32 = 2_000
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func validate() throws {
        guard resolve == nil || apply == nil else { throw ValidationError("--resolve and --apply exclude each other") }
    }
    func run() async throws {
        let verb = target.subcommand(.volume, "conflicts")
        guard let index = resolve ?? apply else { return try await verb.listConflicts(name, limit: limit, json: output.json) }
        try await verb.resolveConflict(name, index, applying: apply != nil, json: output.json)
    }
}
