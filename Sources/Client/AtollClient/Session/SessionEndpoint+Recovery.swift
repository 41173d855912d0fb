import APIClient
import APISchema
import FileAPI
import FileService
import Foundation
import NIOCore
import Primitives
import Synchronization

// Another session in the place of one that is gone: its node ended, or does not answer, or has ended it.

extension SessionEndpoint {
    enum Liveness { case serves, hasEnded, isSilent, hasOtherToken }

    static let heartbeat = Duration.seconds(5)

    /// The session is asked about itself: that costs no way to another node.
    func isAlive(_ link: Link, within limit: Duration = .seconds(4)) async -> Liveness {
        do throws(FileFailure) {
            let value = try await probe(link, within: limit)
            state.withLock { state in
                guard state.link.generation == link.generation else { return }
                state.noteContact()
                guard case .session(let status) = value else { return }
                guard isVolume, !state.volume.isMoving else { return }
                state.volume.follow(status)
                if state.volume.isCutOff { state.noteAbsence() }
                if status.wantsCheckpoint { state.volume.wantsCheckpoint = true }
            }
            return .serves
        } catch {
            if error.has(.sessionEnded) { return .hasEnded }
            if error.has(.otherToken) { return .hasOtherToken }
            if [.stale, .notFound, .permissionDenied].contains(error.code) { state.withLock { $0.volume.stopCaching() } }
            return [.unavailable, .timedOut].contains(error.code) ? .isSilent : .serves
        }
    }

    /// `lose` ends the probe, so that a call which waits for it goes on with the successor at once.
    private func probe(_ link: Link, within limit: Duration) async throws(FileFailure) -> FileValue {
        let work = Task { try await link.node.status(of: link.session, within: limit) }
        let number = state.withLock { state in
            state.next += 1
            state.calls[state.next - 1] = { @Sendable in work.cancel() }
            return state.next - 1
        }
        defer { state.withLock { $0.calls[number] = nil } }
        do { return try await withTaskCancellationHandler(operation: { try await work.value }, onCancel: { work.cancel() }) } catch {
            throw error as? FileFailure ?? Self.cancelled(.sessionStatus)
        }
    }

    /// The node ends sessions that nobody uses; and whoever waits for it shall not wait for one that is gone.
    package func keepAlive() async {
        async let _ = keepCheckpoint()
        async let _ = watchWaitingCalls()
        async let _ = acquireLease()
        var silentSince: ContinuousClock.Instant?
        var beats = 0
        while !Task.isCancelled {
            let (link, asked) = (link, ContinuousClock.now)
            switch await isAlive(link) {
            case .serves:
                silentSince = nil
                closeWhatWasLeft()
                if beats % 3 == 0 { await nodes.learn(from: link.node.address) }
                beats += 1
            case .hasEnded, .hasOtherToken: lose(link)
            case .isSilent:
                // One request that timed out is enough, so that a successor reclaims the locks well within their lease.
                let since = silentSince.take() ?? asked
                if .now - since >= Self.heartbeat { lose(link) } else { silentSince = since }
            }
            try? await Task.sleep(for: Self.heartbeat)
        }
    }

    private func keepCheckpoint() async {
        while isVolume, (try? await Task.sleep(for: .seconds(1))) != nil {
            let isDue = state.withLock { state in
                let volume = state.volume
                return !state.isRecovering && (volume.checkpoint == nil || volume.wantsCheckpoint) && !(volume.isCutOff && volume.hasStaged)
            }
            // Changes wait during an attempt.
            if isDue, await !maintainCheckpoint() { try? await Task.sleep(for: .seconds(20)) }
        }
    }

    /// The session of `link` is no more: calls of it are ended, and a new one is sought, once. With `neighbour`, the node may still
    /// answer, but cannot serve.
    func lose(_ link: Link, for neighbour: (any SessionNode)? = nil) {
        let calls = state.withLock { state -> [@Sendable () -> Void]? in
            guard state.link.generation == link.generation, !state.isRecovering, state.end == nil else { return nil }
            state.isRecovering = true
            return Array(state.calls.values)
        }
        guard let calls else { return }
        link.node.breakOff()
        for end in calls { end() }
        Task { await recover(link, preferring: neighbour) }
    }

    private func recover(_ lost: Link, preferring neighbour: (any SessionNode)?) async {
        if !state.withLock({ $0.isChangingToken }) { delegate.log("the node at \(lost.node.address) no longer serves this mount") }
        var pause = Duration.milliseconds(50)
        var neighbour = neighbour
        // In the background, so that a silent node does not delay the attempts.
        let search = Task { [nodes] in while (try? await Task.sleep(for: .seconds(2))) != nil { await nodes.rediscover() } }
        defer { search.cancel() }
        while state.withLock({ $0.end == nil }) {
            var others = nodes.candidates.filter { $0.address != lost.node.address }
            var present = Liveness.isSilent
            if let first = neighbour.take() {
                others = [first] + others.filter { $0.address != first.address }
            } else {
                present = await isAlive(lost, within: others.isEmpty ? .seconds(4) : .seconds(1))
            }
            // A node that is back may yet apply the requests that were broken off, so a network file system gets a new session, which fences them.
            if present == .serves, isVolume {
                state.withLock { ($0.isRecovering, $0.isChangingToken) = (false, false) }
                return delegate.log("the node at \(lost.node.address) is back; the session is intact")
            }
            // Behind a load balancer, each attempt at a node's own address may wait for a timeout.
            let successors = (lost.node.isBalanced ? others.flatMap { [lost.node, $0] } : others) + [lost.node]
            for candidate in present == .isSilent ? successors : nodes.candidates {
                do throws(FileFailure) {
                    let node: any SessionNode = try await failOver(to: candidate, from: lost)
                    // What ended the session may have changed the region's nodes too.
                    return await nodes.learn(from: node.address)
                } catch {
                    // The file system has been deleted, or this region may no longer use it.
                    if [.notFound, .stale, .notPermitted].contains(error.code), error.failed(in: .openSession) {
                        let cause = FileFailure(
                            error.code == .notPermitted ? .notPermitted : .stale, operation: "use", object: "\(filesystem)",
                            cause: error.cause, hint: error.hint, reason: error.reason)
                        end(with: cause)
                    }
                    guard state.withLock({ $0.end == nil }) else { return }
                    tell(error)
                }
            }
            try? await Task.sleep(for: pause)
            pause = min(pause * 2, .seconds(2))
        }
    }

    /// Ends a failover that cannot succeed. Every call fails from then on.
    func end(with failure: FileFailure) {
        state.withLock { state in
            (state.end, state.isRecovering) = (failure, false)
            state.volume.stopCaching()
        }
        delegate.log(failure.description)
    }

    /// Whether a node confirms that the file system no longer exists, not even in the trash.
    package func isDeleted() async -> Bool {
        if let end = state.withLock({ $0.end }), end.code == .stale, !end.has(.inTrash) { return true }
        let node = link.node
        do throws(FileFailure) { await node.close(try await node.open(filesystem, options: options, within: .seconds(5))) } catch {
            return [.notFound, .stale].contains(error.code) && error.failed(in: .openSession) && !error.has(.inTrash)
        }
        return false
    }

    /// Returns the node that has taken over. If `candidate` would forward a volume's session, a node with a replica is tried first.
    private func failOver(to candidate: any SessionNode, from lost: Link) async throws(FileFailure) -> any SessionNode {
        let candidateID: NodeID = try await candidate.identity()
        if isVolume, let replica = await nodes.replica(of: filesystem, insteadOf: candidate.address, avoiding: lost.nodeID) {
            do throws(FileFailure) {
                try await takeOver(by: replica, try await replica.identity(), from: lost)
                return replica
            } catch {
                guard state.withLock({ $0.end == nil }) else { throw error }
            }
        }
        try await takeOver(by: candidate, candidateID, from: lost)
        return candidate
    }

    private func takeOver(by node: any SessionNode, _ nodeID: NodeID, from lost: Link) async throws(FileFailure) {
        let link: Link
        var adopt: (@Sendable (inout State) -> Void)?
        if isVolume {
            let found = try await successor(on: node)
            (link, adopt) = (Link(generation: lost.generation + 1, node: node, nodeID: nodeID, session: found.session), found.adopt)
        } else {
            link = try await networkSuccessor(on: node, nodeID, of: lost)
        }
        // Before anybody goes on who then looks where the session is.
        delegate.moved(to: link)
        state.withLock { state in
            state.link = link
            adopt?(&state)
            (state.isRecovering, state.isChangingToken) = (false, false)
            state.noteContact()
        }
        delegate.log("the node at \(node.address) now serves this mount")
        if options.claim != 0 { Task { await acquireLease() } }
    }
}

extension SessionEndpoint.State {
    mutating func noteContact() {
        checkContact()
        contact = .now
    }

    mutating func checkContact() { if .now - contact > SessionEndpoint.heartbeat * 4 { noteAbsence() } }

    /// Only a file that stays open points to a service. Other programs keep the rule that the last commit wins.
    mutating func noteAbsence() {
        let now = ContinuousClock.now
        if files.values.contains(where: { $0.writes && now - $0.opened >= SessionEndpoint.heartbeat }) { volume.mayBeReplaced = true }
    }
}
