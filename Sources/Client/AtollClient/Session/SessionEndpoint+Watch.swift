import APIClient
import FileAPI
import Synchronization

// A node that answers may still be unable to serve: its disk is stalled, or it has lost its peers. The session then moves to a neighbour.
extension SessionEndpoint {
    func watchWaitingCalls() async {
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            guard let link = state.withLock({ $0.waits.advance() && mayLeave($0) ? $0.link : nil }) else { continue }
            let neighbour: (any SessionNode)? = await NodeWatch.confirmed { await readyNeighbour(insteadOf: link) }
            guard let neighbour, state.withLock({ $0.waits.isWaiting && mayLeave($0) }) else { continue }
            lose(link, for: neighbour)
        }
    }

    /// Whether a successor would have everything that the present session has, and would fence its late requests.
    private func mayLeave(_ state: State) -> Bool {
        guard !state.isRecovering, state.end == nil else { return false }
        guard isVolume else { return true }
        let volume = state.volume
        guard volume.lostView == nil else { return false }
        return volume.checkpoint == nil ? volume.plainVersion != nil || options.version != nil : volume.journal.tear == nil
    }

    /// Nil if the session's own node is ready, or no other is.
    private func readyNeighbour(insteadOf link: Link) async -> (any SessionNode)? {
        let others = nodes.candidates.filter { $0.address != link.node.address || $0.isBalanced }
        guard !others.isEmpty, await !link.node.isReady(link.nodeID, within: NodeWatch.probeTimeout) else { return nil }
        return await withTaskGroup(of: (any SessionNode)?.self) { group in
            for node in others.prefix(8) { group.addTask { await node.isReady(within: NodeWatch.probeTimeout) ? node : nil } }
            defer { group.cancelAll() }
            for await case let node? in group { return node }
            return nil
        }
    }
}
