import AtollClient
import Catalog
import FileAPI
import FileService
import Foundation
import NIOCore
import Namespace
import NodeCore
import Primitives

/// A `TestCluster` that real client code can call. One thread runs its virtual time, and decides from a seed when each request
/// arrives and which requests and replies are lost. The first region has `nearNodes` nodes, between which clients fail over.
final class InProcessCluster: @unchecked Sendable {
    enum Fault {
        /// The caller gets an error at once; the request still arrives, later.
        case lateRequest
        case lostReply
        /// The caller waits until `breakConnections` or the node's death. Meanwhile the request is executed, or never arrives.
        case silence(arrives: Bool)
        /// The node executes the request and dies before it replies.
        case deathAfterExecution
        /// The node dies this long after the request has arrived.
        case death(after: Duration)
    }

    private struct Call {
        let node: Int
        let id: RequestID
        /// Stands for its mount.
        let token: TestToken
        var fault: Fault?
        var caller: CheckedContinuation<Result<(Reply, [UInt8]?), FileFailure>, Never>?
    }

    static let unreachable = FileFailure(.unavailable, operation: "POST", object: "node", cause: "the connection broke")

    let volume: FilesystemID
    let nearNodes: Int
    private let cluster: TestCluster
    private let lock = NSLock()
    private var generator: SeededGenerator
    private var calls: [Call] = []
    private var silenced: [Call] = []
    private var timeline: [(at: Instant, action: (InProcessCluster) -> Void)] = []
    private var choose: (FileOperation, inout SeededGenerator) -> Fault? = { _, _ in nil }
    private var isStopped = false
    private var deathCount = 0
    private var clockOffset: Int64 = 0
    private var tokens: [ObjectIdentifier: TestToken] = [:]
    /// Nodes stay down while this is false.
    private var restartsNodes = true

    init(seed: UInt64, keptVersions: UInt32 = 1_000, mutant: NodeMutant? = nil, nearNodes: Int = 2) throws {
        self.nearNodes = nearNodes
        generator = SeededGenerator(seed: seed)
        cluster = TestCluster(
            [.init(name: "eu", nodes: nearNodes), .init(name: "us", nodes: 1), .init(name: "ap", nodes: 1)], roundTrip: { _, _ in 20 },
            seed: seed,
            settings: { ($0.mutant, $0.snapshotEntries) = (mutant, 16) })
        precondition(cluster.settle())
        volume = try cluster.create(.volume, "v", region: "us", on: nearNodes, keptVersions: keptVersions)
        cluster.run(for: .seconds(10))
        cluster.storeTime = { [unowned self] _ in .microseconds(200 + generator.below(4_000)) }
        Thread { [self] in while advance() {} }.start()
    }

    /// The node of the last region. No fault reaches it but those that are injected into its requests.
    var farNode: Int { nearNodes + 1 }
    var now: Instant { paused { $0.now } }

    /// Its primary is the second region.
    func createNetworkFileSystem(quota: UInt64) throws -> FilesystemID {
        try paused { cluster in
            var options = FilesystemOptions()
            options.quotaBytes = quota
            defer { cluster.run(for: .seconds(10)) }
            return try cluster.create(.nfs, "n", region: "us", on: nearNodes, options: options)
        }
    }

    /// The next probe of a session never returns. Guarded by `lock`.
    var freezesNextProbe = false
    /// Clients take this node's address for a load balancer's. Guarded by `lock`.
    var balancer: Int?
    /// The nodes that clients have asked for their identity, as they do before each attempt to fail over. Guarded by `lock`.
    var identified: [Int] = []

    var deaths: Int { lock.withLock { deathCount } }

    func stop() { lock.withLock { isStopped = true } }

    /// Runs `body` while virtual time stands still, except as `body` advances it.
    @discardableResult
    func paused<Value>(_ body: (TestCluster) throws -> Value) rethrows -> Value { try lock.withLock { try body(cluster) } }

    /// `choose` sees each operation without its sequence mark.
    func inject(_ choose: @escaping (FileOperation, inout SeededGenerator) -> Fault?) { lock.withLock { self.choose = choose } }

    /// Injects `fault` into the next operation that matches.
    func injectOnce(_ fault: Fault, where matches: @escaping (FileOperation) -> Bool) {
        var isDone = false
        inject { operation, _ in matches(operation) && !exchange(&isDone, with: true) ? fault : nil }
    }

    /// Kills all nodes of the first region. They restart at once, or with `restart`.
    func killRegion(restarts: Bool = true) {
        lock.withLock {
            restartsNodes = restarts
            for node in 0..<nearNodes { kill(node) }
        }
    }

    var hasSilencedCall: Bool { lock.withLock { !silenced.isEmpty } }

    /// Fails the calls to the first region.
    func breakConnections() { lock.withLock { for node in 0..<nearNodes { failCalls(to: node) } } }

    /// Moves the wall clocks on, and lets the cluster run for a moment in each hour.
    func pass(hours: Int) { for _ in 0..<hours { stepClocks(by: 3_600) } }

    func stepClocks(by seconds: Int64) {
        paused { cluster in
            clockOffset += seconds
            for node in 0...farNode where cluster.hosts[node].isUp { cluster.setClock(of: node, offBy: clockOffset) }
            cluster.run(for: .seconds(12))
        }
    }

    func restart() { lock.withLock { restartsNodes = true } }

    /// Cuts the first region off from the others, for a span of virtual time.
    func isolate(for span: Duration) {
        lock.withLock {
            cluster.cut = { [nearNodes] in ($0 < nearNodes) != ($1 < nearNodes) }
            timeline.append((cluster.now + span, { $0.cluster.cut = { _, _ in false } }))
        }
    }

    /// The volume as a node of another region has it, once that has `version`.
    func state(atLeast version: VersionID = VersionID(0)) -> NamespaceState {
        paused { cluster in
            precondition(cluster.run(for: .seconds(120)) { cluster.hosts[nearNodes].state.namespace(of: volume)!.version >= version })
            return cluster.hosts[nearNodes].state.namespace(of: volume)!
        }
    }

    /// The content of a file in a tree, from the disks of the other regions; nil if there is no such file.
    func content(of path: String, in tree: NamespaceTree) -> [UInt8]? {
        guard let id = try? tree.walk(FilePath(path)!, followLast: false).inode, let size = tree.inode(id)?.size else { return nil }
        var bytes = (try? tree.inlineContent(of: id)) ?? []
        bytes += [UInt8](repeating: 0, count: Int(size) - bytes.count)
        paused { cluster in
            for extent in (try? tree.extents(of: id, in: 0..<max(1, size))) ?? [] {
                let chunk = cluster.hosts[nearNodes].chunks[extent.chunk.id] ?? cluster.hosts[farNode].chunks[extent.chunk.id] ?? []
                let part = chunk.dropFirst(Int(extent.chunkOffset)).prefix(Int(extent.length))
                bytes.replaceSubrange(Int(extent.offset)..<Int(extent.offset) + part.count, with: part)
            }
        }
        return bytes
    }

    // MARK: The thread

    private func advance() -> Bool {
        let (isBusy, goesOn) = lock.withLock {
            cluster.run(for: .milliseconds(1)) { calls.contains { cluster.hosts[$0.node].replies[$0.id] != nil } }
            for call in calls {
                if let reply = cluster.hosts[call.node].replies.removeValue(forKey: call.id) { end(call.id, call.node, reply) }
            }
            let due = timeline.filter { $0.at <= cluster.now }
            timeline.removeAll { $0.at <= cluster.now }
            for item in due { item.action(self) }
            if isStopped { for node in 0...farNode { failCalls(to: node) } }
            return (!calls.isEmpty, !isStopped)
        }
        usleep(isBusy ? 1 : 200)
        return goesOn
    }

    private func end(_ id: RequestID, _ node: Int, _ reply: Reply) {
        guard let index = calls.firstIndex(where: { $0.id == id && $0.node == node }) else { return }
        let call = calls.remove(at: index)
        var bytes: [UInt8]?
        if case .outcome(_, let buffer?) = reply { bytes = cluster.hosts[node].buffers.removeValue(forKey: buffer) }
        switch call.fault {
        case .deathAfterExecution?:
            kill(node)
            call.caller?.resume(returning: .failure(Self.unreachable))
        case .silence?: silenced.append(call)
        case .lostReply?: call.caller?.resume(returning: .failure(Self.unreachable))
        default: call.caller?.resume(returning: .success((reply, bytes)))
        }
    }

    private func kill(_ node: Int) {
        guard cluster.hosts[node].isUp else { return }
        cluster.fail(node)
        deathCount += 1
        failCalls(to: node)
        scheduleRestart(node)
    }

    private func scheduleRestart(_ node: Int) {
        timeline.append(
            (
                cluster.now + .milliseconds(150 + generator.below(200)),
                { $0.restartsNodes ? $0.cluster.restart(node) : $0.scheduleRestart(node) }
            ))
    }

    private func failCalls(to node: Int, of token: TestToken? = nil) {
        func isMeant(_ call: Call) -> Bool { call.node == node && (token == nil || call.token === token) }
        for call in calls + silenced where isMeant(call) { call.caller?.resume(returning: .failure(Self.unreachable)) }
        silenced.removeAll(where: isMeant)
        calls.removeAll(where: isMeant)
    }

    fileprivate func call(
        _ node: Int, _ token: TestToken, _ operation: FileOperation?, payload: [UInt8]? = nil,
        _ make: (RequestID, Payload?, Instant) -> Event
    ) async throws(FileFailure) -> (Reply, [UInt8]?) {
        let (reply, bytes) = try await withCheckedContinuation { caller in
            lock.withLock {
                let host = cluster.hosts[node]
                guard host.isUp, !isStopped else {
                    return caller.resume(returning: Result<(Reply, [UInt8]?), FileFailure>.failure(Self.unreachable))
                }
                var plain = operation
                if case .sequenced(let inner, _) = operation { plain = inner }
                if case .mount(.ifNamed(_, let inner)) = plain { plain = inner }
                var call = Call(
                    node: node, id: RequestID(host.nextRequest), token: token, fault: plain.flatMap { choose($0, &generator) },
                    caller: caller)
                host.nextRequest += 1
                if case .silence(arrives: false)? = call.fault { return silenced.append(call) }
                var delay = Duration.microseconds(generator.below(500))
                if case .lateRequest? = call.fault {
                    delay = .milliseconds(generator.below(400))
                    call.caller.take()?.resume(returning: .failure(Self.unreachable))
                }
                if case .death(let span)? = call.fault { timeline.append((cluster.now + delay + span, { $0.kill(node) })) }
                cluster.post(make(call.id, payload.map(host.insert), cluster.now + delay), to: node, after: delay)
                calls.append(call)
            }
        }.get()
        if case .failed(let failure) = reply { throw failure }
        return (reply, bytes)
    }

    // MARK: Clients

    /// A session as a mount opens it, by default of the volume. It continues what `journal` has saved.
    func endpoint(
        on node: Int = 0, of filesystem: FilesystemID? = nil, readOnly: Bool = false, journal: JournalFile? = nil, claim: UInt64 = 0,
        commitsWhenSilent: Bool = false, log: @escaping @Sendable (String) -> Void = { _ in }
    ) async throws -> SessionEndpoint {
        let filesystem = filesystem ?? volume
        var options = SessionOptions(readOnly: readOnly, idleLimit: .seconds(86_400))
        (options.keepsNumbers, options.keepsSnapshot, options.claim) = (true, filesystem.kind == .volume, claim)
        if commitsWhenSilent { options.silentCommitMessage = "silent" }
        if filesystem.kind == .nfs { (options.attributeCache, options.asksOnce) = (.zero, true) }
        let indices = node < nearNodes ? (0..<nearNodes).map { (node + $0) % nearNodes } : [node]
        let token = TestToken()
        let nodes = Nodes(region: "test", candidates: indices.map { Node(cluster: self, index: $0, token: token) })
        let first = nodes.candidates[0]
        let rebuilt = try await journal?.recover(on: first, of: filesystem, options: options).session
        let session = if let rebuilt { rebuilt } else { try await first.open(filesystem, options: options, within: .seconds(30)) }
        let close = FileOperation.close(handle: .longestOpen, abandon: false)
        while rebuilt != nil, (try? await first.perform(close, session: session, payload: nil, within: .seconds(30))) != nil {}
        guard case .session(let status) = try await first.status(of: session, within: .seconds(30)) else { throw Self.unreachable }
        let link = SessionEndpoint.Link(generation: 1, node: first, nodeID: try await first.identity(), session: session)
        let endpoint = SessionEndpoint(
            nodes, filesystem, options, link: link, status: status, timeoutPolicy: .block, spool: journal?.spool, journalFile: journal,
            delegate: Delegate(write: log))
        lock.withLock { tokens[ObjectIdentifier(endpoint)] = token }
        await endpoint.maintainCheckpoint()
        return endpoint
    }

    /// The cluster that made `endpoint`.
    static func of(_ endpoint: SessionEndpoint) -> InProcessCluster {
        guard let node = endpoint.link.node as? Node else { preconditionFailure("the session is not on an in-process node") }
        return node.cluster
    }

    /// Gives a mount a new token. Returns false if the mount keeps the old one for now. `forgetsOld` plants a fault: the mount does not
    /// name the token that it had.
    @discardableResult
    func rotateToken(of endpoint: SessionEndpoint, forgetsOld: Bool = false) async -> Bool {
        let token = lock.withLock { tokens[ObjectIdentifier(endpoint)]! }
        let former = forgetsOld ? TestToken().digest : token.digest
        return (try? await endpoint.replaceToken(former, isRefused: false) { token.replace() }) != nil
    }

    private struct Delegate: SessionDelegate {
        let role = "mount"
        let write: @Sendable (String) -> Void

        func log(_ message: String) { write(message) }
    }

    private struct Nodes: SessionNodes {
        let region: String
        let candidates: [any SessionNode]

        func learn(from address: String) async {}
        func rediscover() async {}
        func shutdown() async {}
    }

    private struct Node: SessionNode {
        let cluster: InProcessCluster
        let index: Int
        let token: TestToken

        var address: String { "node\(index + 1)" }

        var isBalanced: Bool { cluster.lock.withLock { cluster.balancer == index } }

        func identity() async throws(FileFailure) -> NodeID {
            cluster.lock.withLock { cluster.identified.append(index) }
            return NodeID(UInt64(index) + 1)
        }

        func open(_ filesystem: FilesystemID, options: SessionOptions, within: Duration) async throws(FileFailure) -> SessionID {
            let options = try token.authorized(options)
            let (reply, _) = try await cluster.call(index, token, nil) { id, _, now in
                .openSession(id, filesystem, options, deadline: now + within)
            }
            guard case .session(let id) = reply else { throw InProcessCluster.unreachable }
            return id
        }

        func close(_ session: SessionID) async {
            if token.owns(session) { cluster.paused { $0.post(.closeSession(session), to: index, after: .zero) } }
        }

        func stream(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration, slack: Duration)
            async throws(FileFailure) -> FileReply?
        {
            try await perform(operation, session: session, payload: payload, within: within)
        }

        func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration) async throws(FileFailure)
            -> FileReply
        {
            guard token.owns(session) else { throw TestToken.denied(session) }
            let (reply, bytes) = try await cluster.call(index, token, operation, payload: payload.map { Array(buffer: $0) }) {
                id, payload, now in
                .operation(id, session, operation, payload: payload, deadline: now + within)
            }
            guard case .outcome(var outcome, _) = reply else { throw InProcessCluster.unreachable }
            if case .layouts(let layouts) = outcome.value { outcome.value = .layouts(TestHolders.signed(layouts)) }
            return (outcome, bytes.map { ByteBuffer(bytes: $0) })
        }

        func status(of session: SessionID, within: Duration) async throws(FileFailure) -> FileValue {
            // A probe has a connection of its own, which `breakOff` leaves alone.
            if cluster.lock.withLock({ exchange(&cluster.freezesNextProbe, with: false) }) {
                try? await Task.sleep(for: .seconds(3_600))
                throw InProcessCluster.unreachable
            }
            return try await perform(.sessionStatus, session: session, payload: nil, within: within).outcome.value
        }

        /// As `/readyz` does, it asks for an unknown file system, which takes a majority of the catalog. An idle leader that is cut off
        /// still calls itself the leader.
        func isReady(within: Duration) async -> Bool {
            do throws(FileFailure) {
                _ = try await cluster.call(index, TestToken(), nil) { id, _, now in
                    .openSession(id, FilesystemID(kind: .nfs, high: 0, low: 0), SessionOptions(readOnly: true), deadline: now + within)
                }
                return true
            } catch { return error.code == .notFound }
        }

        func breakOff() { cluster.lock.withLock { cluster.failCalls(to: index, of: token) } }
    }
}
