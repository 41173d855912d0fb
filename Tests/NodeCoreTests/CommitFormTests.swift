import Catalog
import Consensus
import FileAPI
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// Which form of commit a node proposes for a mount's session, and what that costs in the log.
@Suite struct CommitFormTests {
    private struct Setup {
        let cluster: TestCluster
        let volume: FilesystemID

        init(keptVersions: UInt32 = 1_000) throws {
            let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 5)
            try #require(cluster.settle())
            self.cluster = cluster
            volume = try cluster.create(.volume, "v", region: "us", on: 0, keptVersions: keptVersions)
        }

        func mount() throws -> SessionID {
            var options = SessionOptions()
            (options.keepsNumbers, options.keepsSnapshot) = (true, true)
            return try cluster.open(volume, on: 0, options: options)
        }

        /// Writes one extent for each slot of `log`, and returns the file's number.
        @discardableResult
        func write(_ slots: Range<UInt64>, _ byte: UInt8, _ session: SessionID) throws -> InodeID {
            let file = try cluster.openFile("log", .create(mode: 0o644, exclusive: false, truncate: false), session, on: 0)
            for slot in slots {
                _ = try cluster.perform(.write(handle: file.handle, offset: 8_192 + slot * 2), session, on: 0, bytes: [byte])
            }
            _ = try cluster.perform(.close(handle: file.handle, abandon: false), session, on: 0)
            return file.attributes.inode
        }

        func link(_ name: String, as other: String, _ session: SessionID) throws {
            _ = try cluster.perform(.link(existing: FilePath(name)!, new: FilePath(other)!), session, on: 0)
        }

        func rename(_ name: String, to other: String, _ session: SessionID) throws {
            _ = try cluster.perform(.rename(from: FilePath(name)!, to: FilePath(other)!, noReplace: false), session, on: 0)
        }

        /// The sizes of the volume's log entries.
        var log: [Int] {
            let group = cluster.hosts[0].state.node.group(of: volume)
            return group.flatMap { cluster.hosts[0].disk.groups[$0] }?.entries.map(\.payload.count) ?? []
        }

        func extents(_ tree: NamespaceTree?) throws -> [Extent] {
            let tree = try #require(tree)
            return try tree.extents(of: tree.walk(Array("log".utf8)), in: 0..<1 << 20)
        }
    }

    @Test func mountsAndTheVolumeAgreeOnTheRangeOfNumbers() {
        let stable = InodeID.stableNumbers
        #expect(InodeID.chosenNumbers == (stable.lowerBound | InodeID.provisionalBit)..<(stable.upperBound | InodeID.provisionalBit))
    }

    @Test func aCommitLogsOnlyChangedExtentsAndKeepsNumbers() throws {
        let setup = try Setup()
        let session = try setup.mount()
        let number = try setup.write(0..<100, 1, session)
        _ = try setup.cluster.commit(session, on: 0)
        try setup.write(100..<101, 2, session)
        let entries = setup.log.count
        #expect(try setup.cluster.commit(session, on: 0).conflicts.isEmpty)
        setup.cluster.run(for: .seconds(1))
        let logged: Int = setup.log.dropFirst(entries).reduce(0, +)
        #expect(logged < 2_000, "\(logged) bytes")
        let tree = try #require(setup.cluster.hosts[0].state.namespace(of: setup.volume)?.tree)
        #expect(try tree.walk(Array("log".utf8)) == number.committed)
        #expect(try setup.extents(tree).count == 101)
    }

    /// Both patch the same content. The first commit drops the only version that has it.
    @Test func aRefusedPatchIsSentAgainAsWholeContent() throws {
        let setup = try Setup(keptVersions: 1)
        let cluster = setup.cluster
        let first = try setup.mount()
        try setup.write(0..<20, 1, first)
        _ = try cluster.commit(first, on: 0)
        let sessions = [first, try setup.mount()]
        try setup.write(20..<21, 2, sessions[0])
        try setup.write(30..<31, 3, sessions[1])
        cluster.run(for: .seconds(2))

        let entries = setup.log.count
        let deadline = cluster.now + .seconds(30)
        let requests = sessions.map { session in
            cluster.begin(on: 0) { .operation($0, session, .commit(CommitOptions()), payload: nil, deadline: deadline) }
        }
        var conflicts: [Int] = []
        for request in requests {
            guard case .outcome(let outcome, _)? = cluster.wait(request, on: 0), case .receipt(let receipt) = outcome.value else {
                Issue.record("a commit failed")
                return
            }
            conflicts.append(receipt.conflicts.count)
        }
        cluster.run(for: .seconds(1))
        #expect(conflicts.sorted() == [0, 1] && setup.log.count == entries + 3)
        let state = cluster.hosts[0].state
        let winner = sessions[conflicts[0] == 1 ? 0 : 1]
        #expect(
            try setup.extents(state.namespace(of: setup.volume)?.tree) == setup.extents(state.volumes.clients[winner]?.volume.staged.tree))
    }

    @Test(arguments: [(true, false, ["backup", "new"]), (true, true, ["backup", "moved", "new"]), (false, true, ["moved", "new"])])
    func aRenameLeavesTheLinkOfAnotherCommit(links: Bool, renames: Bool, expected: [String]) throws {
        let setup = try Setup()
        func commit(_ session: SessionID) throws { _ = try setup.cluster.perform(.commit(CommitOptions()), session, on: 0) }
        let first = try setup.mount()
        try setup.write(0..<1, 1, first)
        try commit(first)
        let second = try setup.mount()
        if links { try setup.link("log", as: "backup", first) }
        if renames { try setup.rename("log", to: "moved", first) }
        try commit(first)
        try setup.rename("log", to: "new", second)
        try commit(second)
        let state = try #require(setup.cluster.hosts[0].state.namespace(of: setup.volume))
        let tree = state.tree
        // The rename of a path that is gone is a conflict.
        #expect(state.conflictLog.records.count == (renames ? 1 : 0))
        #expect(["backup", "log", "moved", "new"].filter { (try? tree.walk(FilePath($0)!, followLast: false).inode) != nil } == expected)
    }

    @Test func aConflictHasThePathOfItsLosingVersion() throws {
        let setup = try Setup()
        func commit(_ session: SessionID) throws { _ = try setup.cluster.perform(.commit(CommitOptions()), session, on: 0) }
        let first = try setup.mount()
        try setup.write(0..<1, 1, first)
        try commit(first)
        let second = try setup.mount()
        try setup.write(1..<2, 2, first)
        try commit(first)
        try setup.write(1..<2, 3, second)
        try setup.rename("log", to: "rotated", second)
        try commit(second)
        let state = try #require(setup.cluster.hosts[0].state.namespace(of: setup.volume))
        #expect(state.conflictLog.records.map { String(decoding: $0.path, as: UTF8.self).trimmingPrefix("/") } == ["log"])
    }
}
