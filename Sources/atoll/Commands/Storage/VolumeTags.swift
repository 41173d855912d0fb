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
        commandName: "tag", abstract: "Name a version, or move, roll back or delete a tag. Retention never drops a tagged version.",
        discussion: """
            Given a mount point, it commits the mount and tags the result.

            Examples:
              atoll volume tag models production --at 12 --wait followers
              atoll volume tag ./mnt candidate --if-unchanged
              atoll volume tag models production --rollback
              atoll volume tag models candidate --delete
            """)

    enum Wait: String, ExpressibleByArgument, Sendable { case followers }

    @Argument(help: Volume.versionedMountHelp, transform: Volume.versionedOrMount) var name: FilesystemName
    @Argument(help: "Name of the tag.") var tag: String
    @Option(help: ArgumentHelp("Version to tag, such as 3, v3 or another tag (default: the newest).", valueName: "version")) var at: String?
    @Option(help: ArgumentHelp("Fail unless the tag is on this version now.", valueName: "version")) var ifAt: String?
    @Flag(help: "With a mount point: fail unless the version has exactly the content that the mount shows.") var ifUnchanged = false
    @Flag(help: "Return the tag to the version before its last move.") var rollback = false
    @Flag(help: "Delete the tag.") var delete = false
    @Option(help: ArgumentHelp("Return once every follower of the tag has moved; fail after 120 s or --timeout.", valueName: "followers"))
    var wait: Wait?
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    private var isMount: Bool { name.name.contains("/") }

    func validate() throws {
        guard VersionTag.isValid(name: tag) else { throw ValidationError("invalid tag name: \(VersionTag.nameRule)") }
        guard name.version == nil || !(delete || rollback) else { throw ValidationError("--delete and --rollback take no @VERSION") }
        guard !delete || at == nil && ifAt == nil && wait == nil && !rollback else {
            throw ValidationError("--delete cannot be combined with --at, --if-at, --rollback or --wait")
        }
        guard !rollback || at == nil else { throw ValidationError("--rollback cannot be combined with --at") }
        guard !isMount || !delete && !rollback && at == nil && ifAt == nil else {
            throw ValidationError("--at, --if-at, --rollback and --delete need a volume's name, not a mount point")
        }
        guard isMount || !ifUnchanged else { throw ValidationError("--if-unchanged needs a mount point; with a name, use --at") }
    }

    func run() async throws {
        // The last listing needs time of its own.
        let end = ContinuousClock.now + (target.limit.map { $0 - min($0 / 2, .seconds(3)) } ?? FollowerWait.standardLimit)
        if isMount {
            let position = try await VolumeSessionCommands.tag(mountAt: name.name, tag, ifUnchanged: ifUnchanged, within: target.limit)
            return try await finish(position, until: end) {
                try await VolumeSessionCommands.followers(mountAt: name.name, of: position, wait: $0)
            }
        }
        let verb = target.subcommand(.volume, "tag")
        let wanted = try name.reference(or: at, verb.operation)
        let condition = try ifAt.map { try VersionText.reference($0, verb.operation) }
        try await verb.run { connection in
            let (volume, client) = (try await verb.find(name.name, connection).id, connection.client)
            guard !delete else { return try await deleteTag(of: volume, client) }
            let version = try await client.resolve(optional: wanted, in: volume)
            let expected = try await client.resolve(optional: condition, in: volume)
            let position: TagPosition
            if rollback {
                position = try await client.rollBackTag(tag, of: volume, expected: expected, client: LocalUser.name)
            } else {
                position = try await client.setTag(tag, of: volume, to: version, expected: expected, client: LocalUser.name)
            }
            try await finish(position, until: end) { try await client.followers(of: volume, tag: tag, awaiting: (position.version, $0)) }
        }
    }

    private func deleteTag(of volume: FilesystemID, _ client: APIClient) async throws {
        try await client.deleteTag(tag, of: volume, client: LocalUser.name)
        guard output.json else { return Terminal.line("Deleted tag '\(tag)'.") }
        Show.json { writer in
            writer.object {
                $0.field("name", tag)
                $0.field("version", UInt64?.none)
            }
        }
    }

    /// Shows the move, and waits for the followers if that was requested.
    private func finish(_ position: TagPosition, until end: ContinuousClock.Instant, _ ask: (Duration) async throws -> FollowerList)
        async throws
    {
        let previous = position.previous.map { "; its previous version is \($0)" } ?? ""
        if !output.json { Terminal.line("Tagged \(position.version) as '\(tag)'\(previous).") }
        let list = wait == nil ? nil : try await FollowerWait.run(for: position, until: end, ask)
        if output.json {
            Show.json { writer in
                writer.object {
                    position.writeFields(to: &$0)
                    list?.writeFields(to: &$0)
                }
            }
        }
        guard let list else { return }
        try FollowerWait.require(list, at: position)
        let count = list.followers.count
        if !output.json {
            Terminal.line(
                count == 0 ? "It has no followers." : count == 1 ? "Its follower has moved." : "All \(count) followers have moved.")
        }
    }
}

struct VolumeTags: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "tags", abstract: "List the tags of a volume, or their recent moves.")
    @Argument(help: Volume.nameHelp, transform: Volume.name) var name: String
    @Argument(help: "With --history: show only this tag.") var tag: String?
    @Flag(help: "List who moved the tags, newest first.") var history = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func validate() throws { guard history || tag == nil else { throw ValidationError("a tag's name needs --history") } }

    func run() async throws {
        let verb = target.subcommand(.volume, "tags")
        guard !history else { return show(try await verb.run { try await $0.client.tagHistory(of: verb.find(name, $0).id, tag: tag) }) }
        let tags = try await verb.run { try await $0.client.tags(of: verb.find(name, $0).id) }
        guard !output.json else { return Show.json("tags", tags) }
        var table = Table("Tag", ">Version")
        for tag in tags { table.add(tag.name, "\(tag.version)") }
        table.show()
    }

    private func show(_ moves: [TagMove]) {
        guard !output.json else { return Show.json("moves", moves) }
        var table = Table("Time", "Tag", ">From", ">To", "Token", "Client")
        for move in moves {
            table.add(
                move.time.tableText, move.name, move.from?.description ?? "-", move.to?.description ?? "deleted",
                Terminal.escaped(move.author.token), Terminal.escaped(move.author.client))
        }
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
    @Argument(help: Volume.nameHelp, transform: Volume.name) var name: String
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
