import FileAPI
import FileServer
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// An exclusive writer's lease, and the takeovers that end it.
@Suite struct WriterLeaseTests {
    private static let (home, away, spare) = (0, 2, 3)

    private let cluster: TestCluster
    private let volume: FilesystemID
    /// On the node `away`, whose region has `spare` too. It has synced the file "log" and not committed it.
    private let writer: SessionID

    init() throws {
        let cluster = TestCluster(
            [.init(name: "us", nodes: 1), .init(name: "eu", nodes: 1), .init(name: "ap", nodes: 2)], roundTrip: { _, _ in 100 }, seed: 1)
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: Self.home)
        cluster.run(for: .seconds(10))
        let claim = FileOperation.resume(.changeWriter(.claim(nonce: 1, name: "former", takeOver: false)))
        _ = try cluster.perform(claim, try cluster.open(volume, on: Self.away), on: Self.away)
        var options = SessionOptions()
        options.claim = 1
        let writer = try cluster.open(volume, on: Self.away, options: options)
        try cluster.put([1], as: "log", writer, on: Self.away)
        _ = try cluster.perform(.resume(.confirmWriter(generation: 1)), writer, on: Self.away)
        (self.cluster, self.volume, self.writer) = (cluster, volume, writer)
    }

    /// Nil if the sync may be acknowledged.
    private func sync(_ session: SessionID? = nil, generation: UInt64 = 1, on node: Int = WriterLeaseTests.away) -> FileFailure.Code? {
        do {
            _ = try cluster.perform(.resume(.confirmWriter(generation: generation)), session ?? writer, on: node)
            return nil
        } catch { return (error as? FileFailure)?.code ?? .ioError }
    }

    private var claim: FileOperation { .resume(.changeWriter(.claim(nonce: 2, name: "successor", takeOver: true))) }
    private var state: NamespaceState? { cluster.hosts[Self.home].state.namespace(of: volume) }

    private func takeOver(within limit: Duration = .seconds(60)) throws -> Takeover {
        let value = try cluster.perform(claim, try cluster.open(volume, on: Self.home), on: Self.home, limit: limit).outcome.value
        guard case .session(let status) = value, let takeover = status.writer?.takeover else { throw FileFailure.unexpected(claim) }
        return takeover
    }

    private func isPublished(_ name: String) -> Bool { (try? state?.tree.walk(FilePath(name)!, followLast: false)) != nil }
    private func isolateWriter() { cluster.cut = { ($0 >= Self.away) != ($1 >= Self.away) } }

    @Test func aHealthySyncWaitsForNoOtherNodeAndWritesNoLogEntry() {
        let applied = cluster.hosts[Self.home].state.node.counters.entriesApplied
        for _ in 0..<30 {
            cluster.run(for: .milliseconds(700))
            let began = cluster.now
            #expect(sync() == nil && cluster.now - began < .milliseconds(1))
        }
        #expect(cluster.hosts[Self.home].state.node.counters.entriesApplied == applied)
    }

    @Test func anElectionFailsNoSync() throws {
        try #require(cluster.leader(of: volume) == Self.home)
        cluster.fail(Self.home)
        for _ in 0..<20 {
            cluster.run(for: .seconds(1))
            #expect(sync() == nil)
        }
    }

    @Test func aTakeoverHasTheWritersNodeCommitFirst() throws {
        let began = cluster.now
        let takeover = try takeOver()
        #expect(takeover.former == "former" && takeover.gap == nil && isPublished("log"))
        #expect(cluster.now - began < WriterLease.duration && sync() == .readOnly)
    }

    @Test func aCutOffWriterStopsAcknowledgingBeforeTheTakeover() throws {
        isolateWriter()
        let (session, end) = (try cluster.open(volume, on: Self.home), cluster.now + .seconds(60))
        _ = cluster.begin(on: Self.home) { .operation($0, session, claim, payload: nil, deadline: end) }
        while cluster.now < end, sync() == nil {
            #expect(state?.writers.current?.name == "former")
            cluster.run(for: .milliseconds(100))
        }
        try #require(cluster.run(for: .seconds(30)) { state?.writers.current?.name == "successor" })
        #expect(state?.writers.current?.takeover?.gap?.contains("unreachable") == true && !isPublished("log"))
        #expect(sync() == .unavailable)
        cluster.cut = { _, _ in false }
        #expect(cluster.run(for: .seconds(60)) { cluster.hosts[Self.away].state.namespace(of: volume)?.writers.lastClaim == 2 })
        #expect(sync() == .readOnly)
    }

    @Test func syncsResumeAfterAnOutageWithoutATakeover() {
        isolateWriter()
        cluster.run(for: WriterLease.duration)
        #expect(sync() == .unavailable)
        cluster.cut = { _, _ in false }
        #expect((0..<20).contains { _ in sync() == nil })
    }

    @Test func aCommitThatOutlastsTheLeaseIsWaitedFor() throws {
        try cluster.put(ClusterDriver.bytes(100_000, seed: 1), as: "large", writer, on: Self.away)
        let end = cluster.now + WriterLease.takeoverWait + .seconds(5)
        cluster.stalls = { [unowned cluster] node, message in
            guard node == Self.away, cluster.now < end, case .expiringCall(_, .propose(_, let envelope), _, _) = message,
                case .namespace(let command)? = (try? FilesCommand(xdr: envelope))?.body, case .commitChanges = command.operation
            else { return false }
            return true
        }
        let refusal = #expect(throws: FileFailure.self) { try takeOver(within: .seconds(5)) }
        #expect(refusal?.code == .busy && sync() == .readOnly)
        #expect(try takeOver().gap == nil && isPublished("large") && cluster.now >= end)
    }

    @Test func aTakeoverFindsTheSessionOfAFailover() throws {
        var options = SessionOptions()
        options.claim = 1
        let successor = try cluster.open(volume, on: Self.spare, options: options)
        for name in ["log", "later"] { try cluster.put([1], as: name, successor, on: Self.spare) }
        #expect(sync(successor, generation: 2, on: Self.spare) == nil)
        #expect(try takeOver().gap == nil && isPublished("later") && state?.conflictLog.records.isEmpty == true)
    }

    @Test(arguments: [true, false]) func aSessionThatHasEndedLeavesAGapUnlessItHadCommitted(commits: Bool) throws {
        if commits { _ = try cluster.commit(writer, on: Self.away) }
        cluster.handle(.closeSession(writer), on: Self.away)
        cluster.run(for: .seconds(1))
        let takeover = try takeOver()
        #expect((takeover.gap == nil) == commits && isPublished("log") == commits)
    }
}
