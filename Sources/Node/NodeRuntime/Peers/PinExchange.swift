import NodeCore
import Primitives
import Storage
import Synchronization
import Transport

/// Pins, in this node's store, the chunks that any node uses without a committed reference.
///
/// The grace period protects such chunks by their age. `GarbageCollector` can skip it if every node answers here instead. A node
/// answers after its requests in flight have ended and its logs are applied; its sessions then hold all that is uncommitted.
final class PinExchange: Sendable {
    /// Bound of each wait of a node that answers.
    private static let settleLimit: Duration = .seconds(5)
    /// Bound of the wait for all answers.
    private static let answerLimit: Duration = .seconds(15)
    /// After a restart, mounts need this long to restore their uncommitted changes in new sessions.
    private static let restartPause: Duration = .seconds(60)
    /// Requests of peers that are answered at the same time.
    private static let servingLimit = 256

    private struct Answer {
        var received: UInt32 = 0
        var expected: UInt32?
        var problem = ""
        var isOver: Bool { !problem.isEmpty || received == expected }
    }
    private struct State {
        /// Random, so that an answer to an earlier process is ignored.
        var token: UInt64 = 0
        var answers: [NodeID: Answer] = [:]
        var serving = 0
    }

    private let store: ChunkStore
    private let network: PeerNetwork
    private let loop: NodeLoop
    /// Holds the NFS server's journals of uncommitted changes, one per volume.
    private let journalDirectory: String
    private let executor = BoundedExecutor(label: "atoll.pins", width: 1)
    private let state = Mutex(State())

    init(store: ChunkStore, network: PeerNetwork, loop: NodeLoop, journalDirectory: String) {
        self.store = store
        self.network = network
        self.loop = loop
        self.journalDirectory = journalDirectory
    }

    // MARK: Requesting

    /// Pins what this node and `peers` use. Returns, by node, why an answer is missing or incomplete. One call at a time.
    func pin(own: NodeID, peers: [NodeID]) async -> [NodeID: String] {
        let positions = await loop.read { $0.appliedPositions }
        let token = UInt64.random(in: 1 ... .max)
        state.withLock { state in
            state.token = token
            state.answers = [:]
            for node in peers + [own] { state.answers[node] = Answer() }
        }
        for peer in peers where !send(.request(token: token, positions), to: peer) {
            received(.end(token: token, parts: 0, problem: "is unreachable"), from: peer)
        }
        await answer(token, positions) { [self] message in
            received(message, from: own)
            return true
        }
        _ = await pollUntil(within: Self.answerLimit) { [self] in
            state.withLock { $0.answers.values.allSatisfy { $0.isOver } }
        }
        return state.withLock { state -> [NodeID: String] in
            var problems: [NodeID: String] = [:]
            for (node, answer) in state.answers {
                if !answer.problem.isEmpty { problems[node] = answer.problem }
                if !answer.isOver { problems[node] = "did not answer" }
            }
            state.answers = [:]
            return problems
        }
    }

    func received(_ message: PinMessage, from node: NodeID) {
        switch message {
        case .request(let token, let positions): serve(token, positions, for: node)
        case .chunks(let token, let ids):
            // A touch can wait for the disk.
            executor.run { [self] in
                store.touch(ids)
                update(node, token) { $0.received += 1 }
            }
        case .end(let token, let parts, let problem):
            update(node, token) { answer in
                answer.expected = parts
                answer.problem = problem
            }
        }
    }

    private func update(_ node: NodeID, _ token: UInt64, _ change: @Sendable (inout Answer) -> Void) {
        state.withLock { state in
            guard state.token == token, var answer = state.answers[node] else { return }
            change(&answer)
            state.answers[node] = answer
        }
    }

    // MARK: Answering

    private func send(_ message: PinMessage, to node: NodeID) -> Bool {
        network.send(to: node, lane: .control, header: message.frameHeader) == .accepted
    }

    private func serve(_ token: UInt64, _ positions: [LogPosition], for node: NodeID) {
        let isAdmitted = state.withLock { state -> Bool in
            guard state.serving < Self.servingLimit else { return false }
            state.serving += 1
            return true
        }
        guard isAdmitted else { return }
        Task { [self] in
            await answer(token, positions) { [self] message in
                await pollUntil(within: Self.settleLimit) { [self] in send(message, to: node) }
            }
            state.withLock { $0.serving -= 1 }
        }
    }

    /// Sends the chunks of the sessions even if the node has not settled: pinning them never hurts.
    private func answer(_ token: UInt64, _ positions: [LogPosition], deliver: @Sendable (PinMessage) async -> Bool) async {
        let problem = await settle(positions)
        var chunks = await loop.read { $0.sessionChunks }
        var parts: UInt32 = 0
        while let ids = chunks.next(limit: PinMessage.chunkLimit) {
            await Task.yield()
            guard !ids.isEmpty else { continue }
            guard await deliver(.chunks(token: token, ids)) else { return }
            parts += 1
        }
        _ = await deliver(.end(token: token, parts: parts, problem: problem))
    }

    /// Waits until only sessions hold uncommitted chunks. Returns why that is not so, or an empty string.
    private func settle(_ positions: [LogPosition]) async -> String {
        let loop = self.loop
        guard await pollUntil(within: Self.settleLimit, { await loop.read { !$0.isLoading } }) else {
            return "is still loading its replicas"
        }
        let requests = await loop.read { $0.chunkRequests }
        let haveEnded = await pollUntil(within: Self.settleLimit) { await loop.read { $0.haveEnded(requests) } }
        guard haveEnded else { return "has a slow request in flight" }
        let proposals = await loop.read { $0.proposalsInFlight }
        let areAnswered = await pollUntil(within: Self.settleLimit) { await loop.read { $0.haveEnded(proposals: proposals) } }
        guard areAnswered else { return "has a slow commit in flight" }
        let ends = await loop.read { $0.logEnds }
        let wanted = ends + positions
        let isApplied = await pollUntil(within: Self.settleLimit) { await loop.read { $0.hasApplied(wanted) } }
        guard isApplied else { return "has a replica that lags" }
        guard let names = try? RecordFile.names(in: journalDirectory) else { return "cannot list \(journalDirectory)" }
        let restored: [FilesystemID] = await loop.read { $0.journaledVolumes }
        let journals: [FilesystemID] = names.compactMap { FilesystemID($0) }
        if let volume = journals.first(where: { !restored.contains($0) }) {
            return "has not restored the changes made over NFS to volume \(volume)"
        }
        let uptime = await loop.read { $0.timeSinceStart }
        return store.hadPacksAtOpen && uptime < Self.restartPause ? "restarted less than a minute ago" : ""
    }
}

/// Tests a condition every 20 ms. Returns false if it did not hold within the limit.
func pollUntil(within limit: Duration, _ condition: @Sendable () async -> Bool) async -> Bool {
    let end = ContinuousClock.now + limit
    while await !condition() {
        guard ContinuousClock.now < end, !Task.isCancelled else { return false }
        try? await Task.sleep(for: .milliseconds(20))
    }
    return true
}
