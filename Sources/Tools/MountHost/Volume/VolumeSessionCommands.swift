import APIClient
package import APISchema
import Console
import FUSEMount
package import FileAPI
import FileCommands
import FileService
package import LocalCluster
import Primitives

/// `volume commit`, `reload` and `status`. `name` is a mount point, which selects the mount's session, or the name of a volume, which
/// selects the staged session of this region.
package enum VolumeSessionCommands {
    /// `options` is called with the command's name.
    package static func commit(_ name: String, _ target: ClientTarget, options: (String) throws -> CommitOptions, json: Bool) async throws {
        if name.contains("/") {
            let clock = ContinuousClock.now
            let reply = try MountPoint(name).request(.commit(try options("volume commit")), for: "volume commit", within: target.limit)
            guard case .receipt(let receipt) = try await reply.value("volume commit") else { return }
            return Receipts.show(receipt, since: clock, json: json)
        }
        warnOfMount(called: name)
        let verb = FilesystemVerb(kind: .volume, verb: "commit", target: target)
        try await verb.run { connection in
            let options = try options(verb.operation)
            let volume = try await verb.find(name, connection)
            let sessions = StagedSessions(connection, verb.operation)
            let clock = ContinuousClock.now
            let value: FileValue
            if let session = try sessions.findOrTellLost(volume) {
                value = try await sessions.perform(.commit(options), session, volume, within: .seconds(120))
            } else {
                // Nothing is staged: the receipt of a session in which nothing was done says the same as that of one
                // whose changes are committed already.
                value = try await verb.session(volume, connection, readOnly: false) { files in
                    try await files.within(.seconds(120)).perform(.commit(options)).value
                }
            }
            guard case .receipt(let receipt) = value else { return }
            Receipts.show(receipt, since: clock, json: json)
        }
    }

    /// Commits the mount at `path`, and tags the result.
    package static func tag(mountAt path: String, _ tag: String, ifUnchanged: Bool, within limit: Duration?) async throws -> TagPosition {
        let reply = try MountPoint(path).request(for: "volume tag", flushes: true) { writer in
            writer.object {
                $0.field("op", ifUnchanged ? "tag_if_unchanged" : "tag")
                $0.field("name", tag)
                $0.field("timeout_ms", limit.map { $0.inNanoseconds / 1_000_000 })
            }
        }
        guard case .receipt(let receipt) = try await reply.value("volume tag") else { throw JSON.invalid("outcome", "is not a receipt") }
        if let warning = reply.warning { Terminal.error("warning: \(Terminal.escaped(warning)); --if-unchanged refuses this") }
        return TagPosition(name: tag, version: receipt.version, previous: reply.previousVersion)
    }

    /// Has the mount at `path` wait for the followers of a tag, for at most `wait`.
    package static func followers(mountAt path: String, of position: TagPosition, wait: Duration) async throws -> FollowerList {
        let reply = try MountPoint(path).request(for: "volume tag", flushes: false) { writer in
            writer.object {
                $0.field("op", "followers")
                $0.field("tag", position.name)
                $0.field("version", position.version.rawValue)
                $0.field("wait_ms", wait.inNanoseconds / 1_000_000)
            }
        }
        _ = try await reply.value("volume tag")
        guard let list = reply.followers else { throw JSON.invalid("followers", "is missing") }
        return list
    }

    package static func reload(_ name: String, _ target: ClientTarget, mode: ReloadMode, discard: Bool, json: Bool) async throws {
        do { try await performReload(name, target, mode: mode, discard: discard, json: json) } catch var failure as CommandFailure {
            failure.hint = failure.hint.replacing("reload with discard", with: "reload with --discard")
            throw failure
        }
    }

    private static func performReload(_ name: String, _ target: ClientTarget, mode: ReloadMode, discard: Bool, json: Bool) async throws {
        if name.contains("/") { return try await showFromMount(name, .reload(mode, discard: discard), "volume reload", target, json) }
        warnOfMount(called: name)
        let verb = FilesystemVerb(kind: .volume, verb: "reload", target: target)
        try await verb.run { connection in
            let volume = try await verb.find(name, connection)
            let sessions = StagedSessions(connection, verb.operation)
            let session = try await sessions.open(volume, to: discard ? .discard : .reload)
            _ = try await sessions.perform(.reload(mode, discard: discard), session, volume)
            guard case .session(let status) = try await sessions.perform(.sessionStatus, session, volume) else { return }
            show(status, volume, usage: nil, json)
        }
    }

    package static func status(_ name: String, _ target: ClientTarget, json: Bool) async throws {
        if name.contains("/") { return try await showFromMount(name, .sessionStatus, "volume status", target, json) }
        warnOfMount(called: name)
        let verb = FilesystemVerb(kind: .volume, verb: "status", target: target)
        try await verb.run { connection in
            let volume = try await verb.find(name, connection)
            let sessions = StagedSessions(connection, verb.operation)
            if let session = try sessions.find(volume) {
                guard case .session(let status) = try await sessions.perform(.sessionStatus, session, volume) else { return }
                await showInFull(status, volume, connection, json)
            } else {
                try sessions.warnOfMissingChanges(to: volume)
                // Nothing is staged: a session for the moment tells the versions.
                try await verb.session(volume, connection, readOnly: true) { files in
                    guard case .session(let status) = try await files.perform(.sessionStatus).value else { return }
                    await showInFull(status, volume, connection, json)
                }
            }
        }
    }

    /// A volume's name may also be that of a mount point in the working directory.
    private static func warnOfMount(called name: String) {
        guard let mounted = MountPoint(canonical: LocalFiles.absolute(name)).mounted, mounted.isOurs, mounted.source.hasPrefix("volume/")
        else { return }
        Terminal.error(Terminal.escaped("warning: '\(name)' names the volume; for the mount in this directory, use ./\(name)"))
    }

    private static func showFromMount(_ path: String, _ operation: FileOperation, _ command: String, _ target: ClientTarget, _ json: Bool)
        async throws
    {
        let reply = try MountPoint(path).request(operation, for: command, within: target.limit)
        guard case .session(let status) = try await reply.value(command) else { return }
        if case .failure(let failure)? = reply.usage { warnUnmeasured(failure) }
        show(
            status, reply.volume, usage: try? reply.usage?.get(), followers: reply.followers, commitError: reply.commitError,
            outdated: reply.outdated, json)
    }

    private static func showInFull(_ status: SessionStatus, _ volume: FilesystemReport, _ connection: Connection, _ json: Bool) async {
        async let followers = try? connection.client.followers(of: volume.id)
        let status = await addingGaps(to: status, volume, connection)
        show(status, volume, usage: await measure(volume, connection), followers: await followers, json)
    }

    /// Replicas report the chunks of new commits only. A region may also lack older ones, after a move or a loss.
    private static func addingGaps(to status: SessionStatus, _ volume: FilesystemReport, _ connection: Connection) async -> SessionStatus {
        let health: ContentHealth
        do throws(FileFailure) { health = try await connection.client.content(of: volume.id, since: .now, until: .now + .seconds(2)) } catch
        {
            Terminal.error("warning: its content was not checked (\(Terminal.escaped(error.cause))); run `atoll check content`")
            return status
        }
        if health.unreachableChunks > 0 { Terminal.error(Terminal.escaped("warning: it has \(health.condition); \(health.advice)")) }
        var status = status
        for (index, lag) in status.lag.enumerated() where lag.isInTouch {
            status.lag[index].bytes = max(lag.bytes, health.gaps.first { $0.region == lag.region }?.bytes ?? 0)
        }
        return status
    }

    private static func warnUnmeasured(_ failure: FileFailure) {
        Terminal.error("warning: cannot measure live and history bytes: \(Terminal.escaped(failure.cause))")
    }

    /// Nil, with a warning, if the node takes too long: the rest of the status is still shown.
    private static func measure(_ volume: FilesystemReport, _ connection: Connection) async -> VolumeUsage? {
        do {
            return try await connection.client.usage(of: volume.id, within: .seconds(10))
        } catch {
            warnUnmeasured(error)
            return nil
        }
    }

    private static func show(
        _ status: SessionStatus, _ volume: FilesystemReport, usage: VolumeUsage?, followers: FollowerList? = nil,
        commitError: String? = nil, outdated: OutdatedFiles? = nil, _ json: Bool
    ) {
        guard !json else {
            return Show.json { writer in
                writer.object {
                    $0.field("volume", volume)
                    $0.field("session", status)
                    if let usage { $0.field("usage", usage) }
                    if let commitError { $0.field("commit_error", commitError) }
                    outdated?.writeFields(to: &$0)
                    followers?.writeFields(to: &$0)
                }
            }
        }
        Terminal.line("Volume '\(volume.label)' (\(volume.id)) in \(volume.location); \(volume.durability).")
        var reads = "\(status.version)"
        if let origin = status.origin, !origin.ownVersions.isEmpty {
            reads = "\(origin.version) and its own commits up to \(status.version)"
        }
        Terminal.line("This session reads \(reads); the newest known here is \(status.latest).")
        if status.mayBeStale { Terminal.line("It may be out of date: the volume's leader is or was unreachable. See `atoll status`.") }
        Terminal.line(
            status.staged == 0 ? "Nothing is staged." : "\(status.staged) \(status.staged == 1 ? "change is" : "changes are") staged.")
        if let commitError { Terminal.line("Commits fail: \(Terminal.escaped(commitError)). So does fsync, until one succeeds.") }
        outdated?.show()
        if let writer = status.writer { Terminal.line("Its exclusive writer is \(Terminal.escaped(writer.name)).") }
        if let takeover = status.writer?.takeover, let gap = takeover.gap {
            Terminal.line(Terminal.escaped("What \(takeover.former) synced after \(takeover.version) may be missing: \(gap)."))
        }
        if let usage {
            for line in usage.statusLines { Terminal.line(line) }
            if usage.setAside > 0 { Terminal.line("Some changes are set aside; see `atoll volume conflicts`.") }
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
        if let followers { FollowerWait.show(followers) }
    }
}
