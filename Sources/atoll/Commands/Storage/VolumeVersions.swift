import APIClient
import APISchema
import ArgumentParser
import FileAPI
import FileService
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
    @Argument(help: "Volume name, or a volume's mount point (must contain a /).") var name: String
    @OptionGroup var commit: CommitArguments
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var failures: FailureOptions
    func run() async throws { try await failures.reportingFailure(publish) }

    private func publish() async throws {
        let mount = try MountedVolume(name, "volume commit")?.settled("volume commit")
        let verb = FilesystemVerb(kind: .volume, verb: "commit", target: mount?.target(target) ?? target)
        try await verb.run { connection in
            let options = try commit.options(verb.operation)
            let volume = try await verb.find(mount?.record.filesystem ?? name, connection)
            let sessions = StagedSessions(connection, verb.operation)
            let clock = ContinuousClock.now
            let value: FileValue
            if let session = try mount?.session(connection, verb.operation) ?? sessions.findOrTellLost(volume) {
                mount?.borrow()
                defer { mount?.giveBack() }
                value = try await sessions.perform(.commit(options), session, volume, within: .seconds(120))
            } else {
                // Nothing is staged: the receipt of a session in which nothing was done says the same as that of one
                // whose changes are committed already.
                value = try await verb.session(volume, connection, readOnly: false) { files in
                    try await files.within(.seconds(120)).perform(.commit(options)).value
                }
            }
            guard case .receipt(let receipt) = value else { return }
            if output.json { return Receipts.json(receipt, milliseconds: (ContinuousClock.now - clock).inMilliseconds) }
            Receipts.show(receipt)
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
    @Argument(help: "Volume name, or a volume's mount point (must contain a /).") var name: String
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

    func run() async throws { try await failures.reportingFailure(reload) }

    private func reload() async throws {
        let mode = try reloadMode()
        let mount = try MountedVolume(name, "volume reload")?.settled("volume reload")
        let verb = FilesystemVerb(kind: .volume, verb: "reload", target: mount?.target(target) ?? target)
        try await verb.run { connection in
            let volume = try await verb.find(mount?.record.filesystem ?? name, connection)
            let sessions = StagedSessions(connection, verb.operation)
            let own = try mount?.session(connection, verb.operation)
            let session = if let own { own } else { try await sessions.open(volume) }
            do {
                mount?.borrow()
                defer { mount?.giveBack() }
                _ = try await sessions.perform(.reload(mode, discard: discard), session, volume)
            }
            try await VolumeStatus.show(sessions, session, volume, output.json)
        }
    }
}

struct VolumeStatus: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show a volume's versions, staged changes, space usage and replication lag.")
    @Argument(help: "Volume name, or a volume's mount point (must contain a /).") var name: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let mount = try MountedVolume(name, "volume status")
        let verb = FilesystemVerb(kind: .volume, verb: "status", target: mount?.target(target) ?? target)
        try await verb.run { connection in
            let volume = try await verb.find(mount?.record.filesystem ?? name, connection)
            let sessions = StagedSessions(connection, verb.operation)
            if let session = try mount?.session(connection, verb.operation) ?? sessions.find(volume) {
                guard case .session(let status) = try await sessions.perform(.sessionStatus, session, volume) else { return }
                Self.show(status, volume, usage: await Self.measure(volume, connection), output.json)
            } else {
                // Nothing is staged: a session for the moment tells the versions.
                try await verb.session(volume, connection, readOnly: true) { files in
                    guard case .session(let status) = try await files.perform(.sessionStatus).value else { return }
                    Self.show(status, volume, usage: await Self.measure(volume, connection), output.json)
                }
            }
        }
    }

    static func show(_ sessions: StagedSessions, _ session: SessionID, _ volume: FilesystemReport, _ json: Bool) async throws {
        guard case .session(let status) = try await sessions.perform(.sessionStatus, session, volume) else { return }
        show(status, volume, usage: nil, json)
    }

    /// Nil, with a warning, if the node runs an older version or takes too long: the rest of the status is still shown.
    private static func measure(_ volume: FilesystemReport, _ connection: Connection) async -> VolumeUsage? {
        do {
            return try await connection.client.usage(of: volume.id, within: .seconds(10))
        } catch {
            Terminal.error("warning: cannot measure live and history bytes: \(Terminal.escaped(error.cause))")
            return nil
        }
    }

    private static func show(_ status: SessionStatus, _ volume: FilesystemReport, usage: VolumeUsage?, _ json: Bool) {
        guard !json else {
            return Show.json { writer in
                writer.object {
                    $0.field("volume", volume)
                    $0.field("session", status)
                    if let usage { $0.field("usage", usage) }
                }
            }
        }
        Terminal.line("Volume '\(volume.label)' (\(volume.id)) in \(volume.location); \(volume.durability).")
        var reads = "\(status.version)"
        if let origin = status.origin, !origin.ownVersions.isEmpty {
            reads = "\(origin.version) and its own commits up to \(status.version)"
        }
        Terminal.line("This session reads \(reads); the newest known here is \(status.latest).")
        Terminal.line(
            status.staged == 0 ? "Nothing is staged." : "\(status.staged) \(status.staged == 1 ? "change is" : "changes are") staged.")
        if let usage {
            let history = "\(Show.bytes(usage.historyBytes)) in \(RetentionText.versions(usage.versions))"
            Terminal.line("Live data: \(Show.bytes(usage.liveBytes)). History: \(history).")
            Terminal.line("It keeps \(usage.retention.summary).")
        }
        var table = Table("Region", ">Has", ">Lag s", ">Commits", ">Bytes", "Reachable")
        for region in status.lag {
            let tenths = region.time.inNanoseconds / 100_000_000
            table.add(
                region.region.name, "\(region.version)", "\(tenths / 10).\(tenths % 10)", "\(region.commits)", "\(region.bytes)",
                region.isInTouch ? "yes" : "no: last known state")
        }
        Terminal.line("")
        table.show()
    }
}

struct VolumeHistory: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "history", abstract: "List the versions of a volume, newest first.",
        discussion: """
            Example:
              atoll volume history models --limit 10
            """)
    @Argument(help: "Volume name.") var name: String
    @Option(help: "Maximum number of versions to list, 1 to 10,000.") var limit: UInt32 = 50
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = FilesystemVerb(kind: .volume, verb: "history", target: target)
        try await verb.run { connection in
            try await verb.session(try await verb.find(name, connection), connection, readOnly: true) { files in
                guard case .history(let versions) = try await files.perform(.history(limit: limit)).value else { return }
                guard !output.json else { return Show.json("versions", versions) }
                var table = Table(">Version", "Time", "Region", ">Changes", "Message")
                for version in versions {
                    table.add("\(version.version)", version.time.tableText, version.region, "\(version.changes)", version.message)
                }
                table.show()
            }
        }
    }
}

struct VolumeDiff: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "diff", abstract: "List the changes between two versions.")
    @Argument(help: "Volume name.") var name: String
    @Argument(help: "Version to compare from, such as 3 or v3.") var from: String
    @Argument(help: "Version to compare to, such as 3 or v3.") var to: String
    @Option(help: "Maximum number of changes to list, 1 to 100,000.") var limit: UInt32 = 10_000
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = FilesystemVerb(kind: .volume, verb: "diff", target: target)
        let (first, last) = (try VersionText.read(from, verb.operation), try VersionText.read(to, verb.operation))
        try await verb.run { connection in
            try await verb.session(try await verb.find(name, connection), connection, readOnly: true) { files in
                guard case .changes(let changes, let truncated) = try await files.perform(.diff(from: first, to: last, limit: limit)).value
                else {
                    return
                }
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
}

struct VolumeRollback: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollback", abstract: "Commit the content of a past version as a new version.")
    @Argument(help: "Volume name.") var name: String
    @Argument(help: "Version to restore, such as 3 or v3.") var version: String
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = FilesystemVerb(kind: .volume, verb: "rollback", target: target)
        let version = try VersionText.read(version, verb.operation)
        try await verb.run { connection in
            let volume = try await verb.find(name, connection)
            try Terminal.confirm(
                "Publish version \(version) of '\(name)' as the newest?", yes: confirm.yes, operation: verb.operation, object: name)
            try await verb.session(volume, connection, readOnly: false) { files in
                let clock = ContinuousClock.now
                switch try await files.within(.seconds(120)).perform(.rollback(to: version)).value {
                case .receipt(let receipt) where output.json:
                    Receipts.json(receipt, milliseconds: (ContinuousClock.now - clock).inMilliseconds)
                case .receipt(let receipt): Receipts.show(receipt)
                default: Terminal.line("Version \(version) is the newest again.")
                }
            }
        }
    }
}

struct VolumeConflicts: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "conflicts", abstract: "List file versions that lost a write conflict; --resolve N discards one.")
    @Argument(help: "Volume name.") var name: String
    @Option(help: "Discard the conflict with this number.") var resolve: UInt64?
    @Option(help: "Maximum number of conflicts to list, 1 to 10,000.") var limit: UInt32 = 1_000
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = FilesystemVerb(kind: .volume, verb: "conflicts", target: target)
        try await verb.run { connection in
            try await verb.session(try await verb.find(name, connection), connection, readOnly: resolve == nil) { files in
                if let resolve {
                    try await files.perform(.resolveConflict(index: resolve))
                    return Terminal.line("Conflict \(resolve) is resolved.")
                }
                guard case .conflicts(let conflicts) = try await files.perform(.conflicts(limit: limit)).value else { return }
                guard !output.json else { return Show.json("conflicts", conflicts) }
                var table = Table(">Number", "Path", "Reason", ">Losing version", ">Size")
                for conflict in conflicts {
                    table.add(
                        "\(conflict.index)", conflict.path.description, conflict.reason, "\(conflict.losingVersion)",
                        Show.bytes(conflict.size))
                }
                table.show()
            }
        }
    }
}
