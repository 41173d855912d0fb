import APISchema
import AtollClient
import FileAPI
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import Primitives
import Synchronization

/// HTTP servers on loopback that act as the nodes of one region and serve one volume, `data`. It can also be opened as a
/// network file system, whose changes only that session sees.
final class FakeCluster: Sendable {
    static let token = "token-of-the-test"
    static let id = "id-of-the-test"

    struct Node {
        var address = ""
        var isAlive = true
        /// What its fingerprint is made of. Nil for a server that returns none.
        var identity: (node: NodeID, cluster: String)?
        var hasReceivedToken = false
        var channels: [any Channel] = []
        var sessions: [UInt64: FakeVolume.Session] = [:]
    }

    struct State {
        var nodes: [Node] = []
        /// The voters in the volume's report. Every node serves sessions, as if it forwarded them.
        var replicas: [NodeID] = []
        var volume = FakeVolume()
        /// Operations that match are answered with `overloaded`, so that the client keeps retrying them.
        var stalls: (@Sendable (FileOperation) -> Bool)?
        var stalled = 0
        /// Operations that match fail with `noSpace`.
        var refuses: (@Sendable (FileOperation) -> Bool)?
        /// The paths that the last closed session saw, without the root.
        var pathsAtClose: [FilePath]?
        var requests: [String] = []
    }

    let state = Mutex(State())
    var addresses: [String] { state.withLock { $0.nodes.map(\.address) } }
    var committed: [String] { state.withLock { $0.volume.committed } }
    var sessions: Int { state.withLock { $0.nodes.map(\.sessions.count).reduce(0, +) } }

    static func run(nodes count: Int = 2, _ body: (FakeCluster) async throws -> Void) async throws {
        let cluster = FakeCluster()
        defer { for channel in cluster.state.withLock({ $0.nodes.flatMap(\.channels) }) { channel.close(promise: nil) } }
        cluster.state.withLock { $0.nodes = Array(repeating: Node(), count: count) }
        for node in 0..<count { try await cluster.start(node) }
        try await body(cluster)
    }

    /// A session on the first node that is alive.
    func open(_ options: Client.Options = Client.Options()) async throws -> Volume {
        try await Client.connect(endpoints: addresses, token: Self.token, options: options).openVolume("data")
    }

    /// A dead node has no sessions and closes each connection without a reply. It keeps its port, so that no other test takes it.
    func kill(_ node: Int) {
        let connections = state.withLock { state in
            (state.nodes[node].isAlive, state.nodes[node].sessions) = (false, [:])
            return state.nodes[node].channels.filter { $0.parent != nil }
        }
        for channel in connections { channel.close(promise: nil) }
    }

    private func start(_ node: Int) async throws {
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    self.state.withLock { $0.nodes[node].channels.append(channel) }
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(Handler(self, node))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        let address = "127.0.0.1:\(listener.localAddress!.port!)"
        state.withLock { $0.nodes[node] = Node(address: address, identity: (NodeID(UInt64(node + 1)), Self.id), channels: [listener]) }
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let cluster: FakeCluster
        private let node: Int
        private var head: HTTPRequestHead?
        private var body: [UInt8] = []

        init(_ cluster: FakeCluster, _ node: Int) {
            self.cluster = cluster
            self.node = node
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head): (self.head, body) = (head, [])
            case .body(let bytes): body += bytes.readableBytesView
            case .end:
                guard let (status, bytes) = cluster.reply(to: head!, body, on: node) else { return context.close(promise: nil) }
                var headers: HTTPHeaders = ["content-length": "\(bytes.count)", APIHeader.cost: OperationCost().header]
                if let identity = cluster.state.withLock({ [node] in $0.nodes[node].identity }) {
                    headers.add(name: APIHeader.fingerprint, value: NodeReport.fingerprint(of: identity.node, in: identity.cluster))
                }
                let response = HTTPResponseHead(version: .http1_1, status: HTTPResponseStatus(statusCode: status), headers: headers)
                context.write(wrapOutboundOut(.head(response)), promise: nil)
                context.write(wrapOutboundOut(.body(.byteBuffer(ByteBuffer(bytes: bytes)))), promise: nil)
                context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
            }
        }
    }

    /// Nil if the node is dead.
    private func reply(to head: HTTPRequestHead, _ body: [UInt8], on node: Int) -> (Int, [UInt8])? {
        state.withLock { state -> (Int, [UInt8])? in
            guard state.nodes[node].isAlive else { return nil }
            if head.headers.contains(name: "authorization") { state.nodes[node].hasReceivedToken = true }
            if head.uri == "/healthz" || head.uri == "/readyz" { return (200, []) }
            state.requests.append(head.uri)
            do {
                let bytes = try state.route(head, body, node)
                return state.nodes[node].isAlive ? (200, bytes) : nil
            } catch {
                let failure = error as? FileFailure ?? FakeVolume.failure(.invalid)
                return (failure.httpStatus, json { failure.write(to: &$0) })
            }
        }
    }
}

extension FakeCluster.State {
    fileprivate mutating func route(_ head: HTTPRequestHead, _ body: [UInt8], _ node: Int) throws -> [UInt8] {
        guard head.headers["authorization"] == ["Bearer \(FakeCluster.token)"] else { throw FakeVolume.failure(.permissionDenied) }
        let url = URLComponents(string: head.uri)!
        let path = url.path.split(separator: "/").dropFirst().map(String.init)
        let query = Dictionary(uniqueKeysWithValues: (url.queryItems ?? []).map { ($0.name, $0.value ?? "") })
        let region = RegionID("here")
        switch (path[0], path.count) {
        case ("status", 1):
            var report = NodeReport(
                node: NodeID(UInt64(node + 1)), region: region, cluster: "fake", version: "0", state: "ready", process: 1, uptimeSeconds: 1,
                dataDirectory: "", endpoints: [], groups: [])
            report.clusterID = FakeCluster.id
            return json { report.write(to: &$0) }
        case ("members", 1):
            let members = nodes.enumerated().map { index, node in
                MemberReport(
                    id: NodeID(UInt64(index + 1)), region: region, status: "alive", incarnation: 1, roundTripMilliseconds: nil,
                    endpoints: [Endpoint(name: "http", address: node.address)], diskBytes: nil, freeBytes: nil)
            }
            return json { $0.object { $0.field("members", members) } }
        case ("filesystems", 1), ("filesystems", 2):
            let id = query["kind"] == "nfs" ? FilesystemID(kind: .nfs, high: 1, low: 2) : FakeVolume.id
            let report = FilesystemReport(
                id: id, name: "data", environment: "main", region: region, location: "", durability: "",
                created: WallTime(nanoseconds: 0), createdBy: "", owner: nil, group: GroupID(1), voters: replicas, learners: [])
            if path.count == 2 { return json { report.write(to: &$0) } }
            let found = query["name", default: "data"] == "data" ? [report] : []
            return json { $0.object { $0.field("filesystems", found) } }
        case ("filesystems", 3):
            let id = volume.next()
            nodes[node].sessions[id] = volume.session(at: try SessionOptions(json: try JSONParser.parse(body)).startsAt)
            return json { $0.object { $0.field("session", identifier: id) } }
        case ("sessions", 2):
            pathsAtClose = nodes[node].sessions.removeValue(forKey: UInt64(path[1])!)?.files.keys.filter { !$0.isRoot }
            return []
        case ("sessions", 3):
            let operation =
                if let handle = query["handle"] {
                    FileOperation.write(handle: HandleID(UInt64(handle)!), offset: UInt64(query["offset"]!)!)
                } else {
                    try FileOperation(json: try JSONParser.parse(body))
                }
            return try perform(operation, body, UInt64(path[1])!, node)
        default: throw FakeVolume.failure(.notFound)
        }
    }

    private mutating func perform(_ operation: FileOperation, _ body: [UInt8], _ id: UInt64, _ node: Int) throws -> [UInt8] {
        guard var session = nodes[node].sessions[id] else {
            throw FileFailure(.badHandle, operation: "perform", object: "session \(id)", cause: "it has ended", reason: .sessionEnded)
        }
        if case .sequenced(let change, _) = operation { return try perform(change, body, id, node) }
        if stalls?(operation) == true {
            stalled += 1
            throw FakeVolume.failure(.overloaded)
        }
        if refuses?(operation) == true { throw FakeVolume.failure(.noSpace) }
        // A failed operation may have changed the session too.
        defer { nodes[node].sessions[id] = session }
        let (value, data) = try volume.perform(operation, body, in: &session)

        return data ?? json { FileOutcome(value: value, cost: OperationCost()).write(to: &$0) }
    }
}

private func json(_ body: (inout JSONWriter) -> Void) -> [UInt8] { Array(JSONWriter.text(body).utf8) }

/// Polls until the condition holds; false after 30 seconds.
func eventually(_ condition: () async -> Bool) async -> Bool {
    let end = ContinuousClock.now + .seconds(30)
    while await !condition() {
        guard .now < end else { return false }
        try? await Task.sleep(for: .milliseconds(5))
    }
    return true
}

/// The code of the error that `body` throws; nil if it succeeds.
func code<Value>(_ body: () async throws -> Value) async -> AtollError.Code? {
    do {
        _ = try await body()
        return nil
    } catch {
        return (error as? AtollError)?.code ?? AtollError.Code(rawValue: "\(error)")
    }
}

/// Bytes in which every offset shows: no window equals another.
func sample(_ count: Int) -> Data {
    let block = Data((0..<251).map { UInt8($0) })
    var data = Data()
    while data.count < count { data += block }
    return Data(data.prefix(count))
}
