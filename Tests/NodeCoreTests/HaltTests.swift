import Catalog
import Consensus
import FileAPI
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// A replica halts at a committed entry that it cannot decode, and a leader never appends one.
@Suite struct HaltTests {
    private static let regions: [TestCluster.Region] = [
        .init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 1),
    ]
    private static let time = WallTime(nanoseconds: 1)
    private static let upload = UploadID(node: NodeID(2), session: SessionID(1), number: 1)
    /// Neither a change set nor a tree of a known version.
    private static let unknownUpload: [UInt8] = [0, 0, 0, 3]

    private static func entry(_ body: FilesCommand.Body) -> [UInt8] { FilesCommand(stamp: nil, at: time, body: body).xdrBytes }

    private static var newerFilesCommand: [UInt8] {
        var bytes = entry(.tick)
        bytes[3] += 1
        return bytes
    }

    private static var newerNamespaceCommand: [UInt8] {
        var bytes = entry(.tick)
        bytes.removeLast(4)
        bytes.append(contentsOf: [0, 0, 0, 1, 0, 0, 0, 2])
        return bytes
    }

    private static var newerCatalogCommand: [UInt8] {
        var bytes = CatalogCommand(at: time, by: "test", action: .nothing).xdrBytes
        bytes[bytes.count - 1] = 99
        return bytes
    }

    private static var unknownPart: [UInt8] { entry(.stagePart(upload, part: 0, unknownUpload)) }

    private static func publishing(_ what: FilesCommand.Uploaded) -> [UInt8] {
        entry(.publish(upload, parts: 1, SHA256.hash(unknownUpload), what, CommandContext(time: time)))
    }

    /// A cluster with a volume that has a replica on every node.
    private func start(_ regions: [TestCluster.Region]) throws -> (TestCluster, FilesystemRecord) {
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 4, settings: UpkeepTests.settings)
        try #require(cluster.settle())
        let id = try cluster.create(.volume, "data", region: "us", on: 0)
        let isReplicated = cluster.run(for: .seconds(30)) { cluster.hosts.allSatisfy { $0.state.namespace(of: id) != nil } }
        try #require(isReplicated)
        let record = try #require(cluster.catalog.filesystems[id])
        return (cluster, record)
    }

    private func commitFile(_ number: UInt64, _ cluster: TestCluster, _ id: FilesystemID) throws {
        let session = try cluster.open(id, on: 0)
        try cluster.put(ClusterDriver.bytes(100_000, seed: number), as: "f\(number)", session, on: 0)
        _ = try cluster.commit(session, on: 0)
        cluster.run(for: .seconds(5))
    }

    private func replica(_ group: GroupID, _ cluster: TestCluster, on node: Int) throws -> NodeView.Group {
        let found = cluster.hosts[node].state.view.groups.first { $0.id == group }
        return try #require(found)
    }

    /// The node's disk as a version that does not know the group's first command after `index` sees it.
    private func misread(_ cluster: TestCluster, _ node: Int, _ group: GroupID, after index: UInt64, as payload: [UInt8]) throws
        -> (restored: NodeState.Restored, index: UInt64)
    {
        var restored = cluster.hosts[node].disk.restored
        let groupPlace = restored.groups.firstIndex { $0.0 == group }
        let place = try #require(groupPlace)
        let entryPlace = restored.groups[place].1.entries.firstIndex { $0.index > index && $0.kind == .command }
        let position = try #require(entryPlace)
        let old = restored.groups[place].1.entries[position]
        restored.groups[place].1.entries[position] = RaftEntry(index: old.index, term: old.term, kind: .command, payload: payload)
        return (restored, old.index)
    }

    private func restart(_ cluster: TestCluster, _ node: Int, from restored: NodeState.Restored) {
        cluster.fail(node)
        cluster.hosts[node].reset()
        cluster.hosts[node].start?(restored)
        for peer in cluster.hosts.indices where peer != node {
            cluster.post(.peerConnected(cluster.hosts[peer].id), to: node, after: .milliseconds(200))
            cluster.post(.peerConnected(cluster.hosts[node].id), to: peer, after: .milliseconds(200))
        }
    }

    private func failure(_ body: () throws -> Void) -> FileFailure? {
        do { try body() } catch { return error as? FileFailure }
        return nil
    }

    /// The layer at which applying the entries fails; nil if all are applied.
    private func failingLayer(_ initial: GroupMachine, _ entries: [[UInt8]]) -> String? {
        var machine = initial
        var adopted: [ChunkReference] = []
        for (place, payload) in entries.enumerated() {
            do throws(UndecodableEntry) {
                _ = try machine.apply(payload, index: UInt64(place) + 1, adopting: &adopted)
            } catch {
                return error.layer
            }
        }
        return nil
    }

    @Test func everyLayerOfAnEntryIsChecked() throws {
        let (_, record) = try start([.init(name: "us", nodes: 1)])
        let files = GroupMachine(files: record)
        #expect(failingLayer(files, [Self.newerFilesCommand]) == "file system command")
        #expect(failingLayer(files, [Self.newerNamespaceCommand]) == "file system command")
        #expect(failingLayer(files, [Self.unknownPart, Self.publishing(.changes(CommitInfo()))]) == "uploaded change set")
        #expect(failingLayer(files, [Self.unknownPart, Self.publishing(.tree(CommitInfo()))]) == "uploaded tree")
        #expect(failingLayer(GroupMachine(), [Self.newerCatalogCommand]) == "catalog command")
    }

    /// Earlier versions committed such commands, so their logs must still replay.
    @Test func aCommandWithAnOverlongFieldIsRejectedWithoutHalting() throws {
        let (cluster, record) = try start(Self.regions)
        let result = try cluster.change(.renameFilesystem(.id(record.id), to: String(repeating: "x", count: 2_000)), on: 1)
        var code: CatalogError.Code?
        if case .failure(let error) = result { code = error.code }
        #expect(code == CatalogError.Code.invalidArgument)
        let halts: [GroupHalt] = cluster.hosts.flatMap { $0.halts }
        #expect(halts.isEmpty)
        let name = [UInt8](repeating: 97, count: 70_000)
        let long = NamespaceCommand(.unlink(parent: .root, name: name), context: CommandContext(time: Self.time))
        #expect(failingLayer(GroupMachine(files: record), [Self.entry(.namespace(long))]) == nil)
    }

    @Test func aReplicaHaltsAndRecoversAfterARestart() throws {
        let (cluster, record) = try start(Self.regions)
        let (group, victim) = (record.group, 2)
        try commitFile(1, cluster, record.id)
        let before = try replica(group, cluster, on: victim).appliedIndex
        try commitFile(2, cluster, record.id)
        try commitFile(3, cluster, record.id)
        let chunks = cluster.hosts[victim].chunks.count
        try #require(chunks == 3)
        let (restored, index) = try misread(cluster, victim, group, after: before, as: Self.newerFilesCommand)
        let offline = StoredMachines(restored).groups.first { $0.id == group }
        #expect(offline?.halt?.index == index)
        restart(cluster, victim, from: restored)
        // Several rounds of garbage collection, far beyond the grace period.
        cluster.run(for: .seconds(400))

        let halted = try replica(group, cluster, on: victim)
        let reported: [UInt64] = cluster.hosts[victim].halts.map { $0.index }
        #expect(reported == [index])
        #expect(halted.halt?.index == index)
        #expect(halted.appliedIndex == index - 1)
        #expect(halted.role == "follower")
        #expect(cluster.hosts[victim].chunks.count == chunks)
        let snapshotIndex: UInt64? = cluster.hosts[victim].state.snapshot(of: group)?.metadata.index
        #expect(snapshotIndex == nil)
        let refusal = failure { _ = try cluster.open(record.id, on: victim) }
        #expect(refusal?.code == .unavailable)
        #expect(refusal?.cause.contains("halted") == true)
        try commitFile(4, cluster, record.id)

        cluster.fail(victim)
        cluster.run(for: .seconds(1))
        cluster.restart(victim)
        cluster.run(for: .seconds(20))
        let recovered = try replica(group, cluster, on: victim)
        let other = try replica(group, cluster, on: 0)
        #expect(recovered.halt == nil)
        #expect(recovered.digest == other.digest)
        _ = try cluster.open(record.id, on: victim)
    }

    @Test func aHaltedReplicaDoesNotLeadEvenAsTheOnlyVoter() throws {
        let (cluster, record) = try start([.init(name: "us", nodes: 1)])
        try commitFile(1, cluster, record.id)
        let (restored, _) = try misread(cluster, 0, record.group, after: 0, as: Self.newerNamespaceCommand)
        restart(cluster, 0, from: restored)
        cluster.run(for: .seconds(10))
        #expect(cluster.hosts[0].halts.count == 1)
        #expect(cluster.leader(of: record.id) == nil)
        // Other file systems are not affected, and changes of the catalog do not start the replica again.
        _ = try cluster.change(.renameFilesystem(.id(record.id), to: "renamed"), on: 0).get()
        let other = try cluster.create(.volume, "other", region: "us", on: 0)
        try commitFile(2, cluster, other)
        #expect(cluster.hosts[0].halts.count == 1)
        #expect(cluster.leader(of: record.id) == nil)
    }

    @Test func aNodeWithAHaltedCatalogRefusesClients() throws {
        let (cluster, record) = try start(Self.regions)
        let before = try replica(.catalog, cluster, on: 2).appliedIndex
        _ = try cluster.create(.volume, "later", region: "us", on: 0)
        cluster.run(for: .seconds(5))
        let (restored, index) = try misread(cluster, 2, .catalog, after: before, as: Self.newerCatalogCommand)
        restart(cluster, 2, from: restored)
        cluster.run(for: .seconds(10))
        let halted = try replica(.catalog, cluster, on: 2)
        #expect(halted.halt?.index == index)
        #expect(!cluster.hosts[2].state.knowsCatalog)
        let change = failure { _ = try cluster.change(.nothing, on: 2) }
        let opening = failure { _ = try cluster.open(record.id, on: 2) }
        #expect(change?.code == .unavailable)
        #expect(opening?.code == .unavailable)
        _ = try cluster.change(.nothing, on: 0).get()
    }

    @Test func aMalformedProposalHaltsNoReplica() throws {
        let (cluster, record) = try start(Self.regions)
        try commitFile(1, cluster, record.id)
        // Leadership settles in the home region, which appends entries of its own.
        cluster.run(for: .seconds(30))
        var number: UInt64 = 0
        func propose(_ envelopes: [[UInt8]], to group: GroupID, of filesystem: FilesystemID?) throws {
            let leader = try #require(cluster.leader(of: filesystem))
            let sender = cluster.hosts[(leader + 1) % 3].id
            for envelope in envelopes {
                number += 1
                let message = Message.call(CallID(number), .propose(group, envelope: envelope))
                cluster.post(.message(from: sender, message, attachment: nil), to: leader, after: .zero)
            }
            cluster.run(for: .seconds(2))
        }
        let before = try replica(record.group, cluster, on: 0).appliedIndex
        let publications = [Self.publishing(.changes(CommitInfo())), Self.publishing(.tree(CommitInfo()))]
        try propose([Self.newerCatalogCommand, []], to: .catalog, of: nil)
        try propose([Self.newerFilesCommand, Self.newerNamespaceCommand, []], to: record.group, of: record.id)
        // First directly behind the part, which is not applied yet, and then again.
        try propose([Self.unknownPart] + publications, to: record.group, of: record.id)
        try propose(publications, to: record.group, of: record.id)
        let after = try replica(record.group, cluster, on: 0).appliedIndex
        #expect(after == before + 1, "only the part was appended")
        let halts: [GroupHalt] = cluster.hosts.flatMap { $0.halts }
        #expect(halts.isEmpty)
        try commitFile(2, cluster, record.id)
    }
}
