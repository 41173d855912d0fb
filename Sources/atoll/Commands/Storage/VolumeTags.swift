import APIClient
import APISchema
import ArgumentParser
import Console
import FileAPI
import FileCommands
import MountHost
import Primitives

struct VolumeTag: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tag", abstract: "Name a version, or move or delete a tag. Retention never drops a tagged version.",
        discussion: """
            Given a mount point, it commits the mount and tags the result.

            Examples:
              atoll volume tag models production --at 12
              atoll volume tag ./mnt candidate
              atoll volume tag models candidate --delete
            """)
    @Argument(help: "Volume name, or a volume's mount point (must contain a /).") var name: String
    @Argument(help: "Name of the tag.") var tag: String
    @Option(help: ArgumentHelp("Version to tag, such as 3, v3 or another tag (default: the newest).", valueName: "version")) var at: String?
    @Option(help: ArgumentHelp("Fail unless the tag is on this version now.", valueName: "version")) var ifAt: String?
    @Flag(help: "Delete the tag.") var delete = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard VersionTag.isValid(name: tag) else { throw ValidationError("invalid tag name: \(VersionTag.nameRule)") }
        guard !delete || at == nil && ifAt == nil else { throw ValidationError("--delete cannot be combined with --at or --if-at") }
        guard !name.contains("/") || !delete && at == nil && ifAt == nil else {
            throw ValidationError("--at, --if-at and --delete need a volume's name, not a mount point")
        }
    }

    func run() async throws {
        let version = name.contains("/") ? try await VolumeSessionCommands.tag(mountAt: name, tag) : try await change()
        guard output.json else { return Terminal.line(version.map { "Tagged \($0) as '\(tag)'." } ?? "Deleted tag '\(tag)'.") }
        Show.json { writer in
            writer.object {
                $0.field("name", tag)
                $0.field("version", version?.rawValue)
            }
        }
    }

    /// Returns the tag's new version.
    private func change() async throws -> VersionID? {
        let verb = target.subcommand(.volume, "tag")
        let wanted = try at.map { try VersionText.reference($0, verb.operation) }
        let expected = try ifAt.map { try VersionText.reference($0, verb.operation) }
        return try await verb.run { connection in
            let (volume, client) = (try await verb.find(name, connection).id, connection.client)
            guard !delete else {
                try await client.deleteTag(tag, of: volume)
                return nil
            }
            return try await client.setTag(
                tag, of: volume, to: client.resolve(optional: wanted, in: volume), expected: client.resolve(optional: expected, in: volume))
        }
    }
}

struct VolumeTags: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "tags", abstract: "List the tags of a volume.")
    @Argument(help: "Volume name.") var name: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let verb = target.subcommand(.volume, "tags")
        let tags = try await verb.run { try await $0.client.tags(of: verb.find(name, $0).id) }
        guard !output.json else { return Show.json("tags", tags) }
        var table = Table("Tag", ">Version")
        for tag in tags { table.add(tag.name, "\(tag.version)") }
        table.show()
    }
}

struct VolumeWatch: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "watch", abstract: "Print the current version, and each new one once it is complete in this region.",
        discussion: """
            With --json, each line has a cursor. Without --tag, the cursor is the version's number.

            Examples:
              atoll volume watch models --tag production
              atoll volume watch models --after 12 --count 1 --json
            """)
    @Argument(help: "Volume name.") var name: String
    @Option(help: "Print the versions that this tag moves to.") var tag: String?
    @Option(help: ArgumentHelp("Resume after this cursor.", valueName: "cursor")) var after: UInt64?
    @Option(help: "Exit after this many versions.") var count: Int?
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func validate() throws { if let count, count < 1 { throw ValidationError("--count must be at least 1") } }

    func run() async throws {
        try await VersionWatch(tag: tag, json: output.json).run(target.subcommand(.volume, "watch"), on: name, after: after, count: count)
    }
}
