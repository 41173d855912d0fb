import Consensus
import Primitives
import Testing

@testable import Simulation

@Suite struct RaftCheckerTests {
    private let group = GroupID(16)

    private func entry(_ index: UInt64, term: UInt64 = 1, kind: RaftEntry.Kind = .command, payload: [UInt8] = []) -> RaftEntry {
        RaftEntry(index: index, term: term, kind: kind, payload: payload)
    }

    @Test func anotherTermKindOrPayloadDiverges() {
        for other in [entry(1, term: 2), entry(1, kind: .noop), entry(1, payload: [1])] {
            var agreement = EntryAgreement()
            for node in 0..<2 { _ = agreement.note(entry(1), of: group, on: node) }
            _ = agreement.note(other, of: GroupID(17), on: 2)
            #expect(!agreement.hasDiverged)
            _ = agreement.note(other, of: group, on: 2)
            #expect(agreement.hasDiverged)
        }
    }

    @Test func aRebuildReplacesOnlyTheSuffix() {
        var agreement = EntryAgreement()
        for index in 1...3 as ClosedRange<UInt64> { _ = agreement.note(entry(index), of: group, on: 0) }
        agreement.forget(group, after: 2)
        _ = agreement.note(entry(3, term: 2), of: group, on: 1)
        #expect(!agreement.hasDiverged)
        _ = agreement.note(entry(2, term: 2), of: group, on: 1)
        #expect(agreement.hasDiverged)
    }

    @Test func onlyTheWindowIsRemembered() {
        var agreement = EntryAgreement(window: 2)
        for index in 1...3 as ClosedRange<UInt64> { _ = agreement.note(entry(index), of: group, on: 0) }
        let verdicts = [agreement.note(entry(1), of: group, on: 1), agreement.note(entry(2), of: group, on: 1)]
        #expect(verdicts == [.forgotten, .agrees])
    }

    @Test func anEntryIsHeldFromItsSyncUntilItIsReplaced() {
        var ledger = ReplicaLedger()
        let mark = ReplicaPosition.Mark(index: 2, term: 1)
        ledger.noteWrites([(group, RaftPersist(token: 1, entries: [entry(1), entry(2)]))], token: 1)
        ledger.noteWrites([(group, RaftPersist(token: 2, truncateFrom: 2, entries: [entry(2, term: 2)]))], token: 2)
        #expect(!ledger.holds(mark, of: group))
        ledger.noteSynced(through: 1)
        #expect(ledger.holds(mark, of: group))
        ledger.noteSynced(through: 2)
        #expect(!ledger.holds(mark, of: group))
        ledger.noteSnapshot(of: group, at: 2)
        #expect(ledger.holds(mark, of: group))
        _ = ledger.remove(group)
        #expect(!ledger.holds(mark, of: group))
    }
}
