import FileAPI
import Primitives
import Testing

@testable import FUSEMount
@testable import NodeCore

@Suite struct NameConditionTests {
    /// Whether the new name leads to the same file in the mount as in the file system, after another host has replaced the old name.
    private func agreesAfterRename(mutant: NodeMutant?) async throws -> Bool {
        let cluster = try InProcessCluster(seed: 3, mutant: mutant)
        defer { cluster.stop() }
        let share = try cluster.createNetworkFileSystem(quota: 1 << 20)
        let mount = TestMount(try await cluster.endpoint(of: share), kind: .nfs)
        let rival = TestMount(try await cluster.endpoint(on: cluster.farNode, of: share), kind: .nfs)
        try await rival.put([1], as: "job")
        _ = try await mount.lookUp("job")
        try await rival.rename("job", to: "theirs")
        try await rival.put([2], as: "job")
        try await mount.rename("job", to: "mine")
        let known = mount.files.inodes.with { $0.node(at: Place(parent: NodeTable.root, name: Array("mine".utf8)))?.inode }
        let real = try await rival.stat("mine").inode
        for host in [mount, rival] { await host.endpoint.end(closes: false) }
        return known == real
    }

    @Test func aRenameMovesTheFileThatTheKernelKnows() async throws { #expect(try await agreesAfterRename(mutant: nil)) }

    @Test func withoutConditionsItMovesAnother() async throws { #expect(try await !agreesAfterRename(mutant: .namesUnchecked)) }
}
