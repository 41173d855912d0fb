import FileAPI
import FileServer
import Namespace
import Primitives

/// Scratch state of a compound, at the leader.
struct CompoundScratch {
    /// The results of the requests executed so far, and the directories that they changed.
    private(set) var results: [FileResult] = []
    private(set) var changedDirectories: [ChangeInfo] = []
    /// The content that a read returns, and the read's position in the compound.
    private var read: (number: Int, content: ReadContent)?
    /// The change that a request has resolved to, and the request's position in the compound.
    var change: (number: Int, operation: NamespaceOperation)?
    /// The placement of the stored chunks: empty if no copies are needed, nil before it has begun.
    private(set) var placements: [UInt64]?
    /// Enough nodes have the stored chunks, so the change may be proposed.
    private(set) var isPlaced = false
    /// From then on the holders may collect the stored chunks.
    private(set) var appendBy: Instant?
    /// No delegation conflicts with the compound, so it may begin.
    private(set) var isClearOfDelegations = false
    /// Raft refused a proposal. The compound is executed again, here or by the next leader.
    private(set) var isRefusedByRaft = false
    /// The progress of the compound's `batch`, once its content is stored.
    private(set) var batch: ServedBatch?
    /// The largest file that the batch keeps inline; nil until its content is being stored.
    private(set) var batchInlineLimit: Int?
    /// The content that the compound's `readFiles` returns.
    private(set) var packedRead: PackedRead?

    mutating func append(_ result: FileResult) { results.append(result) }
    mutating func noteChanged(_ directories: [ChangeInfo]) { changedDirectories += directories }

    /// The content that an earlier run chose for the read at position `number`.
    func content(ofRead number: Int) -> ReadContent? { read?.number == number ? read?.content : nil }
    mutating func beginRead(_ number: Int, content: ReadContent) { read = (number, content) }

    mutating func beginStoringBatch(inlineLimit: Int) { batchInlineLimit = inlineLimit }
    mutating func keep(_ progress: ServedBatch) { batch = progress }
    mutating func keep(_ read: PackedRead) { packedRead = read }

    mutating func beginPlacements(_ ids: [UInt64]) { placements = ids }
    mutating func forgetPlacements() { placements = nil }
    mutating func notePlaced(appendBy: Instant?) { (isPlaced, self.appendBy) = (true, appendBy) }
    mutating func noteClearOfDelegations() { isClearOfDelegations = true }
    mutating func noteRefusedByRaft() { isRefusedByRaft = true }
}
