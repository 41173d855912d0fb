import FileAPI
import Foundation
import Primitives
import Testing

@testable import AtollClient
@testable import FUSEMount

/// What a mount has synced outlives both the mount and its node.
@Suite struct MountStackJournalTests {
    private let small = ClusterDriver.bytes(900, seed: 1)
    private let large = ClusterDriver.bytes(200_000, seed: 2)

    /// `body` gets a mount that has synced both files, and left one of them open.
    private func run(_ body: (InProcessCluster, TestMount, TestJournal) async throws -> Void) async throws {
        let (cluster, journal) = (try InProcessCluster(seed: 1), try TestJournal())
        defer { cluster.stop() }
        let mount = TestMount(try await cluster.endpoint(journal: try journal.open()))
        try await mount.put(small, as: "closed")
        let file = try await mount.create("open")
        try await mount.write(large, at: 0, to: file)
        try await mount.sync(file)
        try await body(cluster, mount, journal)
    }

    private func recover(_ cluster: InProcessCluster, _ mount: TestMount, _ journal: TestJournal) async throws -> TestMount {
        await mount.endpoint.end(closes: false)
        cluster.killRegion()
        return TestMount(try await cluster.endpoint(on: cluster.farNode, journal: try journal.open()))
    }

    @Test func syncedFilesArePublishedByAnotherMountOnAnotherNode() async throws {
        try await run { cluster, mount, journal in
            try journal.crash()
            let next = try await recover(cluster, mount, journal)
            #expect(try await next.commit().version == VersionID(1))
            let tree = cluster.state(atLeast: VersionID(1)).tree
            #expect(cluster.content(of: "closed", in: tree) == small && cluster.content(of: "open", in: tree) == large)
            #expect(!JournalFile.changes(at: journal.path).hasSaved)
        }
    }

    /// Publishing it again would undo the other host's later commit.
    @Test func aCommitWhoseReplyWasLostIsNotRepeated() async throws {
        try await run { cluster, mount, journal in
            cluster.inject { operation, _ in ["commit", "resume"].contains(operation.name) ? .lostReply : nil }
            await #expect(throws: FileFailure.self) { try await mount.files.commits.commitSettledFiles(within: .seconds(600)) }
            try journal.crash()
            await mount.endpoint.end(closes: false)
            cluster.inject { _, _ in nil }
            #expect(cluster.state(atLeast: VersionID(1)).statistics.files == 2)
            #expect(JournalFile.changes(at: journal.path).hasSaved)
            let other = TestMount(try await cluster.endpoint(on: cluster.farNode))
            try await other.reload()
            try await other.put([7], as: "closed")
            try await other.commit()
            let receipt = try await recover(cluster, mount, journal).commit()
            let state = cluster.state(atLeast: VersionID(2))
            #expect(receipt.conflicts.isEmpty && state.version == VersionID(2) && cluster.content(of: "closed", in: state.tree) == [7])
        }
    }

    /// No successor can have the synced files: the mount has recovered them and has no checkpoint yet, or its journal has overflowed.
    @Test(arguments: [true, false]) func aFailoverThatWouldLoseThemLeavesTheJournal(isRecovered: Bool) async throws {
        try await run { cluster, first, journal in
            var mount = first
            if isRecovered {
                try journal.crash()
                await first.endpoint.end(closes: false)
                cluster.inject { operation, _ in if case .resume(.checkpoint) = operation { .lostReply } else { nil } }
                mount = TestMount(try await cluster.endpoint(journal: try journal.open()))
                cluster.inject { _, _ in nil }
            } else {
                mount.endpoint.state.withLock { $0.volume.journal.tear("the spool is full") }
            }
            cluster.killRegion()
            let receipt = try? await mount.commit()
            #expect(receipt == nil)
            await mount.endpoint.leaveJournal(hasUnsent: false)
            try journal.crash()
            let tree = cluster.state(atLeast: try await recover(cluster, mount, journal).commit().version).tree
            #expect(cluster.content(of: "closed", in: tree) == small && cluster.content(of: "open", in: tree) == large)
        }
    }

    @Test func anInterruptedSaveIsIgnored() async throws {
        try await run { cluster, mount, journal in
            try journal.crash()
            try journal.edit("log") { $0 += $0.dropFirst(JournalLog.headerBytes).prefix(100) }
            let next = try await recover(cluster, mount, journal)
            #expect(try await next.get("open") == large)
        }
    }

    @Test(arguments: ["log byte", "log end", "format", "spool byte", "spool end"]) func damageIsReportedAndLeftAlone(_ damage: String)
        async throws
    {
        try await run { cluster, mount, journal in
            try journal.crash()
            try journal.edit(damage.hasPrefix("spool") ? "spool" : "log") { data in
                if damage.hasSuffix("end") { data.removeLast(data.count / 2) } else { data[damage == "format" ? 11 : data.count / 2] ^= 2 }
            }
            let before = FileManager.default.contents(atPath: journal.path + "/log")
            await #expect(throws: FileFailure.self) { try await recover(cluster, mount, journal) }
            #expect(FileManager.default.contents(atPath: journal.path + "/log") == before)
        }
    }

    @Test func aJournalHasOneOwner() async throws {
        try await run { _, mount, journal in
            let second = try journal.open()
            #expect(second == nil && mount.endpoint.journalFile != nil)
        }
    }
}
