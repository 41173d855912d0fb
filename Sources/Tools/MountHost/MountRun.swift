import APIClient
import APISchema
import AtollClient
import Console
import FUSEMount
import FileAPI
import FileCommands
import FileService
import Foundation
import LocalCluster
import Primitives
import Synchronization

/// A mount in this process: from the session to the last commit.
package struct MountRun: Sendable {
    /// How long the commit at the end may take.
    static let lastCommit = Duration.seconds(60)
    /// How long files that are open for writing may delay the end of a detached mount.
    private static let farewell = Duration.seconds(5)

    let settings: MountSettings
    let point: MountPoint
    /// Discards the journal; set once there is one.
    private let discardJournal = Hook<@Sendable () -> Void>()

    package init(_ settings: MountSettings, _ point: MountPoint) {
        self.settings = settings
        self.point = point
    }

    package func run() async throws {
        do { try await serve() } catch var failure as CommandFailure where failure.isTemporary && settings.isFromHelper {
            failure.exitCode = MountHelper.temporaryFailureCode
            throw failure
        }
    }

    private func serve() async throws {
        OpenFileLimit.raise()
        if settings.endWithInput { endWithInput() }
        let files = FilesystemVerb(kind: settings.kind, verb: "mount", target: settings.target, requireLocal: settings.requireLocal)
        try await Connection.run(settings.target.cluster, .region(settings.target.region), "mount") { connection in
            let found = try await files.find(settings.name, connection)
            let served = try await point.claim { try await begin(found, connection, isRun: false) }
            if Terminal.errorIsTerminal { Terminal.error("\(settings.source) is mounted at \(point.path); Ctrl-C unmounts it") }
            try await end(served)
        }
    }

    /// The parent process has exited, and perhaps the cluster too, so staged changes are discarded.
    private func endWithInput() {
        StandardInput.whenEnded { [point, discardJournal] in
            discardJournal.function?()
            if point.mounted?.isOurs ?? false { _ = point.unmount(lazily: true) }
            MountRecord.remove(point)
            Exit.now(1)
        }
    }

    /// Mounts while `body` runs, and then detaches the mount even if files are open.
    func run<Result: Sendable>(while body: () async throws -> Result) async throws -> Result {
        let files = FilesystemVerb(kind: settings.kind, verb: "run", target: settings.target, requireLocal: settings.requireLocal)
        return try await Connection.run(settings.target.cluster, .region(settings.target.region), "run") { connection in
            let served = try await begin(try await files.find(settings.name, connection), connection, isRun: true)
            let result: Swift.Result<Result, any Error>
            do { result = .success(try await body()) } catch { result = .failure(error) }
            // If the program has unmounted it, the guard is on top and must stay.
            if let top = point.mounted, !MountGuard.matches(top) { _ = point.unmount(lazily: true) }
            served.over.leave()
            try await end(served)
            return try result.get()
        }
    }

    /// An active mount.
    private struct Served {
        let attachment: MountAttachment
        let mount: FUSESession
        let recorder: MountRecorder?
        let record: SharedRecord
        let over: MountEnd
        let tasks: [Task<Void, Never>]
        let reporter: FollowerReporter
    }

    private func begin(_ found: FilesystemReport, _ connection: Connection, isRun: Bool) async throws -> Served {
        do { return try await start(found, connection, isRun: isRun) } catch var failure as CommandFailure {
            failure.hint = settings.syntax.translating(failure.hint)
            throw failure
        }
    }

    /// The mount of an `atoll run` has a `MountGuard` under it, and leaves signals to the run.
    private func start(_ found: FilesystemReport, _ connection: Connection, isRun: Bool) async throws -> Served {
        Allocator.configure()
        let delegate = MountSessionDelegate(volume: found.id.description, clientName: settings.clientName)
        let tag = try await followedTag(found, connection)
        let (attachment, inherited) = try await attach(to: found, connection, delegate, startingAt: tag?.version)
        let (endpoint, nodes, version, journal) = (attachment.endpoint, attachment.nodes, attachment.version, attachment.journal)
        discardJournal.set { journal?.remove() }
        var options = FUSEMount.MountOptions(kind: found.id.kind, source: "\(found.id.kind.word)/\(found.label)")
        (options.region, options.home) = (endpoint.nodes.region, found.location)
        options.readOnly = settings.spec.isReadOnly
        options.isPinned = settings.spec.isOn(.at) && found.id.kind == .volume
        options.localLocks = settings.spec.isOn(.localLocks)
        options.refusesLocks = settings.spec.isOn(.refuseLocks)
        (options.follows, options.usesPassthrough) = (settings.spec.isOn(.follow), settings.spec.isOn(.passthrough))
        options.group = settings.spec.number(.group).map { UInt32($0) }
        (options.allowsOthers, options.fuseOptions) = (geteuid() == 0, settings.fuseOptions)
        if let seconds = settings.attributeCache { options.attributeSeconds = seconds }
        options.cachesUntilReload = settings.attributeCache == nil
        if let path = settings.spec.text(.subPath) {
            do { options.root = try await directory(path, endpoint) } catch {
                await attachment.abort()
                throw error
            }
        }
        let session: any MountableSession =
            found.id.kind == .volume ? CachingSession(endpoint, holders: attachment.holders, log: delegate.log) : endpoint
        let files = MountedFiles(endpoint: session, options: options, chunks: settings.cache.open(beside: point))

        let mount: FUSESession
        let recorder: MountRecorder?
        do {
            let accessLog = try settings.accessLog.map { path throws(MountFailure) in try AccessLog(path: LocalFiles.absolute(path)) }
            recorder = try self.recorder(options, of: found)
            mount = FUSESession(files: files, mountPoint: point.path, accessLog: accessLog, recorder: recorder)
        } catch {
            await attachment.abort()
            throw CommandFailure("mount", point.path, error.description, hint: "choose a writable file")
        }
        if found.id.kind == .volume {
            let handler = MountRequestHandler(
                files: files, endpoint: endpoint, nodes: nodes, volume: found, settings: settings, conflicts: delegate.conflicts)
            mount.control.handler.set { await handler.reply(to: $0) }
        }
        // A signal is handled from before the mount appears, and takes effect once it is there.
        let (over, signals) = (MountEnd(), isRun ? nil : DispatchQueue(label: "atoll.mount.signals", attributes: .initiallyInactive))
        if let signals { unmountOnSignals(mount, over, on: signals) }
        if let refusal = attach(mount, isGuarded: isRun) {
            await attachment.abort()
            if let path = settings.record { unlink(LocalFiles.absolute(path)) }
            throw refusal
        }
        signals?.activate()
        point.readAhead(kibibytes: options.kernelReadahead >> 10)
        let record = SharedRecord(
            MountRecord(
                mountPoint: point.path, source: options.source, filesystem: found.id.description, region: endpoint.nodes.region,
                address: endpoint.link.node.address, session: String(endpoint.link.session.rawValue), owner: MountRecord.own(),
                state: "serving", failure: nil, log: nil, device: point.mounted?.device, tokenFile: tokenFile(connection),
                caFile: ClientTrust.defaultFile.map { LocalFiles.absolute($0) }, readOnly: options.readOnly,
                node: endpoint.link.nodeID.rawValue, journal: journal?.path, neighbours: nodes.candidates.map(\.address),
                clientName: settings.clientName, claim: attachment.claim?.number), at: point,
            journal: journal)
        delegate.onMove.set { record.moved(to: $0) }
        delegate.onLoss.set { record.setLoss($0) }
        let warning = LockWarning(source: options.source, point: point, record: record, syntax: settings.syntax)
        files.onFirstLock { warning.show(lockedBy: $0) }
        files.onFirstLockFile { warning.show(lockFileOf: $0) }
        // Before any request is served: a recovery could not identify a journal that has synced changes and no description.
        let description = Result { try record.describeJournal() }
        startReader(mount, over)
        do {
            try description.get()
            warnAboutLeftovers(of: found.id, except: inherited)
            if let obstacle = await files.passthroughObstacle() {
                Terminal.error("warning: passthrough is off: \(Terminal.escaped(obstacle))")
            }
            if settings.isFromHelper, endpoint.isReadOnly, !options.readOnly {
                Terminal.error("warning: the token does not allow writing, so every change will fail; add the option ro")
            }
            if options.localLocks {
                Terminal.error("warning: locks hold within this machine only; other hosts of \(options.source) do not see them")
            }
            if settings.isFromHelper { MountHelper.didMount(isWritable: !options.readOnly) }
            // The command that started this process prints its output once the record exists, so every warning must come first.
            try record.write()
            inherited?.removeRecords()
        } catch {
            _ = point.unmount(lazily: true)
            await attachment.abort()
            throw error
        }
        if let device = point.mounted?.device {
            mount.whenMoved { MountPoint.path(ofDevice: device) }
            mount.boundPaths.set { thread in MountTable(of: "\(thread)")?.entries.filter { $0.device == device }.map(\.root) ?? [] }
        }
        var tasks = [Task { await endpoint.keepAlive() }, Task { await files.maintain() }] + background(files, found.id.kind)
        if found.id.kind == .volume, !options.readOnly { tasks.append(Task { await record.trackLosses(of: endpoint, files.commits) }) }
        tasks.append(Task { await record.trackNeighbours(nodes) })
        if let file = tokenFile(connection) {
            let watch = TokenWatch(file: file, filesystem: found.id, client: connection.client, endpoint: endpoint, nodes: nodes)
            tasks.append(Task { await watch.run() })
        }
        let reporter = FollowerReporter(volume: found.id, name: name, tag: tag, version: version, endpoint: endpoint, nodes: nodes)
        if settings.spec.isOn(.follow) {
            let path = settings.spec.text(.subPath).flatMap { FilePath($0) }
            let follower = Follower(
                volume: found.id, tag: tag, subPath: path, files: files, endpoint: endpoint, nodes: nodes, reporter: reporter,
                warmer: settings.spec.isOn(.warm) ? files.warmer : nil)
            tasks.append(Task { [root = options.root] in await follower.run(from: version, root: root) })
        }
        return Served(
            attachment: attachment, mount: mount, recorder: recorder, record: record, over: over, tasks: tasks,
            reporter: reporter)
    }

    /// Also checks that the node can be followed. A region that is cut off starts on the position that it knows, and catches up later.
    private func followedTag(_ found: FilesystemReport, _ connection: Connection) async throws -> VersionTag? {
        guard settings.spec.isOn(.follow) else { return nil }
        if let name = settings.spec.text(.follow) { return try await connection.client.tag(name, of: found.id, mayBeStale: true) }
        _ = try await connection.client.watch(found.id, tag: nil, after: .max - 1, wait: .zero)
        return nil
    }

    /// Mounts, and returns the reason if the kernel refuses.
    private func attach(_ mount: FUSESession, isGuarded: Bool) -> CommandFailure? {
        if isGuarded, !MountGuard.install(at: point) {
            let cause = "cannot mount a tmpfs under it: \(MountPoint.words)"
            return CommandFailure("mount", point.path, cause, hint: MountPoint.hint)
        }
        do throws(MountFailure) { try mount.mount() } catch {
            return CommandFailure("mount", point.path, error.description, hint: error.hint ?? MountPoint.hint)
        }
        return nil
    }

    /// The absolute path of the file that this mount's token came from; nil for ATOLL_TOKEN.
    private func tokenFile(_ connection: Connection) -> String? {
        if let directory = connection.directory { return LocalFiles.absolute(directory.tokenFile) }
        guard let file = settings.target.cluster.tokenFile ?? ProcessInfo.processInfo.environment["ATOLL_TOKEN_FILE"] else { return nil }
        return LocalFiles.absolute(file)
    }

    private func recorder(_ options: FUSEMount.MountOptions, of found: FilesystemReport) throws(MountFailure) -> MountRecorder? {
        guard let path = settings.record else { return nil }
        let source = MountRecorder.Source(
            name: options.source, id: found.id.description, subPath: settings.spec.text(.subPath), home: found.region.name)
        return try MountRecorder(
            path: LocalFiles.absolute(path), source: source, region: options.region, machine: LocalUser.host,
            commitPause: settings.spec.commitInterval)
    }

    private func end(_ served: Served) async throws {
        await served.over.ended { served.mount.files.hasWriters ? Self.farewell : .zero }
        for task in served.tasks { task.cancel() }
        if settings.spec.isOn(.follow) { await served.reporter.end() }
        defer { served.attachment.holders?.shutdown() }
        // After the last commit, so that the logs include the last closes.
        defer { endLogs(served) }
        let commits = served.mount.files.commits
        try await LastCommit(attachment: served.attachment, commits: commits, record: served.record, source: settings.source, point: point)
            .run()
    }

    private func endLogs(_ served: Served) {
        served.mount.endFiles()
        if let path = settings.record, let leftOut = served.recorder?.end(), leftOut > 0 {
            Terminal.error("warning: \(leftOut) operations were dropped from \(path): it is full, or its disk was too slow")
        }
    }

    private func background(_ files: MountedFiles, _ kind: FilesystemKind) -> [Task<Void, Never>] {
        guard kind == .volume, !settings.spec.isReadOnly else { return [] }
        let reloads = PeriodicReload(files.commits)
        var tasks: [Task<Void, Never>] = []
        if let interval = settings.spec.reloadInterval { tasks.append(Task { await reloads.run(every: interval) }) }
        if let interval = settings.spec.commitInterval {
            tasks.append(Task { await files.commits.commitInBackground(every: interval, reloads: reloads) })
        }
        return tasks
    }

    private func unmountOnSignals(_ mount: FUSESession, _ end: MountEnd, on queue: DispatchQueue) {
        Signals.watch([SIGINT, SIGTERM, SIGHUP]) { _ in
            queue.async {
                if !mount.hasEnded, point.mounted?.isOurs == true { _ = point.unmount(lazily: true) }
                end.leave()
            }
        }
    }

    private func startReader(_ mount: FUSESession, _ end: MountEnd) {
        let thread = Thread {
            mount.serve()
            end.over()
        }
        thread.name = "atoll-mount"
        thread.start()
    }

    static func sessionOptions(_ kind: FilesystemKind) -> SessionOptions {
        var options = SessionOptions(
            userID: geteuid(), groupID: getegid(),
            idleLimit: kind == .volume ? .seconds(900) : .seconds(60),
            // The kernel caches attributes; a second cache would double their age.
            attributeCache: kind == .volume ? .seconds(3) : .zero)
        options.keepsNumbers = true
        options.keepsSnapshot = kind == .volume
        options.asksOnce = true
        options.tellsWaits = true
        // The mount makes its own commits, because its journal must know what they publish.
        return options
    }

    private func directory(_ text: String, _ endpoint: SessionEndpoint) async throws -> InodeID {
        guard let path = FilePath(text) else {
            throw CommandFailure.usage("mount", text, "a path must not contain \"..\" or exceed 4,096 bytes")
        }
        guard case .attributes(let attributes) = try await endpoint.perform(.stat(path: path, followLinks: true)).value,
            attributes.type == .directory
        else { throw CommandFailure("mount", "\(path)", "not a directory", hint: "--sub-path must name a directory") }
        return attributes.inode
    }

    /// `atoll unmount` repeats a line of the log that begins with this.
    static let writeWarning = "warning: a write failed, and its program may not have noticed: "
}
