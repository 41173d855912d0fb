import Console
import Foundation
import MountHost
import NIOCore

struct MounterSettings: Sendable {
    /// Absolute, without symbolic links.
    let directory: String
    /// The cache options of `atoll mount`.
    let cacheArguments: [String]
    /// Where the mount processes run, if not in the mounter's own cgroup.
    let controlGroups: ControlGroups?

    var volumes: String { directory + "/volumes" }
    var caFile: String { directory + "/ca.pem" }
}

/// `atoll csi mounter`: runs the mounts of one machine, and replaces those that die. It is separate from the driver, so that restarting the
/// driver ends no mount.
///
/// A mount process outlives the mounter's container, because it is moved to another cgroup (`ControlGroups`) and both use the machine's
/// network and process namespaces. It keeps the old container's mount namespace, so a later mounter reaches it only by its record and by
/// signals.
package actor Mounter {
    private static let capacity = 4_096
    /// Notices that wait for the driver. The oldest are dropped.
    private static let noticeLimit = 256

    private struct Entry {
        enum Activity { case idle, request, repair }

        let mount: PodMount
        let monitor: MountMonitor
        var activity = Activity.idle
        var nextRepair = ContinuousClock.now
        /// Its process may run although a step is missing, because a repair has failed or an earlier mounter was interrupted.
        var isUnfinished = false
        /// The pod has had an event for the end of its current process.
        var isReported = false

        init(_ mount: PodMount) { (self.mount, monitor) = (mount, MountMonitor(mount)) }
    }

    private let settings: MounterSettings
    /// By target.
    private var entries: [String: Entry] = [:]
    private var notices: [PodNotice] = []
    private var isStopping = false

    private init(_ settings: MounterSettings) throws {
        self.settings = settings
        for mount in try PodMount.stored(settings) {
            var entry = Entry(mount)
            entry.isUnfinished = mount.isEnding || !mount.isPublished
            entries[mount.order.target] = entry
        }
    }

    /// Runs until SIGTERM, and then commits every mount unless it `keepsMounts`. `cgroups` is the machine's /sys/fs/cgroup.
    package static func run(socket: String, stateDirectory: String, cacheArguments: [String], keepsMounts: Bool, cgroups: String?)
        async throws
    {
        guard geteuid() == 0 else { throw CommandFailure("csi mounter", "", "it needs root", hint: "run it in a privileged container") }
        try MountPoint.requireFUSE()
        OpenFileLimit.raise()
        try LocalFiles.makeDirectory(stateDirectory + "/volumes", mode: 0o700)
        let settings = MounterSettings(
            directory: MountPoint(stateDirectory).path, cacheArguments: cacheArguments, controlGroups: try cgroups.map(ControlGroups.init))
        let lock = open(settings.directory + "/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else { throw LocalFiles.failure("write", stateDirectory) }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
            throw CommandFailure("csi mounter", stateDirectory, "another mounter uses it", hint: "stop that one first")
        }
        setenv(MountRecord.folderVariable, settings.directory + "/records", 1)
        setenv(OptionSyntax.variable, OptionSyntax.csi.rawValue, 1)
        let (mounter, stop) = (try Mounter(settings), StopRequest())
        let listener = try await MounterSocket.listen(at: socket) { await mounter.reply(to: $0) }
        Terminal.error("the mounter is listening on \(socket)")
        let supervisor = Task { while (try? await Task.sleep(for: .milliseconds(250))) != nil { await mounter.supervise() } }
        _ = await stop.wait()
        supervisor.cancel()
        try? await listener.close()
        await mounter.stopAll(keepingMounts: keepsMounts)
    }

    private func reply(to request: MounterRequest) async -> MounterReply {
        do {
            guard !isStopping else { throw RPCError(.unavailable, "the Atoll mounter on this machine is stopping") }
            if let pem = request.authorities, (try? LocalFiles.text(settings.caFile)) != pem {
                try LocalFiles.write(pem, to: settings.caFile)
            }
            if let writer = request.writer { try await commitPredecessors(of: writer) }
            switch request.action {
            case .confirm(let target, let identity, let token): try await confirm(target, identity, token: token)
            case .publish(let order, let token): try await publish(order, token: token)
            case .unpublish(let target): return try await unpublish(target)
            case .statistics(let target): return await (try entry(target)).monitor.statistics()
            case .notices: return MounterReply(notices: exchange(&notices, with: []))
            }
            return MounterReply()
        } catch {
            return MounterReply(error: RPCError(error))
        }
    }

    private func entry(_ target: String) throws -> Entry {
        guard let entry = entries[target] else { throw RPCError(.notFound, "no Atoll volume is published at \(target)") }
        return entry
    }

    /// Gives the caller exclusive use of a mount, until it resets the activity.
    private func claim(_ target: String) async throws -> PodMount {
        let end = ContinuousClock.now + .seconds(60)
        while entries[target]?.activity == .repair, .now < end { try await Task.sleep(for: .milliseconds(50)) }
        let entry = try entry(target)
        guard entry.activity == .idle else { throw RPCError(.aborted, "another operation on \(entry.mount.order.label) is in progress") }
        entries[target]?.activity = .request
        return entry.mount
    }

    private func confirm(_ target: String, _ identity: [String: String], token: String) async throws {
        let mount = try await claim(target)
        defer { entries[target]?.activity = .idle }
        guard mount.order.identity == identity else {
            throw RPCError(.alreadyExists, "\(target) is published already, as \(mount.order.label) with other attributes")
        }
        guard !mount.isPublished else { return try mount.replace(token: token) }
        // The kubelet's periodic call can find a dead process before the supervisor does.
        if !mount.isServing, !mount.isEnding { reportRestart(of: mount) }
        // Only the old token reaches the changes that a dead process had not synced.
        _ = await mount.stop()
        try mount.save(token: token)
        try await mount.publish()
        entries[target]?.isReported = false
    }

    private func publish(_ order: MountOrder, token: String) async throws {
        guard entries[order.target] == nil else { return try await confirm(order.target, order.identity, token: token) }
        guard entries.count < Self.capacity else { throw RPCError(.resourceExhausted, "this machine has \(Self.capacity) Atoll mounts") }
        let mount = PodMount(order, settings)
        entries[order.target] = Entry(mount)
        entries[order.target]?.activity = .request
        do {
            try mount.save(token: token)
            try await mount.publish(takesOver: true)
            entries[order.target]?.activity = .idle
            Terminal.error("\(mount): mounted")
        } catch {
            // The kubelet does not unpublish after every error, and no pod has used the mount.
            _ = await mount.stop()
            forget(mount)
            throw error
        }
    }

    /// A writer starts only after the last commits of the ended pods on this machine. It would otherwise miss their changes, and override
    /// them. The kubelet sends no token for a pod that is ending, so those of its namespace get the writer's.
    private func commitPredecessors(of writer: MounterRequest.Writer) async throws {
        for (target, entry) in entries where entry.mount.order.arguments.first == writer.source && entry.mount.isWritable {
            guard entry.mount.isEnding || entry.mount.isOrphaned || writer.endedTargets.contains(target) else { continue }
            let earlier: PodMount
            do { earlier = try await claim(target) } catch {
                guard entries[target] != nil else { continue }
                throw RPCError(.unavailable, "\(entry.mount) is making its last commit")
            }
            earlier.markEnding()
            if writer.namespace != nil, earlier.order.pod?.namespace == writer.namespace { try? earlier.replace(token: writer.token) }
            let failure = await earlier.stop()
            entries[target]?.activity = .idle
            if let failure { throw RPCError(.unavailable, "\(earlier) must make its last commit first: \(failure)") }
        }
    }

    private func unpublish(_ target: String) async throws -> MounterReply {
        guard entries[target] != nil else {
            try PodMount.detach(MountPoint(canonical: target))
            return MounterReply()
        }
        let mount = try await claim(target)
        do {
            try await mount.unpublish()
            forget(mount)
            Terminal.error("\(mount): unmounted")
            return MounterReply()
        } catch {
            (entries[target]!.activity, entries[target]!.nextRepair) = (.idle, .now + .seconds(60))
            return MounterReply(error: RPCError(error), pod: mount.order.pod)
        }
    }

    private func forget(_ mount: PodMount) {
        queue(entries.removeValue(forKey: mount.order.target)?.monitor.forwardLog() ?? [])
        mount.remove()
    }

    private func queue(_ new: [PodNotice]) { if !new.isEmpty { notices = (notices + new).suffix(Self.noticeLimit) } }

    private func report(_ reason: String, _ message: String, of mount: PodMount) {
        Terminal.error("\(mount): \(message)")
        if let pod = mount.order.pod { queue([PodNotice(pod: pod, reason: reason, message: "\(mount.order.label): \(message)")]) }
    }

    // MARK: Supervision

    private func supervise() {
        for (target, entry) in entries where entry.activity == .idle && !isStopping {
            queue(entry.monitor.forwardLog())
            guard entry.nextRepair <= .now, entry.isUnfinished || !entry.mount.isServing else { continue }
            entries[target]?.activity = .repair
            Task { await repair(entry.mount) }
        }
    }

    private func repair(_ mount: PodMount) async {
        var (pause, hasFailed) = (Duration.seconds(1), false)
        do {
            if mount.isOrphaned {
                try await mount.unpublish()
                return forget(mount)
            } else if mount.isEnding {
                // The node drops an idle session, so the commit must not depend on the kubelet's retries.
                _ = await mount.stop()
                pause = .seconds(60)
            } else {
                try await remount(mount)
            }
        } catch {
            let (message, isRepeated) = (RPCError(error).message, entries[mount.order.target]?.isUnfinished == true)
            if isRepeated || mount.isOrphaned { Terminal.error("\(mount): \(message)") } else { report("MountFailed", message, of: mount) }
            (pause, hasFailed) = (.seconds(10), true)
        }
        entries[mount.order.target]?.isUnfinished = hasFailed
        entries[mount.order.target]?.activity = .idle
        entries[mount.order.target]?.nextRepair = .now + pause
    }

    private func remount(_ mount: PodMount) async throws {
        guard !mount.isPublished else { return }
        reportRestart(of: mount)
        let earlierLoss = mount.loss
        try await mount.publish()
        entries[mount.order.target]?.isReported = false
        if let loss = mount.loss, loss != earlierLoss { report("CommitFailed", loss, of: mount) }
    }

    private func reportRestart(of mount: PodMount) {
        guard exchange(&entries[mount.order.target]!.isReported, with: true) == false else { return }
        let advice = "Restart the container, unless its volumeMount has mountPropagation: HostToContainer and is writable"
        let cause = "the mount process has ended; committing its staged changes and mounting again, which reloads a volume"
        report("MountRestarted", "\(cause). \(advice)", of: mount)
    }

    /// The state and the targets stay, for the next mounter. It also completes what is in progress after a short wait.
    private func stopAll(keepingMounts: Bool) async {
        isStopping = true
        guard !keepingMounts else {
            for _ in 0..<100 where entries.values.contains(where: { $0.activity != .idle }) {
                try? await Task.sleep(for: .milliseconds(50))
            }
            return
        }
        await withTaskGroup(of: Void.self) { group in
            for target in entries.keys { group.addTask { await self.stop(target) } }
        }
    }

    private func stop(_ target: String) async {
        while entries[target]?.activity == .request, (try? await Task.sleep(for: .milliseconds(50))) != nil {}
        guard let mount = try? await claim(target), let failure = await mount.stop() else { return }
        Terminal.error("\(mount): \(failure)")
    }
}
