import FileAPI
import FileServer
import Namespace

/// Scratch state of a compound, at the leader.
struct CompoundScratch {
    /// The results of the requests executed so far, and the directories that they changed.
    private(set) var results: [FileResult] = []
    private(set) var changedDirectories: [ChangeInfo] = []
    /// The content that a read returns, and the read's position in the compound.
    private var read: (number: Int, content: ReadContent)?
    /// The placement of the stored chunks: empty if no copies are needed, nil before it has begun.
    private(set) var placements: [UInt64]?
    /// No delegation conflicts with the compound, so it may begin.
    private(set) var isClearOfDelegations = false
    /// Raft refused a proposal. The compound is executed again, here or by the next leader.
    private(set) var isRefusedByRaft = false

    mutating func append(_ result: FileResult) { results.append(result) }
    mutating func noteChanged(_ directories: [ChangeInfo]) { changedDirectories += directories }

    /// The content that an earlier run chose for the read at position `number`.
    func content(ofRead number: Int) -> ReadContent? { read?.number == number ? read?.content : nil }
    mutating func beginRead(_ number: Int, content: ReadContent) { read = (number, content) }

    mutating func beginPlacements(_ ids: [UInt64]) { placements = ids }
    mutating func noteClearOfDelegations() { isClearOfDelegations = true }
    mutating func noteRefusedByRaft() { isRefusedByRaft = true }
}
