package import APIClient
import APISchema
import Console
import Foundation
package import LocalCluster
import NodeAPI
import NodeRuntime
package import Primitives
import Yams

/// A cluster of node processes, three in one region with links as the kernel gives them unless it is said otherwise. The
/// nodes are on a leash: they end with this process, however it ends.
package struct BenchCluster: Sendable {
    package let directory: ClusterDirectory
    package let file: ClusterFile
    package let children: [NodeLauncher.Child]

    package static let region = "local"
    package static let nodeCount = 3

    package struct Layout: Sendable {
        var regions: [String]
        var nodesPerRegion: Int
        /// Of the map that shapes the links between regions.
        var mapText: String?
        /// The region whose nodes give NFS clients no delegations.
        var withoutDelegations: String?
        /// Whether NFS servers stay awake for near clients.
        var polls: Bool

        package init(
            regions: [String] = [BenchCluster.region], nodesPerRegion: Int = BenchCluster.nodeCount, mapText: String? = nil,
            withoutDelegations: String? = nil, polls: Bool = true
        ) {
            (self.regions, self.nodesPerRegion, self.mapText) = (regions, nodesPerRegion, mapText)
            (self.withoutDelegations, self.polls) = (withoutDelegations, polls)
        }
    }

    package static func start(in path: String, _ layout: Layout = Layout()) async throws -> BenchCluster {
        let directory = ClusterDirectory(path)
        let file = try ClusterMaker(
            directory: directory, regions: layout.regions, nodesPerRegion: layout.nodesPerRegion, mapText: layout.mapText
        ).make()
        for node in file.nodes where node.region == layout.withoutDelegations || !layout.polls {
            let path = directory.configuration(node.name)
            var configuration = try YAMLDecoder().decode(NodeConfig.self, from: try LocalFiles.text(path))
            if node.region == layout.withoutDelegations { configuration.nfs?.delegations = 0 }
            if !layout.polls { configuration.nfs?.pollMicroseconds = 0 }
            try LocalFiles.write(try YAMLEncoder().encode(configuration), to: path)
        }
        let launcher = try NodeLauncher(directory: directory, leash: .hold)
        var children: [NodeLauncher.Child] = []
        do {
            for node in file.nodes { children.append(try launcher.start(node)) }
            try await launcher.wait(for: children, bound: .seconds(60))
        } catch {
            await end(children)
            throw error
        }
        return BenchCluster(directory: directory, file: file, children: children)
    }

    /// Runs `body` with a cluster and takes that down, whatever happened.
    package static func run<Result: Sendable>(
        in path: String, _ layout: Layout = Layout(), _ body: (BenchCluster) async throws -> Result
    ) async throws -> Result {
        let cluster = try await start(in: path, layout)
        do {
            let result = try await body(cluster)
            try cluster.requireAll()
            await cluster.stop()
            return result
        } catch {
            await cluster.stop()
            throw error
        }
    }

    /// Figures of so many nodes are figures of so many nodes to the end.
    private func requireAll() throws {
        for node in file.nodes where directory.state(of: node) != .running {
            throw CommandFailure("bench", node.name, "the node exited or was paused during the measurement", hint: "run it again")
        }
    }

    /// In a task of its own: waiting must work where this one was cancelled.
    package func stop() async {
        await Task { _ = await Stopper.stop(file, directory) }.value
        await Self.end(children)
    }

    private static func end(_ children: [NodeLauncher.Child]) async {
        await Task {
            // Those that were waited for already are no children any more.
            func isLiving(_ child: NodeLauncher.Child) -> Bool {
                var status: Int32 = 0
                return waitpid(child.pid, &status, WNOHANG) == 0
            }
            var living = children.filter(isLiving)
            for child in living { kill(child.pid, SIGTERM) }
            for _ in 0..<250 where !living.isEmpty {
                try? await Task.sleep(for: .milliseconds(20))
                living = living.filter(isLiving)
            }
            for child in living {
                kill(child.pid, SIGKILL)
                var status: Int32 = 0
                waitpid(child.pid, &status, 0)
            }
        }.value
    }

    /// Requests are not repeated behind the measurement's back.
    package func client(_ node: ClusterFile.Node, connections: Int) throws -> APIClient {
        let token = try TokenFile.first(directory.tokenFile)
        let options = APIClientOptions(
            timeout: .seconds(30), connectTimeout: .seconds(10), retryFor: .zero, connectionLimit: connections)
        return APIClient(address: node.http, token: token, options: options)
    }

    /// A file system that lives in the region of the first node.
    package func make(_ kind: FilesystemKind, _ name: String) async throws {
        let node = file.nodes[0]
        let client = try client(node, connections: 4)
        do { _ = try await client.createFilesystem(NewFilesystem(kind: kind, name: name, region: RegionID(node.region))) } catch {
            await client.shutdown()
            throw error
        }
        await client.shutdown()
    }

    /// The node that leads the group with all three as voters; waits for it, 20 s at most.
    package func leader(of group: GroupID) async throws -> ClusterFile.Node {
        let clients = try file.nodes.map { (node: $0, client: try client($0, connections: 4)) }
        defer { Task { for (_, client) in clients { await client.shutdown() } } }
        for _ in 0..<200 {
            for (node, client) in clients {
                guard let report = try? await client.status(), let state = report.groups.first(where: { $0.id == group }) else { continue }
                if state.leader == report.node, state.voters.count == Self.nodeCount { return node }
            }
            try await Task.sleep(for: .milliseconds(100))
        }
        throw CommandFailure(
            "bench raft", "group \(group.rawValue)", "no leader with \(Self.nodeCount) voters after 20 s",
            hint: "run it again on a less busy machine")
    }

    /// Processor time of the three nodes since they began, in nanoseconds (`utime` and `stime` of `/proc/PID/stat`).
    package var processorNanoseconds: Int64 {
        let tick = 1_000_000_000 / Int64(max(1, sysconf(Int32(_SC_CLK_TCK))))
        return children.reduce(0) { sum, child in
            guard let text = try? LocalFiles.text("/proc/\(child.pid)/stat"), let end = text.lastIndex(of: ")") else { return sum }
            let fields = text[text.index(after: end)...].split(separator: " ")
            guard fields.count > 12, let user = Int64(fields[11]), let system = Int64(fields[12]) else { return sum }
            return sum + (user + system) * tick
        }
    }
}
