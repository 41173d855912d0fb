import FileAPI
import Primitives
import Testing

@testable import NodeCore

@Suite struct ReceiptTests {
    private static func mark(_ number: UInt64, floor: UInt64? = nil) -> SequenceMark {
        SequenceMark(number: number, floor: floor ?? number, time: WallTime(nanoseconds: Int64(number)))
    }

    private func violations(of kinds: [LostReply], killsNodes: Bool, mutant: NodeMutant? = nil) async throws -> [String] {
        let cluster = try InProcessCluster(seed: 3, mutant: mutant)
        defer { cluster.stop() }
        let share = try cluster.createNetworkFileSystem(quota: 1 << 20)
        let mount = TestMount(try await cluster.endpoint(of: share), kind: .nfs)
        let rival = TestMount(try await cluster.endpoint(on: cluster.farNode, of: share), kind: .nfs)
        var found: [String?] = []
        for kind in kinds { found.append(try await kind.check(mount, rival, in: cluster, killsNodes: killsNodes)) }
        for host in [mount, rival] { await host.endpoint.end(closes: false) }
        return found.compactMap { $0 }
    }

    @Test(arguments: [false, true]) func aChangeWithoutReplyIsAppliedOnce(killsNodes: Bool) async throws {
        #expect(try await violations(of: LostReply.allCases, killsNodes: killsNodes) == [])
    }

    @Test(arguments: LostReply.allCases.filter(\.arrives)) func withoutReceiptsItIsAppliedAgain(kind: LostReply) async throws {
        #expect(try await violations(of: [kind], killsNodes: false, mutant: .receiptsIgnored).first?.contains("applied again") == true)
    }

    @Test func theLogKeepsAReceiptAndRefusesAnAbandonedChange() throws {
        let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 5)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "f", region: "us", on: 0)
        let session = try cluster.open(id, on: 0)
        let sender = SessionPredecessor(node: cluster.hosts[0].state.settings.id, session: session)
        func make(_ name: String, _ mark: SequenceMark) -> FileOperation {
            .sequenced(.makeDirectory(path: FilePath(name)!, mode: 0o755, parents: false), mark)
        }
        func code(_ operation: FileOperation) -> FileFailure.Code? {
            #expect(throws: FileFailure.self) { try cluster.perform(operation, session, on: 0) }?.code
        }
        #expect(code(.mount(.receipt(sender, Self.mark(2)))) == .noData)
        for _ in 0..<2 { _ = try cluster.perform(make("second", Self.mark(2)), session, on: 0) }
        _ = try cluster.perform(.mount(.receipt(sender, Self.mark(2))), session, on: 0)
        #expect(code(make("first", Self.mark(1))) == .ioError)
        #expect(code(.stat(path: FilePath("first")!, followLinks: false)) == .notFound)
        #expect(code(.sequenced(.statistics, Self.mark(3))) == .invalid)

        var bytes: [UInt8] = []
        try #require(cluster.hosts.lazy.compactMap { $0.state.machine(of: id) }.first).encodeSnapshot { bytes += $0 }
        let restored = try #require(try GroupMachine(snapshot: bytes, group: GroupID(1)).files).receipts
        let logged = LoggedSession(node: sender.node, session: session)
        #expect(![.notApplied, .unknown].contains(restored.outcome(of: Self.mark(2), from: logged)))
        #expect(restored.isAbandoned(Self.mark(1), by: logged))
    }

    @Test func anEvictedReceiptIsUnknownAndNeverMissing() throws {
        var receipts = ChangeReceipts()
        let sessions = (1...UInt64(ChangeReceipts.capacity + 1)).map { LoggedSession(node: NodeID(1), session: SessionID($0)) }
        for session in sessions { receipts.record([1], of: Self.mark(session.session.rawValue), from: session) }
        for table in [receipts, try ChangeReceipts(xdr: receipts.xdrBytes)] {
            #expect(table.outcome(of: Self.mark(1), from: sessions[0]) == .unknown)
            #expect(table.outcome(of: Self.mark(2), from: sessions[0]) == .notApplied)
            #expect(table.outcome(of: Self.mark(2), from: sessions[1]) == .applied(result: [1]))
        }
    }

    @Test func aSessionKeepsOnlyWhatItsClientWaitsFor() {
        var receipts = ChangeReceipts()
        let (idle, busy) = (LoggedSession(node: NodeID(1), session: SessionID(1)), LoggedSession(node: NodeID(1), session: SessionID(2)))
        receipts.record([1], of: Self.mark(1), from: idle)
        for number in 2...UInt64(10_000) { receipts.record([2], of: Self.mark(number, floor: number - 1), from: busy) }
        #expect(receipts.outcome(of: Self.mark(1), from: idle) == .applied(result: [1]))
        #expect(receipts.outcome(of: Self.mark(9_999), from: busy) == .applied(result: [2]))
        #expect(receipts.xdrBytes.count < 200)
    }
}
