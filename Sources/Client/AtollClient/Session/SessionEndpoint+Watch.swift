import FileAPI
import Synchronization

/// Tracks whether a call has been in flight for a whole tick, without reading a clock for each.
struct WaitingCalls {
    private var tick: UInt64 = 0
    /// The calls in flight that began since the last tick, and before it.
    private var (recent, older) = (0, 0)
    private var hasFailure = false

    mutating func begin() -> UInt64 {
        recent += 1
        return tick
    }

    mutating func end(_ began: UInt64) { if began == tick { recent -= 1 } else { older -= 1 } }

    /// A call that fails at once and is retried waits too.
    mutating func noteFailure() { hasFailure = true }

    var isWaiting: Bool { older > 0 || hasFailure }

    /// Returns whether a call has waited since the previous tick.
    mutating func advance() -> Bool {
        defer { (tick, recent, older, hasFailure) = (tick + 1, 0, older + recent, false) }
        return isWaiting
    }
}

// A node that answers may still be unable to serve: its disk is stalled, or it has lost its peers. The session then moves to a neighbour.
extension SessionEndpoint {
    /// Longer than a node takes to find that it has no majority.
    private static let readinessTimeout = Duration.milliseconds(2_500)

    func watchWaitingCalls() async {
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            guard let link = state.withLock({ $0.waits.advance() && mayLeave($0) ? $0.link : nil }) else { continue }
            // An election makes a node unready for a moment, so one probe is not enough.
            guard await readyNeighbour(insteadOf: link) != nil, (try? await Task.sleep(for: .milliseconds(300))) != nil,
                let neighbour = await readyNeighbour(insteadOf: link), state.withLock({ $0.waits.isWaiting && mayLeave($0) })
            else { continue }
            lose(link, for: neighbour)
        }
    }

    /// Whether a successor would have everything that the present session has, and would fence its late requests.
    private func mayLeave(_ state: State) -> Bool {
        guard !state.isRecovering, state.end == nil else { return false }
        guard isVolume else { return state.fencesPredecessors }
        let volume = state.volume
        guard volume.lostView == nil else { return false }
        return volume.checkpoint == nil ? volume.plainVersion != nil || options.version != nil : volume.journal.tear == nil
    }

    /// Nil if the session's own node is ready, or no other is.
    private func readyNeighbour(insteadOf link: Link) async -> (any SessionNode)? {
        let others = nodes.candidates.filter { $0.address != link.node.address }
        guard !others.isEmpty, await !link.node.isReady(within: Self.readinessTimeout) else { return nil }
        return await withTaskGroup(of: (any SessionNode)?.self) { group in
            for node in others.prefix(8) { group.addTask { await node.isReady(within: Self.readinessTimeout) ? node : nil } }
            defer { group.cancelAll() }
            for await case let node? in group { return node }
            return nil
        }
    }
}
