import Consensus
import FileAPI
import NodeCore
import Primitives
import Testing

import struct Simulation.EffectHash

/// The hash notices changes that leave the number and the kinds of effects as they were.
@Suite struct EffectHashTests {
    /// The effects of each event of a commit and a failed operation.
    private static func record() throws -> [[Effect]] {
        let cluster = TestCluster([.init(name: "eu", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 1)
        #expect(cluster.settle())
        let session = try cluster.open(try cluster.create(.volume, "v", region: "eu", on: 0), on: 0)
        var events: [[Effect]] = []
        cluster.observeEffects = { events.append($0) }
        try cluster.put([1, 2, 3], as: "/a", session, on: 0)
        _ = try cluster.commit(session, on: 0)
        #expect(throws: FileFailure.self) { try cluster.perform(.sessionStatus, SessionID(1), on: 0) }
        return events
    }

    private static func hash(_ events: [[Effect]]) -> UInt64 {
        var hash = EffectHash()
        for effects in events { hash.add(effects, of: 0) }
        return hash.value
    }

    /// Expects another hash for each effect that `change` replaces.
    private func expectAnotherHash(_ change: (Effect) -> Effect?) throws {
        let events = try Self.record()
        var hashes = [Self.hash(events)]
        for (number, effects) in events.enumerated() {
            for (place, effect) in effects.enumerated() {
                guard let other = change(effect) else { continue }
                var changed = events
                changed[number][place] = other
                hashes.append(Self.hash(changed))
            }
        }
        #expect(hashes.count > 1 && Set(hashes).count == hashes.count)
    }

    @Test func equalRunsHaveEqualHashes() throws { #expect(Self.hash(try Self.record()) == Self.hash(try Self.record())) }

    @Test func swappedEffects() throws {
        let events = try Self.record()
        let swappable = events.indices.filter { events[$0].count > 1 }
        #expect(swappable.count > 1)
        for number in swappable {
            var changed = events
            changed[number].swapAt(0, 1)
            #expect(Self.hash(changed) != Self.hash(events))
        }
    }

    @Test func aChangedLogByte() throws {
        try expectAnotherHash { effect in
            guard case .persist(let token, var writes) = effect, let entry = writes[0].1.entries.first, let last = entry.payload.last
            else { return nil }
            let payload = entry.payload.dropLast() + [last ^ 1]
            writes[0].1.entries[0] = RaftEntry(index: entry.index, term: entry.term, kind: entry.kind, payload: Array(payload))
            return .persist(token: token, writes)
        }
    }

    @Test func aChangedHint() throws {
        try expectAnotherHash { effect in
            guard case .reply(let request, .failed(let old)) = effect else { return nil }
            return .reply(
                request, .failed(FileFailure(old.code, operation: old.operation, object: old.object, cause: old.cause, hint: "x")))
        }
    }

    @Test func aChangedResult() throws {
        try expectAnotherHash { effect in
            guard case .reply(let request, .outcome(let old, let data)) = effect, old.value == .written(length: 3) else { return nil }
            return .reply(request, .outcome(FileOutcome(value: .written(length: 2), cost: old.cost, waits: old.waits), data: data))
        }
    }
}
