import AtollClient
import FileAPI
import Foundation
import Testing

@Suite struct FailoverTests {
    private let large = sample(5 << 19)

    @Test func stagedChangesAreReplayedOnAnotherNode() async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            try await volume.write(Data("old".utf8), to: "gone")
            try await volume.write(Data("kept".utf8), to: "before")
            try await volume.commit()
            try await volume.write(large, to: "a/b/large")
            try await volume.remove("gone")
            try await volume.rename("before", to: "after")
            cluster.kill(0)
            #expect(try await volume.commit().version == 2)
            #expect(cluster.committed == ["/a", "/a/b", "/a/b/large", "/after"])
            #expect(try await cluster.open().read("a/b/large") == large)
        }
    }

    /// The node executes one step of a write and its commit, and dies before it replies.
    @Test(arguments: ["make", "write", "flush", "close", "rename", "commit"])
    func aLostReplyTakesEffectOnce(step: String) async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            cluster.state.withLock { $0.diesAfter = { Self.step(of: $0) == step } }
            try await volume.write(large, to: "file")
            #expect(try await volume.commit().version == 1)
            #expect(cluster.state.withLock { !$0.nodes[0].isAlive && $0.volume.versions.count == 2 })
            #expect(cluster.committed == ["/file"])
            #expect(try await cluster.open().read("file") == large)
        }
    }

    /// The successor knows the committed file by another inode number.
    @Test(arguments: ["read", "rename", "remove"])
    func aCommittedFileIsFoundAgain(step: String) async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            try await volume.write(large, to: "file")
            try await volume.write(Data(), to: "other")
            try await volume.commit()
            cluster.state.withLock { $0.diesAfter = { Self.step(of: $0) == step } }
            #expect(try await volume.read("file") == large)
            try await volume.rename("file", to: "other")
            #expect(try await volume.stat("other").size == UInt64(large.count))
            try await volume.remove("other")
            try await volume.commit()
            #expect(cluster.state.withLock { !$0.nodes[0].isAlive })
            #expect(cluster.committed == [])
        }
    }

    /// The commit that finds the loss may have been cancelled, so that no caller saw its error.
    @Test(arguments: [false, true])
    func aLossFailsEveryCommitUntilItIsDiscarded(cancels: Bool) async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            try await volume.write(Data(), to: "lost")
            // The successor cannot replay the journal.
            cluster.state.withLock { $0.refuses = { Self.step(of: $0) == "make" } }
            cluster.state.withLock { $0.stalls = { Self.step(of: $0) == "commit" } }
            let commit = Task { await code { try await volume.commit() } }
            #expect(await eventually { cluster.state.withLock { $0.stalled > 0 } })
            if cancels {
                commit.cancel()
                _ = await commit.value
            }
            cluster.kill(0)
            cluster.state.withLock { $0.stalls = nil }
            #expect(await commit.value == (cancels ? .cancelled : .ioError))
            #expect(await code { try await volume.commit() } == .ioError)
            cluster.state.withLock { $0.refuses = nil }
            #expect(await code { try await volume.reload() } == .ioError)
            try await volume.write(Data(), to: "later")
            #expect(await code { try await volume.commit() } == .ioError)
            #expect(cluster.committed == [])
            try await volume.reload(discard: true)
            try await volume.write(Data(), to: "again")
            try await volume.commit()
            #expect(cluster.committed == ["/again"])
        }
    }

    @Test func theSnapshotSurvivesAndAReloadMovesIt() async throws {
        try await FakeCluster.run { cluster in
            let (reader, writer) = (try await cluster.open(), try await cluster.open())
            try await writer.write(Data(), to: "first")
            try await writer.commit()
            #expect(try await reader.reload() == 1)
            try await writer.write(Data(), to: "second")
            try await writer.commit()
            cluster.kill(0)
            #expect(try await reader.list().map(\.name) == ["first"])
            #expect(try await reader.reload() == 2)
        }
    }

    @Test func oneEndpointIsEnoughToFindTheOthers() async throws {
        try await FakeCluster.run { cluster in
            let client = try await Client.connect(endpoints: [cluster.addresses[0]], token: FakeCluster.token)
            cluster.kill(0)
            #expect(try await client.listVolumes().map(\.name) == ["data"])
        }
    }

    @Test func callsTimeOutWithoutANode() async throws {
        try await FakeCluster.run { cluster in
            // The timeout also applies to connecting, which must succeed on a busy machine.
            let options = Client.Options(timeout: .seconds(10))
            let volume = try await cluster.open(options)
            cluster.kill(0)
            cluster.kill(1)
            #expect(await code { try await volume.stat("/") } == .timedOut)
            await volume.close()
            let refused = await code { try await cluster.open(Client.Options(timeout: .milliseconds(200))) }
            #expect(refused == .unavailable || refused == .timedOut)
        }
    }

    private static func step(of operation: FileOperation) -> String? {
        switch operation {
        case .make: "make"
        case .write(_, let offset) where offset > 0: "write"
        case .read(_, let offset, _) where offset > 0: "read"
        case .flush: "flush"
        case .close: "close"
        case .rename: "rename"
        case .remove: "remove"
        case .commit: "commit"
        default: nil
        }
    }
}
