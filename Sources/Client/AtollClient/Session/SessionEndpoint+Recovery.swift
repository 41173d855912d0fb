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
    enum Liveness { case serves, hasEnded, isSilent }

    static let heartbeat = Duration.seconds(5)
    /// Unanswered, one after the other, until a node counts as gone; a connection that breaks tells it at once.
    private static let beatsMissed = 2

    /// The session is asked about itself: that costs no way to another node.
    func isAlive(_ link: Link) async -> Liveness {

        do throws(FileFailure) {
            let value = try await link.node.status(of: link.session, within: .seconds(4))
            state.withLock { state in
                guard state.link.generation == link.generation else { return }
                state.contact = .now
                guard isVolume, case .session(let status) = value, !state.volume.isMoving else { return }
                state.volume.follow(status)
                if status.wantsCheckpoint { state.volume.wantsCheckpoint = true }
            }
            return .serves
        } catch {
            if error.isOfSession { return .hasEnded }
            if [.stale, .notFound, .permissionDenied].contains(error.code) { state.withLock { $0.volume.stopCaching() } }
            return [.unavailable, .timedOut].contains(error.code) ? .isSilent : .serves
        }
    }

    /// The node ends sessions that nobody uses; and whoever waits for it shall not wait for one that is gone.
    package func keepAlive() async {
        async let _ = keepCheckpoint()
        var missed = 0
        var beats = 0
        while !Task.isCancelled {
            let link = link
            switch await isAlive(link) {
            case .serves:
                missed = 0
                closeWhatWasLeft()
                if beats % 3 == 0 { await nodes.learn(from: link.node.address) }
                beats += 1
            case .hasEnded: lose(link)
            case .isSilent:
                missed += 1
                if missed >= Self.beatsMissed {
                    lose(link)
                    missed = 0
                }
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

    /// The session of `link` is no more: calls of it are ended, and a new one is sought, once.
    func lose(_ link: Link) {
        let calls = state.withLock { state -> [@Sendable () -> Void]? in
            guard state.link.generation == link.generation, !state.isRecovering, state.end == nil else { return nil }
            state.isRecovering = true
            return Array(state.calls.values)
        }
        guard let calls else { return }
        link.node.breakOff()
        for end in calls { end() }
        Task { await recover(link) }
    }

    private func recover(_ lost: Link) async {
        delegate.log("the node at \(lost.node.address) no longer serves this mount")
        var pause = Duration.milliseconds(50)
        while state.withLock({ $0.end == nil }) {
            let present = await isAlive(lost)
            if present == .serves {
                state.withLock { $0.isRecovering = false }
                return delegate.log("the node at \(lost.node.address) is back; the session is intact")
            }
            for node in nodes.candidates {
                do throws(FileFailure) {
                    try await takeOver(by: node, from: lost, wasEnded: present == .hasEnded)
                    return
                } catch {
                    // The file system has been deleted, or this region may no longer use it.
                    if [.notFound, .stale, .notPermitted].contains(error.code), error.operation == "open session" {
                        let cause = FileFailure(
                            error.code == .notPermitted ? .notPermitted : .stale, operation: "use", object: "\(filesystem)",
                            cause: error.cause, hint: error.hint)
                        state.withLock { state in
                            (state.end, state.isRecovering) = (cause, false)
                            state.volume.stopCaching()
                        }
                        return delegate.log(cause.description)
                    }
                    tell(error)
                }
            }
            try? await Task.sleep(for: pause)
            pause = min(pause * 2, .seconds(2))
        }
    }

    private func takeOver(by node: any SessionNode, from lost: Link, wasEnded: Bool) async throws(FileFailure) {
        let nodeID = try await node.identity()
        let link: Link
        var adopt: (@Sendable (inout State) -> Void)?
        if isVolume {
            let found = try await successor(on: node)
            (link, adopt) = (Link(generation: lost.generation + 1, node: node, nodeID: nodeID, session: found.session), found.adopt)
        } else {
            link = try await networkSuccessor(on: node, nodeID, of: lost, wasEnded: wasEnded)
        }
        // Before anybody goes on who then looks where the session is.
        delegate.moved(to: link)
        state.withLock { state in
            state.link = link
            adopt?(&state)
            (state.isRecovering, state.contact) = (false, .now)
        }
        delegate.log("the node at \(node.address) now serves this mount")
    }
}
