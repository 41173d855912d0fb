package import APIClient
package import APISchema
package import Console
import FileAPI
import Foundation
import Primitives

/// The nodes that a verb about the whole cluster asks: those of a local cluster, by its files, or those
/// that a node knows which `--endpoint` or the environment names.
package struct ClusterNodes: Sendable {
    package let nodes: [ClusterFile.Node]
    package let regions: [String]
    /// Nil where the cluster is not on this machine.
    package let local: Local?
    /// Of a cluster elsewhere: what the node that was named knows.
    package let seen: Seen?
    private let token: String

    package struct Local: Sendable {
        package let file: ClusterFile
        package let directory: ClusterDirectory

        package init(file: ClusterFile, directory: ClusterDirectory) {
            self.file = file
            self.directory = directory
        }
    }

    package struct Seen: Sendable {
        package let by: String
        package let cluster: String
        package let catalog: [CatalogNodeReport]
        package let members: [MemberReport]
        /// The nodes that are asked through the endpoint, which may be a load balancer, because their own addresses are out of reach.
        var relayed: Set<UInt64> = []
    }

    package static func find(_ options: any ClusterSelection, _ operation: String) async throws -> ClusterNodes {
        if let remote = try await RemoteEndpoint.named(by: options, operation) { return try await ask(remote, operation) }
        let directory = ClusterDirectory(options)
        return ClusterNodes(try ClusterFile.require(directory, operation), directory)
    }

    package init(_ file: ClusterFile, _ directory: ClusterDirectory) {
        nodes = file.nodes
        regions = file.regions
        local = Local(file: file, directory: directory)
        seen = nil
        token = (try? TokenFile.first(directory.tokenFile)) ?? ""
    }

    private init(nodes: [ClusterFile.Node], seen: Seen, token: String) {
        self.nodes = nodes
        regions = nodes.reduce(into: []) { if !$0.contains($1.region) { $0.append($1.region) } }
        local = nil
        self.seen = seen
        self.token = token
    }

    /// All nodes that one node knows, with the addresses that it knows them by.
    private static func ask(_ remote: RemoteEndpoint, _ operation: String) async throws -> ClusterNodes {
        let options = APIClientOptions(timeout: .seconds(5), connectTimeout: .seconds(3), retryFor: .zero)
        let client = APIClient(address: remote.address, token: remote.token, options: options)
        let result: Result<ClusterNodes, any Error>
        do {
            let nodes = try await telling(operation, to: remote) {
                let report = try await client.status()
                let answerer = client.directed(to: report.node)
                let catalog = try await answerer.nodes().filter { $0.state != "removed" }.sorted { $0.id < $1.id }
                guard !catalog.isEmpty else { throw withoutCatalog(report, remote, operation) }
                var seen = Seen(
                    by: catalog.first { $0.id == report.node }?.name ?? "\(report.node)", cluster: report.cluster, catalog: catalog,
                    members: try await answerer.members())
                seen.relayed = await relayed(seen, besides: report, through: answerer)
                return ClusterNodes(
                    nodes: catalog.map { node in
                        func address(_ name: String) -> String { node.endpoints.first { $0.name == name }?.address ?? "-" }
                        let api = APIAddress.choose(from: node.endpoints, like: remote.address) ?? "-"
                        return ClusterFile.Node(
                            id: node.id.rawValue, name: node.name, region: node.region.name, peer: address("peer"),
                            gossip: address("gossip"), http: seen.relayed.contains(node.id.rawValue) ? remote.address : api,
                            nfs: address("nfs"))
                    }, seen: seen, token: remote.token)
            }
            result = .success(nodes)
        } catch {
            result = .failure(error)
        }
        await client.shutdown()
        return try result.get()
    }

    /// The node that has answered is one of them, whatever address it gives itself.
    private static func relayed(_ seen: Seen, besides report: NodeReport, through client: APIClient) async -> Set<UInt64> {
        await withTaskGroup(of: UInt64?.self) { group in
            for member in seen.members where member.id != report.node && member.status == "alive" {
                let address = APIAddress.choose(from: member.endpoints, like: client.address)
                group.addTask {
                    let isRelayed = try? await Bounded.run(.seconds(3)) {
                        await client.isOnlyRoute(to: member.id, at: address, in: report.clusterID)
                    }
                    return isRelayed == true ? member.id.rawValue : nil
                }
            }
            var relayed: Set<UInt64> = [report.node.rawValue]
            for await case let node? in group { relayed.insert(node) }
            return relayed
        }
    }

    private static func withoutCatalog(_ report: NodeReport, _ remote: RemoteEndpoint, _ operation: String) -> CommandFailure {
        let outage = report.outages.first
        return CommandFailure(
            operation, remote.address, "the node does not know the cluster yet" + (outage.map { ": it is \($0.condition)" } ?? ""),
            hint: outage?.advice ?? "start all founders, and see the node's log")
    }

    package func node(_ name: String, _ operation: String) throws -> ClusterFile.Node {
        guard let found = nodes.first(where: { $0.name == name || "\($0.id)" == name || "n\($0.id)" == name }) else {
            throw CommandFailure(
                operation, name, "there is no such node", hint: "the cluster has \(nodes.map(\.name).joined(separator: ", "))")
        }
        return found
    }

    /// Where a node's API can be asked now; nil where it does not run here.
    private func address(_ node: ClusterFile.Node) -> String? {
        guard let local else { return node.http == "-" ? nil : node.http }
        guard let ready = ReadyFile.read(local.directory.ready(node.name)), ready.process.state == .running else { return nil }
        return LiveNetwork.http(ready, local.directory)
    }

    /// What nodes said to a question.
    package struct Asked<Answer: Sendable>: Sendable {
        package var answers: [(node: ClusterFile.Node, answer: Answer)] = []
        /// Those that do not take the token.
        package var refused: [ClusterFile.Node] = []
        /// Those with which the TLS handshake failed, for example because their certificate has expired.
        package var untrusted: [(node: ClusterFile.Node, reason: String)] = []
    }

    private enum Said<Answer: Sendable>: Sendable {
        case answer(Answer)
        case refusal
        case untrusted(String)
        case nothing
    }

    /// The same question to several nodes at the same time; those that do not answer within the bound are left out.
    package func ask<Answer: Sendable>(
        _ some: [ClusterFile.Node]? = nil, within bound: Duration = .seconds(2),
        _ question: @Sendable @escaping (APIClient) async throws -> Answer
    ) async -> [(node: ClusterFile.Node, answer: Answer)] {
        await poll(some, within: bound, question).answers
    }

    /// As `ask`, for a verb that has nothing to show without an answer: fails where nodes answer and none takes the token.
    package func ask<Answer: Sendable>(
        for operation: String, _ some: [ClusterFile.Node]? = nil, _ question: @Sendable @escaping (APIClient) async throws -> Answer
    ) async throws -> [(node: ClusterFile.Node, answer: Answer)] {
        let asked = await poll(some, question)
        if asked.answers.isEmpty, !asked.refused.isEmpty { throw refusal(operation) }
        return asked.answers
    }

    /// No node takes the token.
    package func refusal(_ operation: String) -> CommandFailure {
        CommandFailure(
            operation, local?.directory.path ?? seen?.by ?? "", "the token is not valid here",
            hint: local.map { "is \($0.directory.tokenFile) this cluster's token?" }
                ?? "give a token of this cluster: ATOLL_TOKEN, ATOLL_TOKEN_FILE or --token-file")
    }

    /// As `ask`, and says who refused the token.
    package func poll<Answer: Sendable>(
        _ some: [ClusterFile.Node]? = nil, within bound: Duration = .seconds(2),
        _ question: @Sendable @escaping (APIClient) async throws -> Answer
    ) async -> Asked<Answer> {
        await withTaskGroup(of: (ClusterFile.Node, Said<Answer>).self) { group in
            for node in some ?? nodes {
                guard let address = address(node) else { continue }
                // A replacement may answer at the address of a node that is down.
                let mayBeReplaced = seen.map { !$0.members.contains { $0.id.rawValue == node.id && $0.status == "alive" } } ?? false
                group.addTask {
                    let options = APIClientOptions(timeout: bound / 2, connectTimeout: .seconds(1), retryFor: .zero)
                    let base = APIClient(address: address, token: token, options: options)
                    let client = seen?.relayed.contains(node.id) == true ? base.directed(to: NodeID(node.id)) : base
                    let said: Said<Answer>
                    do {
                        said = try await Bounded.run(bound) { () async throws -> Said<Answer> in
                            if mayBeReplaced, try await client.status().node.rawValue != node.id { return .nothing }
                            let answer = try await question(client)
                            if let report = answer as? NodeReport, report.node.rawValue != node.id { return .nothing }
                            return .answer(answer)
                        }
                    } catch {
                        said = Self.said(error)
                    }
                    await base.shutdown()
                    return (node, said)
                }
            }
            var out = Asked<Answer>()
            for await (node, said) in group {
                switch said {
                case .answer(let answer): out.answers.append((node, answer))
                case .refusal: out.refused.append(node)
                case .untrusted(let reason): out.untrusted.append((node, reason))
                case .nothing: break
                }
            }
            out.answers.sort { $0.node.id < $1.node.id }
            out.refused.sort { $0.id < $1.id }
            out.untrusted.sort { $0.node.id < $1.node.id }
            return out
        }
    }

    private static func said<Answer: Sendable>(_ error: any Error) -> Said<Answer> {
        guard let failure = error as? FileFailure else { return .nothing }
        if failure.has(.tlsRefused) { return .untrusted("\(failure.cause); \(failure.hint)") }
        return failure.has(.tokenRejected) ? .refusal : .nothing
    }

    /// Nodes that answer, best first: whoever leads the catalog in the newest term, then those that hear its
    /// leader. A node that is cut off from the others can not change anything.
    package func usable() async -> [ClusterFile.Node] {
        let found = await ask { client in try await client.status() }
        func rank(_ report: NodeReport) -> (Int, UInt64) {
            guard let catalog = report.groups.first(where: { $0.filesystem == nil && $0.id.rawValue == 0 }) else { return (0, 0) }
            return (catalog.leader == nil ? 0 : catalog.leader == report.node ? 2 : 1, catalog.term)
        }
        return found.filter { $0.answer.state == "ready" }.sorted { a, b in
            let (one, other) = (rank(a.answer), rank(b.answer))
            // Among those who know a leader the newest term counts first: an old leader may not know yet that it is none.
            if (one.0 == 0) != (other.0 == 0) { return one.0 > 0 }
            return one.1 != other.1 ? one.1 > other.1 : one.0 != other.0 ? one.0 > other.0 : a.node.id < b.node.id
        }.map(\.node)
    }
}
