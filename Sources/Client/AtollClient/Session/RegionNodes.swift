package import APIClient
import APISchema
package import FileAPI
package import FileService
package import NIOCore
package import Primitives
import Synchronization

/// The nodes of a region that can have a session, with clients for each. The list is refreshed periodically from the serving node,
/// which cannot be queried once it has failed.
package final class RegionNodes: SessionNodes {
    /// A node as a mount uses it.
    package struct Node: Sendable {
        package let address: String
        /// For operations. It does not retry.
        package let client: APIClient
        /// For liveness probes, which must not queue behind operations.
        package let probe: APIClient
    }

    /// The most nodes that are remembered.
    private static let limit = 64
    private static let informantLimit = 4

    private struct State {
        /// The node that served last comes first.
        var addresses: [String]
        /// Nodes of any region, which are only asked where this region's nodes are.
        var informants: [String] = []
        var nodes: [String: Node] = [:]
    }

    package let region: String
    private let origin: APIClient
    private let endpoints: [String]
    private let state: Mutex<State>
    /// Gives each client its own stable order of nodes, so that the clients of a failed node spread over the others.
    private let seed: UInt64 = .random(in: 0 ... .max)

    /// `endpoints` are the addresses that the user has listed.
    package init(_ origin: APIClient, region: String, endpoints: [String] = []) {
        self.origin = origin
        self.region = region
        self.endpoints = endpoints
        state = Mutex(State(addresses: [origin.address]))
    }

    package var candidates: [any SessionNode] { state.withLock { $0.addresses }.map(node) }

    package func node(_ address: String) -> Node {
        state.withLock { state in
            if let known = state.nodes[address] { return known }
            var options = APIClientOptions(connectTimeout: .seconds(2), retryFor: .zero, connectionLimit: 256)
            options.streamsOperations = true
            let made = Node(
                address: address,
                client: origin.sibling(address, options: options),
                probe: origin.sibling(
                    address,
                    options: APIClientOptions(timeout: .seconds(5), connectTimeout: .seconds(1), retryFor: .zero, connectionLimit: 4)))
            state.nodes[address] = made
            return made
        }
    }

    /// Adopts a node's list of members. Nodes that it no longer lists move to the end, because they may return.
    package func learn(from address: String) async {
        if let members = try? await node(address).probe.members() { adopt(members, first: address) }
    }

    package func rediscover() async {
        let known = state.withLock { Set($0.addresses.prefix(Self.informantLimit) + $0.informants + endpoints) }
        await withDiscardingTaskGroup { group in
            for address in known {
                group.addTask { if let members = try? await self.node(address).probe.members() { self.adopt(members, first: nil) } }
            }
        }
    }

    package func replica(of volume: FilesystemID, insteadOf address: String, avoiding lost: NodeID) async -> (any SessionNode)? {
        let probe: APIClient = node(address).probe
        guard let present = try? await probe.status(), !present.hasReplica(of: volume), let report = try? await probe.filesystem(volume),
            let found = await probe.replicaAddress(for: report, from: present, avoiding: lost)
        else { return nil }
        return node(found)
    }

    private func rank(_ address: String) -> Int { "\(seed) \(address)".hashValue }

    private func adopt(_ members: [MemberReport], first: String?) {
        let named: [String] = Self.addresses(of: members, in: region, like: origin.address).sorted { rank($0) < rank($1) }
        let otherRegions = Set(members.map(\.region.name)).subtracting([region]).sorted()
        let informants = otherRegions.compactMap { Self.addresses(of: members, in: $0, like: origin.address).first }
        state.withLock { state in
            var seen: Set<String> = []
            let all = (first.map { [$0] } ?? []) + named + state.addresses
            state.addresses = Array(all.filter { seen.insert($0).inserted }.prefix(Self.limit))
            if !informants.isEmpty { state.informants = Array(informants.prefix(Self.informantLimit)) }
        }
    }

    /// The API addresses of the region's live members, sorted, for a client that was given `address`.
    static func addresses(of members: [MemberReport], in region: String, like address: String) -> [String] {
        members.filter { $0.region.name == region && ["alive", "suspect"].contains($0.status) }
            .compactMap { APIAddress.choose(from: $0.endpoints, like: address) }.sorted()
    }

    package func shutdown() async { await Self.shutDown(state.withLock { Array($0.nodes.values) }) }

    /// A failover that races with `shutdown` may create more clients, and an HTTP client traps if it is released while running.
    deinit {
        let nodes = state.withLock { Array($0.nodes.values) }
        Task { await RegionNodes.shutDown(nodes) }
    }

    private static func shutDown(_ nodes: [Node]) async {
        for node in nodes {
            await node.client.shutdown()
            await node.probe.shutdown()
        }
    }
}

extension RegionNodes.Node: SessionNode {
    package var isBalanced: Bool { NodeRoutes.isBalanced(address) }

    package func identity() async throws(FileFailure) -> NodeID { try await probe.status().node }

    package func holder(of session: SessionID) -> NodeID? { NodeRoutes.node(of: session, at: address) }

    package func open(_ filesystem: FilesystemID, options: SessionOptions, within: Duration) async throws(FileFailure) -> SessionID {
        do throws(FileFailure) { return try await client.openSession(filesystem, options: options, within: within) } catch {
            // The API refuses a deleted or excluded file system before the node's core does, and under its route's name.
            guard [.notFound, .notPermitted].contains(error.code) else { throw error }
            throw FileFailure(
                error.code, operation: FileFailure.Step.openSession.rawValue, object: error.object, cause: error.cause, hint: error.hint,
                reason: error.reason)
        }
    }

    package func close(_ session: SessionID) async { try? await client.closeSession(session, isPatient: false, within: .seconds(5)) }

    package func stream(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration, slack: Duration)
        async throws(FileFailure) -> FileReply?
    {
        try await client.stream(operation, session: session, payload: payload, within: within, slack: slack)
    }

    package func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration) async throws(FileFailure)
        -> FileReply
    {
        try await client.perform(operation, session: session, payload: payload, within: within)
    }

    package func status(of session: SessionID, within: Duration) async throws(FileFailure) -> FileValue {
        let request = Task { try await probe.perform(.sessionStatus, session: session, within: within).outcome.value }
        // The client's own allowance for the reply is 5 s, which is too long for a short probe.
        let timer = Task {
            try await Task.sleep(for: within * 2)
            request.cancel()
        }
        defer { timer.cancel() }
        do { return try await withTaskCancellationHandler(operation: { try await request.value }, onCancel: { request.cancel() }) } catch {
            if let failure = error as? FileFailure, !request.isCancelled { throw failure }
            throw FileFailure(
                .timedOut, operation: "probe", object: address, cause: "it did not answer in time", hint: "see `atoll status`")
        }
    }

    package func isReady(within limit: Duration) async -> Bool { await probe.isReady(by: .now + limit) }

    package func isReady(_ node: NodeID, within limit: Duration) async -> Bool {
        await (isBalanced ? probe.directed(to: node) : probe).isReady(by: .now + limit)
    }

    package func breakOff() { client.breakOff() }
}
