import Catalog
import Consensus
import FileAPI
import FileServer
import Namespace
import Primitives
import TestSupport
import Testing

@testable import NodeCore

/// Three of five voters are declared lost, and the other two recover as `atoll node recover` has them do.
@Suite struct RecoveryTests {
    private final class Run {
        let cluster: TestCluster
        let volume: FilesystemID
        let survivors: [Int]
        let lost: [Int]
        private var random: SeededGenerator
        private var files = 0
        /// The files that some survivor had applied, and the numbers that the lost nodes used after the partition.
        private var expected: Set<String> = []
        private var lostVersion = VersionID(0)
        private var lostInode: UInt64 = 0

        init(seed: UInt64) throws {
            var random = SeededGenerator(seed: seed)
            let cluster = TestCluster(
                ["a", "b", "c", "d", "e"].map { .init(name: $0, nodes: 1) }, roundTrip: { _, _ in 20 }, seed: seed, grace: .seconds(20))
            try #require(cluster.settle())
            volume = try cluster.create(.volume, "data", region: "a", on: 0)
            try #require(cluster.run(for: .seconds(60)) { cluster.isSettled })
            let order = Array(0..<5).shuffled(using: &random)
            (self.cluster, self.random, survivors, lost) = (cluster, random, Array(order[..<2]), Array(order[2...]))
        }

        private func id(_ node: Int) -> NodeID { cluster.hosts[node].id }

        private func state(_ node: Int) -> NamespaceState? { cluster.hosts[node].state.namespace(of: volume) }

        private func inode(_ name: String, on node: Int) -> InodeID? {
            try? state(node)?.tree.walk(FilePath(name)!, followLast: false).inode
        }

        @discardableResult private func commit(on node: Int) throws -> (name: String, version: VersionID) {
            files += 1
            let session = try cluster.open(volume, on: node)
            try cluster.put([UInt8(files)], as: "f\(files)", session, on: node)
            return ("f\(files)", try cluster.commit(session, on: node).version)
        }

        private func isolate(_ nodes: [Int]) {
            cluster.cut = { nodes.contains($0) != nodes.contains($1) }
            cluster.run(for: .seconds(8))
        }

        /// The second survivor falls behind. Then both are cut off, while the others keep committing.
        func diverge() throws {
            for _ in 0...random.below(3) { try commit(on: survivors[random.below(2)]) }
            isolate([survivors[1]])
            for _ in 0...random.below(3) { try commit(on: survivors[0]) }
            expected = Set((1...files).map { "f\($0)" })
            cluster.cut = { [survivors] in survivors.contains($0) != survivors.contains($1) }
            cluster.run(for: .seconds(8))
            for _ in 0...random.below(3) {
                let (name, version) = try commit(on: lost[0])
                (lostVersion, lostInode) = (version, try #require(inode(name, on: lost[0])).rawValue)
            }
            if random.below(2) == 0 { for node in lost { cluster.fail(node) } }
        }

        private func maybeRestart() {
            guard random.below(3) == 0 else { return }
            let node = survivors[random.below(2)]
            cluster.fail(node)
            cluster.run(for: .milliseconds(random.below(500)))
            cluster.restart(node)
            cluster.run(for: .milliseconds(10))
        }

        private func rebuild(on nodes: [Int], where isChosen: (GroupID) -> Bool) throws {
            for _ in 0..<20 {
                maybeRestart()
                let items = RecoveryPlan(nodes.map { cluster.hosts[$0].state.recoveryReport }).items.filter { isChosen($0.group) }
                if items.isEmpty { return }
                for item in items { cluster.handle(.recovery(.rebuild(item.group, item.order)), on: cluster.index(of: item.order.source)) }
                cluster.run(for: .milliseconds(random.below(300)))
            }
            Issue.record("the rebuild does not end")
        }

        /// The network heals as soon as the fence is in place.
        func recover(consulting consulted: [Int]? = nil) throws {
            let nodes = consulted ?? survivors
            let others = cluster.hosts.indices.filter { !nodes.contains($0) }.map(id)
            for node in nodes {
                cluster.hosts[node].disk.fenced = others
                cluster.handle(.recovery(.fence(others)), on: node)
            }
            cluster.cut = { _, _ in false }
            for node in lost { cluster.restart(node) }
            try rebuild(on: nodes) { $0 == .catalog }
            for node in others { _ = try cluster.change(.removeNode(node, force: true), on: nodes[0]).get() }
            cluster.run(for: .seconds(5))
            try rebuild(on: nodes) { $0 != .catalog }
            cluster.run(for: .seconds(40))
        }

        func violations(on nodes: [Int]) throws -> [String] {
            let (name, version) = try commit(on: nodes[random.below(nodes.count)])
            cluster.run(for: .seconds(5))
            var found = cluster.faults + nodes.flatMap { cluster.hosts[$0].faults }
            if version <= lostVersion { found.append("\(version) is used twice") }
            if inode(name, on: nodes[0])?.rawValue == lostInode { found.append("an inode number is used twice") }
            for node in nodes {
                found += expected.union([name]).sorted().filter { inode($0, on: node) == nil }.map { "\($0) is missing" }
                let (state, first) = (cluster.hosts[node].state, cluster.hosts[nodes[0]].state)
                if state.view.groups.map(\.digest) != first.view.groups.map(\.digest) { found.append("the survivors differ") }
                found += state.outages.map { "\($0.subject) is \($0.condition)" }
                let planned = state.catalog.filesystems[volume]?.plan.replicas.map(\.node)
                if planned != nodes.map(id).sorted() || !state.catalog.unsettled.isEmpty { found.append("the plan is \(planned ?? [])") }
            }
            return found
        }
    }

    @Test(arguments: 1...UInt64(Tier.isLong ? 200 : 6))
    func survivorsKeepAllThatEitherHeld(seed: UInt64) throws {
        let run = try Run(seed: seed)
        try run.diverge()
        try run.recover()
        #expect(try run.violations(on: run.survivors) == [])
    }

    @Test func theCheckerNoticesARebuildFromTheStaleSurvivor() throws {
        let run = try Run(seed: 1)
        try run.diverge()
        try run.recover(consulting: [run.survivors[1]])
        #expect(try run.violations(on: [run.survivors[1]]).contains { $0.hasSuffix("is missing") })
    }

    @Test func lostContentDoesNotHoldBackLaterVersions() throws {
        let run = try Run(seed: 2)
        let (cluster, survivor) = (run.cluster, run.survivors[0])
        cluster.isStarved = { run.survivors.contains($0) }
        let session = try cluster.open(run.volume, on: run.lost[0])
        try cluster.put(ClusterDriver.bytes(200_000, seed: 5), as: "large", session, on: run.lost[0])
        _ = try cluster.commit(session, on: run.lost[0])
        cluster.run(for: .seconds(2))
        for node in run.lost { cluster.hosts[node].chunks = [:] }
        cluster.isStarved = { _ in false }
        func progress() -> VolumeProgress? {
            cluster.hosts[survivor].state.node.groups[cluster.catalog.filesystems[run.volume]!.group]?.progress
        }
        try #require(progress()?.complete == VersionID(0) && progress()?.applied == VersionID(1))
        try run.recover()
        let later = try cluster.open(run.volume, on: survivor)
        try cluster.put(ClusterDriver.bytes(200_000, seed: 6), as: "later", later, on: survivor)
        let version = try cluster.commit(later, on: survivor).version
        #expect(cluster.run(for: .seconds(20)) { progress()?.complete == version })
    }

    @Test func aTreeMayHaveMorePartsThanACommit() throws {
        var uploads = CommitUploads()
        let (id, count) = (UploadID(node: NodeID(1), session: SessionID(0), number: 1), 1_100)
        let part = [UInt8](repeating: 7, count: CommitUploads.partBytes)
        for number in 0..<UInt32(count) { try #require(uploads.stage(id, part: number, part) == nil) }
        #expect(uploads.size(of: id, parts: UInt32(count)) == count * part.count)
        #expect(try CommitUploads(xdr: uploads.xdrBytes).parts.count == count)
        let other = UploadID(node: NodeID(2), session: SessionID(5), number: 1)
        #expect(uploads.stage(other, part: 0, part)?.code == .overloaded)
    }
}
