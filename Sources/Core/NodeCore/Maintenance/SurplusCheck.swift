import Catalog
import Placement
import Primitives

/// Referenced chunks that belong on other nodes (docs/internals/storage.md#surplus-copies).
/// A draining node of a replicated region keeps its copies until it is removed.
struct SurplusCheck {
    /// Chunks that the holders read for one call.
    static let batchSize = 64

    struct Outcome {
        /// Copies that too few holders have confirmed.
        var unconfirmed: [ChunkReference] = []
        /// Copies that this round cannot delete anyway, so that no holder has to read them yet.
        var recent: [ChunkReference] = []
        /// Copies for the next batch.
        var remaining: [ChunkReference] = []
    }

    let group: GroupID
    let placement: ChunkPlacement
    let chunks: [ChunkReference]
    /// An earlier batch has found that all of `chunks` are stored here and idle.
    var isContinued = false
}

extension ChunkMaintenance {
    mutating func beginSurplusCheck(_ check: SurplusCheck, _ node: inout NodeServices) {
        rounds.beginCheck()
        start(.checkSurplus(check), within: .seconds(30), &node)
    }

    /// A confirmation touches the holder's copy. Two nodes that each take the other for the holder therefore cannot both delete theirs.
    func checkSurplus(_ check: SurplusCheck, _ node: inout NodeServices, _ mover: ContentMover, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        var outcome = SurplusCheck.Outcome()
        var candidates = check.chunks
        if !check.isContinued {
            let absent = try reportedMissing(Step(.read), &node, &progress) { .audit(check.chunks, $0) }
            let (present, idle) = (check.chunks.filter { !absent.contains($0.id) }, rounds.sweepIdle(now: node.now))
            let touched =
                present.isEmpty ? [] : try reportedMissing(Step(.read, 1), &node, &progress) { .findTouched(present, idle: idle, $0) }
            outcome.recent = present.filter { touched.contains($0.id) }
            candidates = present.filter { !touched.contains($0.id) }
        }
        let (batch, region) = (Array(candidates.prefix(SurplusCheck.batchSize)), node.settings.region)
        let shares = batch.byNode { check.placement.guarantors(of: $0, in: region) }
        let lacking = try mover.unconfirmed(shares, of: check.group, by: .verify, &node, &progress)
        outcome.unconfirmed = batch.filter { lacking.contains($0.id) || check.placement.guarantors(of: $0.id, in: region).isEmpty }
        outcome.remaining = Array(candidates.dropFirst(batch.count))
        progress.background.surplus = outcome
    }

    /// Without an outcome, all of the check's copies stay.
    mutating func endSurplusCheck(_ check: SurplusCheck, _ outcome: SurplusCheck.Outcome?, _ node: inout NodeServices) {
        guard let outcome else { return rounds.endCheck(keeping: check.chunks, of: check.group) }
        rounds.mark(outcome.recent, of: nil)
        if !outcome.remaining.isEmpty {
            let next = SurplusCheck(group: check.group, placement: check.placement, chunks: outcome.remaining, isContinued: true)
            beginSurplusCheck(next, &node)
        }
        rounds.endCheck(keeping: outcome.unconfirmed, of: check.group)
    }

    private func reportedMissing(
        _ place: Step, _ node: inout NodeServices, _ progress: inout RequestProgress, _ work: (WaitToken) -> ChunkWork
    ) throws(Interrupt) -> Set<ChunkID> {
        let value = try node.step(place, &progress) { node, token in node.deferred.append(.chunks(work(token))) }
        return if case .missing(let ids) = value { Set(ids) } else { [] }
    }
}
