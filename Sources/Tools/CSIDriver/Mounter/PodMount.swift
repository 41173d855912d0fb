import APIClient
import APISchema
import CLinux
import Console
import Foundation
import LocalCluster
import MountHost
import Primitives

/// One published volume: a directory with its state, and an `atoll mount` process. Only one task may change it at a time.
///
/// The process mounts inside that directory, and the pod's target is a bind mount. If the process dies, the dead mount stays on the target
/// until a new one covers it. A container therefore gets errors, and never the local directory underneath.
struct PodMount: Sendable {
    /// Dead mounts on one target, beyond which the top one is removed before it is covered.
    private static let layerLimit = 32

    let order: MountOrder
    private let settings: MounterSettings
    private let directory: String

    private var point: MountPoint { MountPoint(canonical: directory + "/mount") }
    /// Only the parent is resolved, because the target may hang.
    private var target: MountPoint {
        let path = order.target as NSString
        return MountPoint(canonical: MountPoint(path.deletingLastPathComponent).path + "/" + path.lastPathComponent)
    }

    private enum File: String, CaseIterable {
        case order = "order.json"
        case token, log
        /// The last token that worked, until the mount has accepted its replacement.
        case formerToken = "former-token"
        /// The output of `atoll unmount`.
        case output
        /// A loss of changes that has not been reported yet.
        case loss
        /// Exists from the first attempt to unpublish.
        case ending
        /// How many bytes of the log have been forwarded.
        case offset
    }

    private func path(_ file: File) -> String { directory + "/" + file.rawValue }

    init(_ order: MountOrder, _ settings: MounterSettings) {
        (self.order, self.settings) = (order, settings)
        directory = settings.volumes + "/" + SHA256.hash(Array(order.target.utf8)).hex.prefix(32)
    }

    /// The volumes that an earlier mounter has left.
    static func stored(_ settings: MounterSettings) throws -> [PodMount] {
        try LocalFiles.names(settings.volumes, "csi").compactMap { name in
            let file = "\(settings.volumes)/\(name)/\(File.order.rawValue)"
            guard let order = try? JSONDecoder().decode(MountOrder.self, from: Data(LocalFiles.read(file))) else {
                Terminal.error("warning: cannot read \(file); its directory is left unchanged")
                return nil
            }
            return PodMount(order, settings)
        }
    }

    func save(token: String) throws {
        try LocalFiles.makeDirectory(directory, mode: 0o700)
        mkdir(point.path, 0o700)
        try replace(token: token)
        try LocalFiles.write(Array(try JSONEncoder().encode(order)), to: path(.order), secret: true)
        unlink(path(.ending))
    }

    /// A running mount notices the change by itself.
    func replace(token: String) throws {
        let present = try? TokenFile.first(path(.token))
        guard present != token else { return }
        if let present, !LocalFiles.exists(path(.formerToken)) { try LocalFiles.write(present, to: path(.formerToken), secret: true) }
        try LocalFiles.write(token, to: path(.token), secret: true)
    }

    func forgetFormerToken() { unlink(path(.formerToken)) }

    /// Repeats what has failed with the newest token, which may be wrong. The former token stays in place if it works.
    private func succeedsWithFormerToken(_ attempt: () async -> Bool) async -> Bool {
        guard let newest = try? TokenFile.first(path(.token)), let former = try? TokenFile.first(path(.formerToken)), former != newest,
            (try? LocalFiles.write(former, to: path(.token), secret: true)) != nil
        else { return false }
        guard await !attempt() else { return true }
        try? LocalFiles.write(newest, to: path(.token), secret: true)
        return false
    }

    /// Nothing is removed recursively: a directory could still be a mount.
    func remove() {
        MountRecord.remove(point)
        for file in File.allCases { unlink(path(file)) }
        for empty in [point.path, directory, order.target] { rmdir(empty) }
    }

    var log: String { path(.log) }
    var logOffsetFile: String { path(.offset) }
    var loss: String? { try? LocalFiles.text(path(.loss)) }
    var isWritable: Bool { !order.arguments.contains("--read-only") }
    var isEnding: Bool { LocalFiles.exists(path(.ending)) }
    /// The kubelet has removed the pod's directory without a call, as it may after a reboot.
    var isOrphaned: Bool { !LocalFiles.exists((order.target as NSString).deletingLastPathComponent) }
    var isServing: Bool { MountRecord.read(point).map { $0.state == "serving" && $0.process.state != .gone } ?? false }
    var isPublished: Bool { isServing && target.mounted?.device == MountRecord.read(point)?.device }

    // MARK: Starting

    /// Makes the target a live mount. It first commits what a dead process had staged.
    /// Only a pod's first mount `takesOver`: after a repair or a reboot, the pod may have been replaced on another machine.
    func publish(takesOver: Bool = false) async throws {
        guard !isPublished else { return }
        if !isServing || point.mounted == nil {
            var failure = await stop()
            for _ in 0..<10 where failure != nil {
                try await Task.sleep(for: .seconds(1))
                failure = await stop()
            }
            // The new process takes over a session that could not commit, or rebuilds it from its journal.
            let (session, journals) = (MountRecord.read(point)?.session, MountJournals.abandoned(at: point))
            do { try await start(takesOver: takesOver) } catch {
                guard await succeedsWithFormerToken({ (try? await start(takesOver: takesOver)) != nil }) else { throw error }
            }
            forgetFormerToken()
            let isRebuilt = !journals.isEmpty && journals.allSatisfy(\.isComplete) && MountJournals.abandoned(at: point).isEmpty
            if let failure, MountRecord.read(point)?.session != session, !isRebuilt {
                note(loss: "uncommitted changes may be lost: \(failure)")
            }
        }
        if target.mountCount >= Self.layerLimit { _ = target.unmount(lazily: true) }
        let dead = target.mounted.flatMap { $0.isOurs ? DeadMountCopies(device: $0.device) : nil }
        if isWritable { try await dead?.isolateReadOnly() }
        guard target.mounted != nil || mkdir(order.target, 0o750) == 0 || errno == EEXIST,
            atoll_mount(point.path, order.target, nil, atoll_mount_bind_tree, nil) == 0
        else { throw RPCError(.internal, "cannot mount \(order.label) on \(order.target): \(MountPoint.words)") }
        dead?.detachSubPaths()
    }

    private func start(takesOver: Bool) async throws {
        // These options would otherwise enable a cache inside the mounter's container.
        if !settings.cacheArguments.contains(where: { $0.hasPrefix("--cache-") }), order.needsCache {
            throw RPCError(.failedPrecondition, "cannot mount \(order.label): passthrough and warm need the chart value cache.enabled")
        }
        let authorities = LocalFiles.exists(settings.caFile) ? settings.caFile : nil
        var words = ["mount", "--foreground", "--endpoint=\(await nodeAddress(authorities))", "--token-file=\(path(.token))"]
        if let authorities { words.append("--ca-file=\(authorities)") }
        if let pod = order.pod { words.append("--client-name=\(pod.description.prefix(400))") }
        if order.isExclusive == true { words += takesOver ? ["--exclusive", "--take-over"] : ["--exclusive"] }
        let child = try ChildProcess(words + settings.cacheArguments + order.arguments + [point.path], log: log)
        let end = ContinuousClock.now + .seconds(60)
        while !isServing {
            guard child.succeeded == nil else { throw RPCError(.unavailable, "cannot mount \(order.label): \(child.lastLine)") }
            guard .now < end else {
                await child.kill()
                throw RPCError(.unavailable, "cannot mount \(order.label) within 60 s; check the cluster with `atoll doctor`")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        // Not earlier: the next mounter knows only of a process that has a record.
        do { try settings.controlGroups?.adopt(child.pid) } catch {
            await child.kill()
            throw error
        }
    }

    /// The own address of the node that answers at the endpoint, if it is reachable. A session exists on one node, and a Service may send
    /// later connections to another.
    private func nodeAddress(_ authorities: String?) async -> String {
        let token = (try? TokenFile.first(path(.token))) ?? ""
        let options = APIClientOptions(timeout: .seconds(5), connectTimeout: .seconds(1), retryFor: .zero)
        let trust = ClientTrust(caFile: authorities)
        // If no endpoint answers, `atoll mount` reports why.
        guard var address = try? await EndpointChoice.choose(among: APIAddress.parseList(order.endpoint), trust: trust) else {
            return order.endpoint
        }
        let client = APIClient(address: address, token: token, options: options, trust: trust)
        if let node = try? await client.status().node, let member = try? await client.members().first(where: { $0.id == node }),
            let own = APIAddress.choose(from: member.endpoints, like: address),
            (try? await client.sharingConnections(address: own, token: token).status().node) == node
        {
            address = own
        }
        await client.shutdown()
        return address
    }

    // MARK: Stopping

    /// Ends the process and commits. Returns why the changes are still staged, if they are. A definite loss is noted in `loss`.
    func stop() async -> String? {
        guard let failure = await unmount() else { return nil }
        return await succeedsWithFormerToken { await unmount() == nil } ? nil : failure
    }

    private func unmount() async -> String? {
        guard MountRecord.read(point) != nil else {
            if point.mounted != nil { _ = point.unmount(lazily: true) }
            return nil
        }
        unlink(path(.output))
        guard let child = try? ChildProcess(["unmount", point.path], log: path(.output)) else { return "cannot start `atoll unmount`" }
        let hasSucceeded = await child.wait(atMost: .seconds(180))
        copyConflictsToLog()
        guard !hasSucceeded else { return nil }
        // Its advice is for a user of the command line.
        let reason = child.lastLine.replacing("unmount \(point.path): ", with: "").replacing("unmounted, but ", with: "")
            .components(separatedBy: "; " + Unmount.recoveryHint)[0]
        if let record = MountRecord.read(point), order.label.hasPrefix("volume/") && record.isFinal != true || record.process.state != .gone
        {
            return reason
        }
        note(loss: reason)
        return nil
    }

    /// `atoll unmount` makes the commit of a process that has died.
    private func copyConflictsToLog() {
        let lines = ((try? LocalFiles.text(path(.output))) ?? "").split(separator: "\n").filter {
            $0.hasPrefix(MountNotice.conflict.rawValue)
        }
        guard !lines.isEmpty, case let file = open(log, O_WRONLY | O_APPEND | O_CLOEXEC), file >= 0 else { return }
        let text = lines.joined(separator: "\n") + "\n"
        _ = write(file, text, text.utf8.count)
        close(file)
    }

    private func note(loss: String) {
        Terminal.error("\(self): \(loss)")
        try? LocalFiles.write(loss, to: path(.loss))
    }

    /// A full disk must not prevent the commit, so a failure is ignored.
    func markEnding() { try? LocalFiles.write("", to: path(.ending)) }

    /// Detaches the target and commits. Throws while the changes are staged, and once if some are lost.
    func unpublish() async throws {
        markEnding()
        try Self.detach(target)
        if let failure = await stop() { throw RPCError(.unavailable, "cannot commit \(order.label) yet, and will retry: \(failure)") }
        guard let loss else { return }
        MountRecord.remove(point)
        unlink(path(.loss))
        throw RPCError(.dataLoss, "\(order.label): \(loss)")
    }

    /// Removes the Atoll mounts on a target.
    static func detach(_ target: MountPoint) throws {
        while target.mounted?.isOurs == true {
            guard target.unmount(lazily: true) else { throw RPCError(.internal, "cannot unmount \(target.path): \(MountPoint.words)") }
        }
    }
}

extension PodMount: CustomStringConvertible {
    var description: String { Terminal.escaped("\(order.label) of \(order.pod?.description ?? order.target)") }
}
