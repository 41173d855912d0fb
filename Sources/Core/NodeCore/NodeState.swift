package import Consensus
import FileAPI
package import Membership
import Placement
package import Primitives

/// A node as one value. Events go in and effects come out; completions return as events. It waits for nothing, reads no clock, draws
/// random numbers only from its seed, and sees only the ids and lengths of file content.
///
/// `NodeState` owns the node's parts, and dispatches each event to them. A part gets `NodeServices` and perhaps `ContentMover`, and never
/// calls upward. Whatever involves several parts, such as applying a log entry, is therefore coordinated here. See
/// docs/internals/architecture.md.
package struct NodeState {
    var node: NodeServices
    var admission = Admission()
    var mover: ContentMover
    var fileLeader = FileLeader()
    var remoteFiles = RemoteFileClient()
    var volumes = VolumeSessions()
    var maintenance: ChunkMaintenance
    var expiry = Expiry()
    var surveyor = Surveyor()
    var rebalancer = Rebalancer()
    var checker = ReplicaChecker()

    /// The state that was on disk when the node started.
    package struct Restored: Sendable {
        package var groups: [(GroupID, RaftRestored, GroupMachine?)]
        package var images: [(GroupID, GroupMachine)] = []
        /// The groups that follow later, each in an `Event.loaded`.
        package var loading: [GroupID] = []
        package var fenced: [NodeID] = []
        package init(groups: [(GroupID, RaftRestored, GroupMachine?)] = []) { self.groups = groups }

        package func images(of group: GroupID) -> [GroupMachine] { images.filter { $0.0 == group }.map { $0.1 } }
    }

    package init(
        settings: NodeSettings, cluster: ClusterConfig, member: MemberRecord, seeds: [Endpoint], restored: Restored, seed: UInt64,
        now: Instant, civil: WallTime
    ) {
        node = NodeServices(settings: settings, cluster: cluster, member: member, seeds: seeds, seed: seed, now: now, wallTime: civil)
        mover = ContentMover(settings)
        maintenance = ChunkMaintenance(settings)
        admission.fence(restored.fenced)
        node.groups.restore(restored)
    }

    /// The host sets the wall clock periodically, because it may be stepped.
    package mutating func setWallTime(_ time: WallTime, now: Instant) { node.clock.set(time, at: now) }

    /// Called once, before the first event.
    package mutating func start(now: Instant, into effects: inout [Effect]) {
        swap(&effects, &node.effects)
        defer { swap(&effects, &node.effects) }
        node.advance(to: now)
        node.emit(.startTimer(.housekeeping, generation: 0, at: now + .seconds(1)))
        if admission.mustJoin(node) {
            admission.beginJoining()
            admission.requestJoin(&node)
        } else {
            begin()
        }
    }

    private mutating func begin() {
        startGossip()
        startGroups()
    }

    package mutating func handle(_ event: Event, now: Instant, into effects: inout [Effect]) {
        swap(&effects, &node.effects)
        defer { swap(&effects, &node.effects) }
        node.advance(to: now)
        node.counters.events += 1
        guard !admission.isJoining else {
            followConnection(event)
            if case .loaded(let restored) = event { node.groups.restore(restored) }
            admission.whileJoining(event, &node)
            if !admission.isJoining { begin() }
            if case .timer(.housekeeping, _) = event { node.emit(.startTimer(.housekeeping, generation: 0, at: now + .seconds(1))) }
            return
        }
        switch event {
        case .openSession(let request, let filesystem, let options, let deadline):
            begin(.open(request, filesystem, options), deadline: deadline ?? now + .seconds(30))
        case .closeSession(let session): closeSession(session)
        case .operation(let request, let session, .asClient(let operation, let client), let payload, let deadline):
            begin(.operation(request, session, operation, payload), for: client, deadline: deadline)
        case .operation(let request, let session, .sequenced(let operation, let mark), let payload, let deadline):
            begin(.operation(request, session, operation, payload), mark: mark, deadline: deadline)
        case .operation(let request, let session, let operation, let payload, let deadline):
            begin(.operation(request, session, volumes.resolvingLongestOpen(operation, in: session), payload), deadline: deadline)
        case .changeCatalog(let request, let command, let deadline):
            beginCatalogChange(request, command, deadline: deadline)
        case .abandoned(let request): abandon(request)
        case .message(let from, let message, let attachment):
            if !admission.fenced.contains(from) {
                receive(message, from: from, attachment: attachment)
            } else if let attachment {
                node.emit(.dropBuffer(attachment.buffer))
            }
        case .recovery(let step): recover(step)
        case .rebuildReplica(let group): rebuildReplica(group)
        case .checkReplicas: checker.beginRound(&node)
        case .peerConnected(let peer): peerConnected(peer)
        case .peerAccepted(let peer): node.resendCalls(to: peer)
        case .peerLost(let peer): peerLost(peer)
        case .diskStalled(let isStalled): ownDiskChanged(isStalled: isStalled)
        case .diskMeasured(let time): ownDiskMeasured(time)
        case .disk, .gossip, .syncRequest, .syncReply, .syncFailed, .leave: gossip(event)
        case .joinRequest(let token, let from, let request): admission.serveJoin(token, from: from, request, &node)
        case .disowned(let peer): admission.wasDisowned(by: peer, &node)
        case .joinReply(let reply): if case .refused(let reason) = reply { node.emit(.publish(.fault(reason))) }
        case .handOver:
            node.groups.beginHandOver()
            handOver()
        case .timer(let key, let generation): timer(key, generation)
        case .logDurable, .logFailed, .snapshotSaved, .snapshotReceived, .snapshotSent: groupCompletion(event)
        case .loaded(let restored): startLoadedGroups(restored)
        case .imageReceived(let group, let image): CloneImageExchange.receive(image, for: group, &node)
        case .imageSaved(let group, let token, let failure): CloneImageExchange.saved(token, of: group, failure: failure, &node)
        case .memory(let spare): node.memory.measured(spareBytes: spare)
        case .coldLeaves(let areCold): node.memory.noteLeaves(areCold: areCold)
        case .stageWritten(let token, let ok, let reason):
            node.resolve(token, ok ? .done : .failed(FileFailure(.ioError, operation: "write", object: "stage", cause: reason)))
        case .stageStored(let token, let content):
            if !volumes.endStore(token, .success(content), &node, &mover) { node.resolve(token, .stored(content)) }
        case .stageFailed(let token, let failure):
            if !volumes.endStore(token, .failure(failure), &node, &mover) { node.resolve(token, .failed(failure)) }
        case .bytesRead(let token, let payload): if !node.resolve(token, .bytes(payload)) { node.emit(.dropBuffer(payload.buffer)) }
        case .bytesMissing(let token, let chunks, let reason) where !chunks.isEmpty && !reason.isEmpty:
            node.resolve(token, .unreachable(chunks, reason: reason))
        case .bytesMissing(let token, let chunks, let reason):
            node.resolve(
                token, chunks.isEmpty ? .failed(FileFailure(.ioError, operation: "read", object: "chunk", cause: reason)) : .missing(chunks)
            )
        case .chunksPushed(let token, let ok): mover.pushEnded(token, ok: ok, &node)
        case .chunksFetched(let token, let missing): mover.fetchEnded(token, missing: missing, &node)
        case .chunks(let report): chunkReport(report)
        case .computed(let result): jobEnded(result)
        }
        runPending()
        mover.armFetchTimer(&node)
        armSweep()
    }

    private mutating func timer(_ key: TimerKey, _ generation: UInt64) {
        switch key {
        case .raft(let timer): driveRaft(.timer(timer))
        case .swim(let timer): driveSWIM(.timer(timer, generation: generation))
        case .sweep: sweep()
        case .fetches: mover.fetchTimerFired(&node)
        case .upkeep: maintenanceTurn()
        case .handOver: handOver()
        case .housekeeping:
            housekeeping()
            node.emit(.startTimer(.housekeeping, generation: 0, at: node.now + .seconds(1)))
        }
    }

    /// Traps if a part is inconsistent. The simulator calls it between events.
    package func checkInvariants() {
        node.checkInvariants()
        admission.checkInvariants(node)
        mover.checkInvariants()
        fileLeader.checkInvariants(node)
        remoteFiles.checkInvariants(node)
        volumes.checkInvariants(node)
        maintenance.checkInvariants(node)
        expiry.checkInvariants(node)
        surveyor.checkInvariants(node)
        rebalancer.checkInvariants(node)
        checker.checkInvariants()
    }
}
