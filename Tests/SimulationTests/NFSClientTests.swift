import Comparison
import Primitives
import SettingsFiles
import TestSupport
import Testing

@testable import Simulation

/// Whole nodes with their NFS servers, and clients of these, while servers and leaders are lost.
@Suite struct NFSClientTests {
    private static func scenario() throws -> Scenario {
        let root = try SettingsLibrary.scenario("nfs-clients")
        return try Scenario(settings: root, map: SettingsLibrary.map("aws"))
    }

    @Test func nobodyLosesWhatWasPromised() throws {
        var all = NFSTally()
        for seed in 1...4 as ClosedRange<UInt64> where Tier.isLong || all.reclaimed == 0 {
            let result = Simulation.run(try Self.scenario(), seed: seed)
            #expect(result.violations.isEmpty, "atoll simulate nfs-clients --seed \(seed): \(result.violations.map(\.description))")
            let did = result.statistics.nfs
            #expect(did.commits > 50 && did.locks > 20 && did.renames > 50 && did.repeated > 50, "seed \(seed): \(did)")
            all.add(did)
        }
        // Servers are lost while clients hold locks, in some worlds more than in others.
        #expect(all.reclaimed > 0, "\(all)")
    }

    /// The same seed comes to the same end, also of what the clients did.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func aRunIsRepeatable() throws {
        let scenario = try Self.scenario().shortened(to: 25)
        let (first, second) = (Simulation.run(scenario, seed: 7), Simulation.run(scenario, seed: 7))
        #expect(first.traceHash == second.traceHash && first.statistics.nfs == second.statistics.nfs)
        #expect(first.statistics.nfs.answers > 100)
    }

    /// Of several writes of one file that become durable together the first is lost.
    @Test func aLostWriteIsSeen() throws {
        let result = Simulation.run(try Self.scenario().shortened(to: 15), seed: 1, mutant: .lostWrite)
        #expect(
            result.violations.contains { $0.kind == .durability && $0.text.hasPrefix("nfs-") }, "\(result.violations.map(\.description))")
    }

    /// A region is cut off for longer than a lease, and its clients hold locks and ask their servers for nothing. They stop counting on these
    /// before others get them.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long")) func whoIsCutOffDoesNotCountOnItsLocks() throws {
        var scenario = try Self.scenario().shortened(to: 160)
        let (home, away) = (RegionID("us-east-1"), RegionID("eu-west-1"))
        scenario.nfsClients = [
            NFSClientPlan(filesystem: 0, regions: [home], count: 3),
            NFSClientPlan(filesystem: 0, regions: [away], count: 2, keepsLocks: true),
        ]
        let regions = scenario.options.machines.flatMap { Array(repeating: $0.region, count: $0.count) }
        let inside = regions.indices.filter { regions[$0] == away }
        let outside = regions.indices.filter { regions[$0] != away }
        scenario.faults = [(inside, outside), (outside, inside)].flatMap { from, to in
            [
                Scenario.TimedFault(at: .seconds(20), fault: .cut(from: from, to: to)),
                Scenario.TimedFault(at: .seconds(150), fault: .uncut(from: from, to: to)),
            ]
        }
        let result = Simulation.run(scenario, seed: 1)
        #expect(result.violations.isEmpty, "\(result.violations.map(\.description))")
        #expect(result.statistics.nfs.sessions > 5, "nobody has lost its lock: \(result.statistics.nfs)")
    }

    // MARK: What a client holds against its server

    /// A server's word on one file, without a server.
    private static func results(_ body: (inout XDRWriter) -> Void) throws -> NFSResults {
        var writer = XDRWriter()
        for word: UInt32 in [1, 1, 0, 0, 0, 0, 0, 0, 1] { writer.write(word) }
        body(&writer)
        return try NFSResults(reply: writer.bytes)
    }

    private static func written(_ verifier: UInt64) throws -> NFSResults {
        try results {
            for word: UInt32 in [38, 0, 1, 0] { $0.write(word) }
            $0.write(verifier)
        }
    }

    @Test func whatWasCommittedMustBeThere() throws {
        var pages = NFSPages(client: 0)
        pages.change(1)
        let first = pages.content(1)
        pages.sent(1, try Self.written(7))
        #expect(pages.dirty == nil && pages.isUnstable)
        #expect(pages.fault(1, []) == nil, "nothing was promised yet")

        // The server has started anew between the two: its verifier is another, and nothing counts as durable.
        pages.committed([0, 0, 0, 0, 0, 0, 0, 8])
        #expect(pages.dirty == 1 && !pages.isUnstable && pages.fault(1, []) == nil)

        pages.sent(1, try Self.written(8))
        pages.committed([0, 0, 0, 0, 0, 0, 0, 8])
        #expect(pages.dirty == nil && pages.fault(1, first) == nil)
        #expect(pages.fault(1, [])?.kind == .durability)

        pages.change(1)
        let second = pages.content(1)
        #expect(pages.fault(1, first) == nil && pages.fault(1, second) == nil, "either may be there until the next COMMIT")
        #expect(pages.fault(1, Array(first.prefix(8_192) + second.dropFirst(8_192)))?.kind == .content, "a part of each")
        #expect(pages.fault(0, first)?.kind == .content, "another block's")
        #expect(NFSPages(client: 1).fault(1, first)?.kind == .content, "another client's")
    }

    /// Says yes to everything, keeps nothing, and knows no name that was given a moment ago.
    private static func forgetful(_ request: NFSClient.Request, isFirstName: Bool) -> [UInt8] {
        var words: [UInt32] = [request.transaction, 1, 0, 0, 0, 0, 0, 0, 1]
        func zeros(_ count: Int) -> [UInt32] { Array(repeating: 0, count: count) }
        if request.call != .exchangeID, request.call != .createSession { words += [53, 0] + zeros(9) }
        let (use, handle): ([UInt32], [UInt32]) = ([22, 0], [10, 0, 4, 1])
        switch request.call {
        case .exchangeID: words += [42, 0, 0, 9, 1] + zeros(7)
        case .createSession: words += [43, 0] + zeros(20)
        case .reclaimComplete: words += [58, 0]
        case .mount: words += [24, 0, 15, 0] + handle
        case .open, .reclaim: words += use + [18, 0] + zeros(12) + handle
        case .write: words += use + [38, 0, 16_384, 0, 0, 7]
        case .commit: words += use + [5, 0, 0, 7]
        case .read: words += use + [25, 0, 1, 0]
        case .lock, .reclaimLock: words += use + [12, 0] + zeros(4)
        case .unlock: words += use + [14, 0] + zeros(4)
        case .renew: break
        case .rename: words += use + (isFirstName ? [6, 0] + zeros(6) : [32, 0, 29, 2])
        }
        var writer = XDRWriter()
        for word in words { writer.write(word) }
        return writer.bytes
    }

    @Test func aForgetfulServerIsSeen() throws {
        var clients = (0..<2).map {
            NFSClient(index: $0, filesystem: 0, export: "s", node: 0, chance: SeededGenerator(seed: UInt64($0) + 1))
        }
        var named: Set<Int> = []
        for step in 1...2_000 {
            let (place, now) = (step % 2, Int64(step) * 1_000_000)
            _ = clients[place].begin(isEnding: false, at: now)
            let request = try #require(clients[place].request)
            let isFirstName = request.call == .rename && named.insert(place).inserted
            _ = clients[place].received(Self.forgetful(request, isFirstName: isFirstName), at: now + 500_000)
        }
        for client in clients {
            let texts = client.faults.map { "\($0.kind.rawValue): \($0.text)" }
            #expect(texts.contains { $0.hasPrefix("durability: \(client.name): reads block") }, "a COMMIT that made nothing durable")
            #expect(texts.contains("answers: \(client.name): rename ended with 2"), "a change that happened twice, or never")
        }
        #expect(LockChecker.check(clients.flatMap(\.holds)) != nil, "locks that both have")
    }
}
