import Catalog
import Namespace
import Placement
import Primitives
import Testing

@testable import NodeCore

/// Periodic walks over large trees go in turns, and handle a shared chunk once.
@Suite struct BoundedUpkeepTests {
    private let group = GroupID(16)
    private let time = WallTime(nanoseconds: 1)

    private func chunk(_ number: Int) -> ChunkReference {
        ChunkReference(id: Digest(words: (UInt64(number) &* 0x9E37_79B9_7F4A_7C15, 0, 0, 0)), length: 100)
    }

    private func chunks(ofFiles files: Range<Int>) -> [ChunkReference] { (files.lowerBound * 50..<files.upperBound * 50).map { chunk($0) } }

    /// Each file has 1,000 extents that alternate among 50 chunks. A page's summary lists fewer, so a walk must read the records.
    private func state(files: Int) throws -> NamespaceState {
        var state = NamespaceState(settings: NamespaceSettings(salt: 1), time: time)
        for number in 0..<files {
            let own = chunks(ofFiles: number..<number + 1)
            let extents = (0..<1_000).map { Extent(offset: UInt64($0) * 100, length: 50, chunk: own[$0 % 50], chunkOffset: 0) }
            let put = PutFile(path: Array("f\(number)".utf8), content: FileContent(extents: extents, size: 100_000))
            _ = try state.apply(.putFile(put), context: CommandContext(time: time)).get()
        }
        return state
    }

    @Test func pinsTakeTurnsAndCatchUpWhenOverdue() throws {
        let tree = try state(files: 10).tree
        let start = Instant.zero
        var pins = SessionPins()
        pins.begin([(group, tree, nil), (group, tree, nil)], interval: .seconds(10), now: start)
        var late = pins
        let first = pins.nextTurn(now: start)[group]
        #expect(first == chunks(ofFiles: 0..<8))
        #expect(!pins.isDue(now: start + .seconds(10)))
        let second = pins.nextTurn(now: start)[group]
        #expect(second?.count == 150 && second.map(Set.init) == Set(chunks(ofFiles: 7..<10)))
        #expect(!pins.isWalking, "two sessions with one tree share a walk")
        #expect(!pins.isDue(now: start + .seconds(9)) && pins.isDue(now: start + .seconds(10)))

        let all = late.nextTurn(now: start + .seconds(11))[group]
        #expect(all == chunks(ofFiles: 0..<10))
    }

    @Test func aFillScansSharedChunksOnce() throws {
        let state = try state(files: 10)
        var fill = GroupFill(plan: 1, nodes: 1, state, replacing: nil)
        let portion = fill.scanNext()
        #expect(portion == chunks(ofFiles: 0..<2))
        while fill.scanNext() != nil {}
        #expect(!fill.needsTurn)
    }

    @Test func aSurveyScansAndCountsALossInTurns() throws {
        let outlook = ContentSurvey.Outlook(layout: Placement.Layout(plan: 1, nodes: 1), absent: [])
        var survey = ContentSurvey(number: 1, try state(files: 10), applied: 1, outlook, suspects: nil, now: .zero)
        let portion = survey.nextPortion()
        #expect(portion == chunks(ofFiles: 0..<2) && !survey.isScanned)
        survey.add(ContentSurvey.Tally(lacking: [chunk(0).id, chunk(9 * 50).id]))
        let (first, second) = (survey.countFiles(), survey.countFiles())
        #expect(first == nil && second == 2)
    }

    @Test func aLongListIsMarkedInTurnsAndWhole() {
        var upkeep = ChunkUpkeep(GarbageSettings())
        upkeep.scheduleFirstRound(at: .zero)
        _ = upkeep.beginRoundIfDue(now: .zero)
        upkeep.confirmCatalog(groups: [], now: .zero)
        var touches = GroupTouches()
        upkeep.beginScanning(stale: [], touches: &touches, startedAt: .zero, now: .zero)
        upkeep.markOnly(.list((0..<5_000).map { chunk($0) }[...]))
        var turns = 0
        while !upkeep.isScanned {
            _ = upkeep.scanNext(limit: 1_024)
            turns += 1
        }
        #expect(turns == 5)

        _ = upkeep.endScan(interval: .seconds(1), now: .zero)
        _ = upkeep.nextSweepRequest(token: WaitToken(1), now: .zero)
        upkeep.listed((0..<5_010).map { chunk($0).id }, next: nil, token: WaitToken(1))
        guard case .sweep(let ids, _, _) = upkeep.nextSweepRequest(token: WaitToken(2), now: .zero) else {
            Issue.record("nothing is swept")
            return
        }
        #expect(ids == (5_000..<5_010).map { chunk($0).id })
    }
}
