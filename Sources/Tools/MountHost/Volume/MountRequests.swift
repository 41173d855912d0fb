import APIClient
import APISchema
import AtollClient
import CLinux
import Console
import FUSEMount
package import FileAPI
import FileCommands
import Glibc
import LocalCluster
import Primitives

/// The reply of a volume's mount to a commit, a reload or a status request. Requests are operations in the JSON of the API.
struct MountReply {
    let volume: FilesystemReport
    let result: Result<FileValue, FileFailure>
    /// With a status: the volume's usage, or why it could not be measured.
    var usage: Result<VolumeUsage, FileFailure>?
    /// The size of the mount's disk cache, if it has one.
    var cacheBytes: UInt64?
    /// With a status: how many chunks that cache could not keep since the mount began.
    var uncachedChunks: UInt64 = 0
    /// With a tag: the version that it had before, and the commits of others that the mount does not show.
    var previousVersion: VersionID?
    var warning: String?
    /// With a status: why background commits are refused.
    var commitError: String?
    /// With a reload or a status.
    var outdated: OutdatedFiles?
    /// With a status, and when they were requested.
    var followers: FollowerList?
    /// If the request has `take_conflicts`, and succeeds: see `ConflictNotices.take`.
    var conflictNotices: (lines: [String], dropped: Int)?

    var bytes: [UInt8] {
        var writer = JSONWriter()
        writer.object { writer in
            writer.field("volume", volume)
            if let cacheBytes { writer.field("cache_bytes", cacheBytes) }
            writer.field("uncached_chunks", uncachedChunks)
            if let previousVersion { writer.field("previous_version", previousVersion.rawValue) }
            if let warning { writer.field("warning", warning) }
            if let commitError { writer.field("commit_error", commitError) }
            outdated?.writeFields(to: &writer)
            followers?.writeFields(to: &writer)
            if let conflictNotices {
                writer.field("conflict_notices", strings: conflictNotices.lines)
                writer.field("dropped_conflict_notices", conflictNotices.dropped)
            }
            switch result {
            case .success(let value): writer.field("outcome", FileOutcome(value: value, cost: OperationCost()))
            case .failure(let failure):
                writer.field("failure", bytes: failure.xdrBytes)
                writer.key("error")
                writer.object {
                    $0.field("code", failure.code.word)
                    $0.field("cause", failure.cause)
                    $0.field("hint", failure.hint)
                }
            }
            switch usage {
            case .success(let usage)?: writer.field("usage", usage)
            case .failure(let failure)?: writer.field("usage_failure", bytes: failure.xdrBytes)
            case nil: break
            }
        }
        return writer.bytes
    }
}

extension MountReply {
    init(_ bytes: [UInt8]) throws {
        let json = try JSON.document(bytes, of: "reply", values: 2_000_000)
        guard let report = json["volume"] else { throw JSON.invalid("volume", "is missing") }
        volume = try FilesystemReport(json: report)
        (cacheBytes, uncachedChunks) = (json["cache_bytes"]?.uint64, json["uncached_chunks"]?.uint64 ?? 0)
        (previousVersion, warning) = (json["previous_version"]?.uint64.map(VersionID.init), json["warning"]?.text)
        commitError = json["commit_error"]?.text
        outdated = OutdatedFiles(fieldsOf: json)
        if json["followers"] != nil { followers = try FollowerList(json: json) }
        if let outcome = json["outcome"] {
            result = .success(try FileOutcome(json: outcome).value)
        } else {
            result = .failure(try FileFailure(xdr: try json.bytes("failure")))
        }
        if let measured = json["usage"] {
            usage = .success(try VolumeUsage(json: measured))
        } else if let failure = try? FileFailure(xdr: try json.bytes("usage_failure")) {
            usage = .failure(failure)
        }
    }

    /// Throws the mount's failure in the words of the command.
    func value(_ command: String) async throws -> FileValue { try await FailureNames(volume, command).run { try result.get() } }
}

/// Serves those requests in the mount's process, under the mount's token.
struct MountRequestHandler: Sendable {
    let files: MountedFiles
    let endpoint: SessionEndpoint
    let nodes: RegionNodes
    let volume: FilesystemReport
    let settings: MountSettings
    var conflicts: ConflictNotices?

    func reply(to request: [UInt8]) async -> [UInt8] {
        var reply = await execute(request)
        let json = try? JSON.document(request, of: "request", values: 1_000)
        if case .success = reply.result, json?["take_conflicts"]?.flag == true { reply.conflictNotices = conflicts?.take() }
        return reply.bytes
    }

    private func execute(_ request: [UInt8]) async -> MountReply {
        var result: Result<FileValue, FileFailure>
        var usage: Result<VolumeUsage, FileFailure>?
        var current = volume
        do throws(FileFailure) {
            let json = try JSON.document(request, of: "request", values: 1_000)
            let limit = json["timeout_ms"]?.uint64.map { Duration.milliseconds(min($0, 600_000)) }
            switch json["op"]?.text {
            case "tag": return try await tag(try json.string("name"), ifUnchanged: false, within: limit)
            case "tag_if_unchanged": return try await tag(try json.string("name"), ifUnchanged: true, within: limit)
            case "followers": return try await followers(json)
            default: break
            }
            let operation = try FileOperation(json: json)
            result = .success(try await perform(operation, within: limit))
            let node = nodes.node(endpoint.link.node.address)
            // It may have been renamed since it was mounted.
            if case .success(.session) = result { current = (try? await node.probe.filesystem(volume.id)) ?? volume }
            if operation == .sessionStatus {
                do throws(FileFailure) { usage = .success(try await node.client.usage(of: volume.id, within: .seconds(10))) } catch {
                    usage = .failure(error)
                }
            }
        } catch { result = .failure(error) }
        var reply = MountReply(volume: current, result: result, usage: usage, cacheBytes: files.hasDiskCache ? settings.cache.limit : nil)
        if case .success(.session) = result { reply.outdated = files.commits.outdatedFiles }
        if usage != nil {
            reply.commitError = endpoint.commitRefusal?.cause
            reply.uncachedChunks = await files.countUncachedChunks()
            reply.followers = try? await nodes.node(endpoint.link.node.address).probe.followers(of: volume.id)
        }
        return reply
    }

    /// Commits, and tags the last version that this mount has published or loaded.
    private func tag(_ name: String, ifUnchanged: Bool, within limit: Duration?) async throws(FileFailure) -> MountReply {
        guard VersionTag.isValid(name: name) else { throw .invalidTag(name) }
        guard settings.spec.text(.subPath).flatMap({ FilePath($0) })?.isRoot != false else {
            throw FileFailure(
                .permissionDenied, operation: "tag", object: "mount",
                cause: "a tag covers the whole volume, but only a sub-path is mounted",
                hint: "tag the volume by its name")
        }
        guard case .receipt(let receipt) = try await perform(.commit(CommitOptions(message: "tag \(name)")), within: limit) else {
            return MountReply(volume: volume, result: .success(.done))
        }
        let tagging = MountTagging(
            files: files, endpoint: endpoint, client: client, volume: volume.id, clientName: settings.clientName ?? LocalUser.name)
        let outcome = try await tagging.tag(name, after: receipt, ifUnchanged: ifUnchanged)
        var reply = MountReply(volume: volume, result: .success(.receipt(outcome.receipt)))
        (reply.previousVersion, reply.warning) = (outcome.previous, outcome.unseen)
        return reply
    }

    /// Lets a pod without a token wait for a release.
    private func followers(_ request: JSON) async throws(FileFailure) -> MountReply {
        let awaiting = (VersionID(try request.unsigned("version")), Duration.milliseconds(min(try request.unsigned("wait_ms"), 20_000)))
        var reply = MountReply(volume: volume, result: .success(.done))
        reply.followers = try await client.followers(of: volume.id, tag: try request.string("tag"), awaiting: awaiting)
        return reply
    }

    private var client: APIClient { nodes.node(endpoint.link.node.address).client }

    private func perform(_ operation: FileOperation, within limit: Duration? = nil) async throws(FileFailure) -> FileValue {
        switch operation {
        case .commit(var options):
            options.leavesOutOpenFiles = false
            guard let receipt = try await files.commits.commit(options, within: limit ?? .seconds(120)) else {
                throw FileFailure(.readOnly, operation: "commit", object: "session", cause: "the mount is read-only")
            }
            return .receipt(receipt)
        case .reload where settings.spec.isOn(.follow):
            throw FileFailure(
                .notPermitted, operation: "reload", object: "mount",
                cause: "it follows \(settings.spec.text(.follow) ?? "new versions") by itself",
                hint: "mount it without \(settings.syntax.name(.follow)) to choose when it moves")
        case .reload(let mode, let discard):
            return .session(try await files.commits.reload(mode, discard: discard, within: limit ?? APILimits.timeout))
        case .sessionStatus: return .session(try await files.commits.sessionStatus(within: limit ?? APILimits.timeout))
        default: throw FileFailure(.notSupported, operation: operation.name, object: "mount", cause: "a mount does not accept this request")
        }
    }
}

extension MountPoint {
    /// Sends a request to the volume that is mounted here.
    func request(_ operation: FileOperation, for command: String, within limit: Duration? = nil) throws -> MountReply {
        try request(for: command, flushes: operation != .sessionStatus) { operation.write(to: &$0, timeout: limit) }
    }

    /// `flushes` first writes dirty mapped pages.
    func request(for command: String, flushes: Bool, _ body: (inout JSONWriter) -> Void) throws -> MountReply {
        // Without /proc only the request can tell.
        if Self.table() != nil {
            guard let mounted, mounted.isOurs else { throw noVolume(command) }
            guard mounted.source.hasPrefix("volume/") else {
                throw CommandFailure(
                    command, path, "it is a network file system: it has no commits or versions, and every change is visible immediately")
            }
        }
        if flushes { MountControl.writeMappedPages(at: path) }
        var writer = JSONWriter()
        body(&writer)
        let id = UInt64.random(in: 0 ... .max)
        if setxattr(path, MountControl.Call.request(id: id, inline: []).name, writer.bytes, writer.bytes.count, 0) != 0 {
            let isRefused = [EROFS, EACCES, EPERM].contains(errno)
            if !isRefused || getxattr(path, MountControl.Call.request(id: id, inline: writer.bytes).name, nil, 0) < 0 {
                if errno == EOPNOTSUPP { throw noVolume(command) }
                guard isRefused, ![ESTALE, ENOTCONN, ECONNABORTED].contains(errno) else { throw unresponsive(command) }
                var failure = CommandFailure(
                    command, path, "permission denied", hint: "run it as a user who may write to this directory, on a writable mount point")
                failure.code = .permissionDenied
                throw failure
            }
        }
        var (reply, page) = ([UInt8](), [UInt8](repeating: 0, count: MountControl.pageBytes))
        while true {
            let count = getxattr(path, MountControl.Call.reply(id: id, page: reply.count / page.count).name, &page, page.count)
            guard count >= 0 else { throw unresponsive(command) }
            reply += page[..<count]
            if count < page.count { return try MountReply(reply) }
        }
    }

    /// Commits or reloads the volume that is mounted here, as the commands do.
    package func perform(_ operation: FileOperation) throws -> FileValue {
        try request(operation, for: operation.name).result.get()
    }

    private func noVolume(_ command: String) -> CommandFailure {
        let isName = FilesystemName(given).kind == .volume
        return CommandFailure(
            command, path, "no volume is mounted there",
            hint: isName
                ? "this path exists; to name the volume instead, use \(given.dropFirst("volume/".count))"
                : "`atoll mount volume/NAME \(path)` mounts one; `findmnt -t fuse.atoll` shows what is mounted")
    }

    /// Explains the `errno` of a request that got no reply.
    func unresponsive(_ command: String) -> CommandFailure {
        if errno == ESTALE {
            return CommandFailure(
                command, path, "the mounted volume or directory no longer exists",
                hint: "if `atoll volume list --deleted` shows the volume, `atoll volume undelete` restores it")
        }
        guard errno == ENOTCONN || errno == ECONNABORTED else {
            return CommandFailure(command, path, "the mount is not responding: \(Self.words)", hint: "try again")
        }
        return CommandFailure(
            command, path, "the mount's process has exited",
            hint: "mount it again to recover its staged changes, or unmount it to commit them")
    }
}
