internal import FileAPI
internal import NodeAPI
internal import Synchronization

/// Decides whether this node should receive traffic: it is ready, and the catalog's leader has confirmed a majority.
///
/// Probes need no token, so their number must not determine the work. One check runs at a time, concurrent probes share it, and its
/// verdict is reused briefly.
final class Readiness: Sendable {
    enum Verdict: Sendable {
        case ready
        case notReady(String)
    }

    private struct State {
        var last: (verdict: Verdict, at: ContinuousClock.Instant)?
        /// Not empty exactly while a check runs.
        var waiters: [CheckedContinuation<Verdict, Never>] = []
    }

    private static let timeout = Duration.seconds(2)
    private static let reuse = Duration.milliseconds(250)
    /// Waiting probes count toward the server's limit on requests. Those beyond this number get the previous verdict at once.
    private static let waitersMax = 64

    private let service: any NodeService
    private let state = Mutex(State())

    init(service: any NodeService) { self.service = service }

    func verdict() async -> Verdict {
        await withCheckedContinuation { (continuation: CheckedContinuation<Verdict, Never>) in self.enqueue(continuation) }
    }

    private func enqueue(_ continuation: CheckedContinuation<Verdict, Never>) {
        let now = ContinuousClock.now
        let isFirst = state.withLock { state -> Bool in
            let isFull = state.waiters.count >= Self.waitersMax
            if let last = state.last, now - last.at < (isFull ? Self.reuse + Self.timeout : Self.reuse) {
                continuation.resume(returning: last.verdict)
                return false
            }
            guard !isFull else {
                continuation.resume(returning: .notReady("\(Self.waitersMax) probes are already waiting; try again in a second"))
                return false
            }
            state.waiters.append(continuation)
            return state.waiters.count == 1
        }
        guard isFirst else { return }
        Task { self.finish(await self.check()) }
    }

    private func finish(_ verdict: Verdict) {
        state.withLock { state in
            state.last = (verdict, ContinuousClock.now)
            for waiter in state.waiters { waiter.resume(returning: verdict) }
            state.waiters = []
        }
    }

    private func check() async -> Verdict {
        let status = await service.status()
        guard status.state == "ready" else { return .notReady("the node is \(status.state); use another node") }
        guard status.pendingUpgrade == nil else { return .notReady("the cluster waits for every node to be upgraded; run `atoll status`") }
        guard !status.isLoading else { return .notReady("the node is loading its replicas; use another node") }
        guard !status.isDiskStalled else { return .notReady("the node's disk is stalled; use another node") }
        guard let failure = await service.catchUpWithCatalog(within: Self.timeout) else { return .ready }
        // The failure's own text names nodes and regions, which a caller without a token must not learn.
        if failure.code == .overloaded { return .notReady("the node is overloaded; use another node") }
        return .notReady("cannot catch up with a majority of the catalog's voters; run `atoll doctor`")
    }
}
