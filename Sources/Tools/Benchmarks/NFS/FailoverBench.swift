import APIClient
import APISchema
import Console
import Experiments
import Foundation
import LocalCluster
import Primitives

/// How long the kernel's client waits where the node that serves it is killed, and where the one that leads its files is. It holds a lock, has
/// written what it has not committed, and adds to a file line by line, each with an fsync.
struct FailoverBench: Sendable {
    enum Lost: String, Sendable {
        case server, leader
        var words: String { self == .server ? "the node that serves the client, restarted immediately" : "the leader" }
    }

    struct Part: Sendable {
        var name: String
        var milliseconds: Double
    }

    struct Outage: Sendable {
        var lost: Lost
        /// Between two lines that were said to be durable.
        var milliseconds: Double
        /// One after the other; together they are all of it.
        var parts: [Part]
    }

    private typealias Condition = (name: String, holds: () async throws -> Bool)

    private static let export = "bench"
    private static let bound = Duration.seconds(180)

    func run(in folder: String) async throws -> [Outage] {
        try await BenchCluster.run(in: folder + "/failover") { cluster in
            try await cluster.make(.nfs, Self.export)
            let filesystem = try await asking(cluster, cluster.file.nodes[0]) { try await $0.filesystem(kind: .nfs, name: Self.export).id }
            let group = try await asking(cluster, cluster.file.nodes[0]) { try await self.group(of: filesystem, $0) }
            let leader = try await cluster.leader(of: group)
            let others = cluster.file.nodes.filter { $0.name != leader.name }
            return try await ClientKernel.run(in: folder + "/failover-client", servers: others.map(\.nfs)) { kernel in
                try await asking(cluster, others[1]) { witness in
                    try await begin(kernel)
                    // The server first: it might lead after the leader's loss.
                    let first = try await loseServer(others[0], cluster, kernel, filesystem, witness)
                    try await expectLocked(kernel)
                    guard try await cluster.leader(of: group).name == leader.name else {
                        throw CommandFailure("bench nfs", Self.export, "its leader changed", hint: "run it again")
                    }
                    let second = try await loseLeader(leader, cluster, kernel, filesystem, witness)
                    try await expectLocked(kernel)
                    try await end(kernel)
                    return [first, second]
                }
            }
        }
    }

    private func asking<Result: Sendable>(
        _ cluster: BenchCluster, _ node: ClusterFile.Node, _ body: (APIClient) async throws -> Result
    ) async throws -> Result {
        let client = try cluster.client(node, connections: 2)
        do {
            let result = try await body(client)
            await client.shutdown()
            return result
        } catch {
            await client.shutdown()
            throw error
        }
    }

    private func group(of filesystem: FilesystemID, _ client: APIClient) async throws -> GroupID {
        let end = ContinuousClock.now + .seconds(20)
        while ContinuousClock.now < end {
            if let found = try await client.status().groups.first(where: { $0.filesystem == filesystem }) { return found.id }
            try await Task.sleep(for: .milliseconds(50))
        }
        throw CommandFailure("bench nfs", Self.export, "its Raft group is not led by the first node after 20 s")
    }

    // MARK: The client

    /// `/mnt/w` is a folder of this machine.
    private func begin(_ kernel: ClientKernel) async throws {
        for (place, root) in ["/mnt/client", "/mnt/witness"].enumerated() { try await kernel.mount(Self.export, of: place, at: root) }
        try await kernel.ask(
            """
            head -c 8000000 /dev/urandom > /dev/shm/dirty
            (
                exec 8<> /mnt/client/lock; flock -n -x 8
                exec 7> /mnt/client/dirty; cat /dev/shm/dirty >&7
                for ((n = 1; ; n++)); do
                    if [ -e /mnt/w/stop ]; then break; fi
                    echo $n >> /mnt/client/log; sync /mnt/client/log; echo $n >> /mnt/w/acknowledged
                done
                sync /mnt/client/dirty; exec 7>&-; : > /mnt/w/stopped
            ) > /mnt/w/writer 2>&1 &
            for _ in {1..600}; do if [ -e /mnt/w/acknowledged ]; then exit; fi; sleep 0.1; done; exit 1
            """)
    }

    /// By a client of another node.
    private func expectLocked(_ kernel: ClientKernel) async throws {
        try await kernel.ask("status=0; flock -n -x -E 9 /mnt/witness/lock true || status=$?; [ $status = 9 ]")
    }

    /// All that was said to be durable is there, and what was not committed was written again.
    private func end(_ kernel: ClientKernel) async throws {
        try LocalFiles.write("", to: kernel.folder + "/stop")
        try await kernel.ask(
            """
            for _ in {1..1200}; do if [ -e /mnt/w/stopped ]; then break; fi; sleep 0.1; done
            cmp /mnt/w/acknowledged /mnt/witness/log; cmp /dev/shm/dirty /mnt/witness/dirty
            """)
    }

    // MARK: Losses

    private func loseServer(
        _ node: ClusterFile.Node, _ cluster: BenchCluster, _ kernel: ClientKernel, _ filesystem: FilesystemID, _ witness: APIClient
    ) async throws -> Outage {
        let known = Set(try await witness.nfsState(filesystem).clients.map(\.number))
        let parts: [Condition] = [
            ("start", { cluster.directory.state(of: node) == .running }),
            ("client's return", { (try? await witness.nfsState(filesystem))?.clients.contains { !known.contains($0.number) } ?? false }),
            // Until RECLAIM_COMPLETE, with which its earlier registration ends.
            ("grace", { (try? await witness.nfsState(filesystem)).map { !known.isSubset(of: $0.clients.map(\.number)) } ?? false }),
        ]
        return try await follow(.server, kernel, parts, last: "first write") {
            try await kill(node, cluster)
            try start(node, cluster)
        }
    }

    private func loseLeader(
        _ node: ClusterFile.Node, _ cluster: BenchCluster, _ kernel: ClientKernel, _ filesystem: FilesystemID, _ witness: APIClient
    ) async throws -> Outage {
        func state() async -> GroupReport? { (try? await witness.status())?.groups.first { $0.filesystem == filesystem } }
        let term = await state()?.term ?? 0
        let known = try await witness.nfsState(filesystem).clients.map(\.number)
        let parts: [Condition] = [
            ("detection", { (await state()?.term ?? 0) > term }),
            ("election", { await state()?.leader != nil }),
        ]
        var outage = try await follow(.leader, kernel, parts, last: "first write") { try await kill(node, cluster) }
        // A client that had to reclaim would be registered anew.
        guard try await witness.nfsState(filesystem).clients.map(\.number) == known else {
            throw CommandFailure("bench nfs", Self.export, "its clients re-registered with another leader")
        }
        outage.parts.insert(Part(name: "grace", milliseconds: 0), at: parts.count)
        try start(node, cluster)
        let end = ContinuousClock.now + Self.bound
        while ReadyFile.read(cluster.directory.ready(node.name)) == nil {
            guard ContinuousClock.now < end else {
                throw CommandFailure("bench nfs", node.name, "it did not become ready after the restart")
            }
            try await Task.sleep(for: .milliseconds(50))
        }
        return outage
    }

    private func kill(_ node: ClusterFile.Node, _ cluster: BenchCluster) async throws {
        guard let process = cluster.directory.process(of: node), process.signal(SIGKILL), await process.waitUntilGone(.seconds(5))
        else { throw CommandFailure("bench nfs", node.name, "it could not be killed") }
    }

    private func start(_ node: ClusterFile.Node, _ cluster: BenchCluster) throws {
        _ = try NodeLauncher(directory: cluster.directory, leash: .join).start(node)
    }

    /// The longest time without an acknowledged line around a loss, taken apart by when each condition held.
    private func follow(
        _ lost: Lost, _ kernel: ClientKernel, _ conditions: [Condition], last: String, _ lose: () async throws -> Void
    ) async throws -> Outage {
        let limit = ContinuousClock.now + Self.bound
        var lines = Lines(path: kernel.folder + "/acknowledged")
        func pause() async throws {
            guard ContinuousClock.now < limit else {
                let writer = (try? LocalFiles.text(kernel.folder + "/writer")) ?? ""
                throw CommandFailure(
                    "bench nfs", lost.words, "the client's writes did not resume within \(Self.bound.components.seconds) s. \(writer)")
            }
            try await Task.sleep(for: .milliseconds(1))
        }
        while lines.seen.count < 2 {
            lines.look()
            try await pause()
        }
        try await lose()
        var ends: [ContinuousClock.Instant] = []
        while ends.count < conditions.count || lines.seen.last! < ends.last! {
            lines.look()
            if ends.count < conditions.count, try await conditions[ends.count].holds() { ends.append(.now) }
            try await pause()
        }
        let gap = zip(lines.seen, lines.seen.dropFirst()).max { $0.1 - $0.0 < $1.1 - $1.0 }!
        func milliseconds(_ from: ContinuousClock.Instant, _ to: ContinuousClock.Instant) -> Double {
            Double((to - from).inNanoseconds) / 1e6
        }
        var parts: [Part] = []
        var from = gap.0
        for (name, end) in zip(conditions.map(\.name) + [last], ends + [gap.1]) {
            let to = min(max(end, from), gap.1)
            parts.append(Part(name: name, milliseconds: milliseconds(from, to)))
            from = to
        }
        return Outage(lost: lost, milliseconds: milliseconds(gap.0, gap.1), parts: parts)
    }

    /// When a file was seen to have grown.
    private struct Lines {
        let path: String
        private var size: off_t = 0
        private(set) var seen: [ContinuousClock.Instant] = []
        init(path: String) { self.path = path }

        mutating func look() {
            var found = stat()
            guard stat(path, &found) == 0, found.st_size > size else { return }
            size = found.st_size
            seen.append(.now)
        }
    }
}

extension FailoverBench.Outage: JSONEncodable {
    static func show(_ outages: [Self]) {
        Terminal.line(
            "\nThree nodes, and a client that holds a lock and has 8 MB uncommitted: time between two synced lines across a node failure.")
        var table = Table("Killed", ">Without service, ms", "Of that, ms")
        for one in outages {
            let parts = one.parts.map { "\($0.name) \(Show.milliseconds($0.milliseconds))" }
            table.add(one.lost.words, Show.milliseconds(one.milliseconds), parts.joined(separator: ", "))
        }
        table.show()
    }

    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("killed", lost.rawValue)
            $0.field("ms", milliseconds)
            $0.field("parts", parts)
        }
    }
}

extension FailoverBench.Part: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("part", name)
            $0.field("ms", milliseconds)
        }
    }
}
