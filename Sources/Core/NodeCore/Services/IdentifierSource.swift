import Consensus
import FileAPI

/// Serial numbers for the objects that a node creates. None is used twice while the node runs.
struct IdentifierSource {
    private var session: UInt64
    private var handle: UInt64 = 1
    private var stage: UInt64 = 1
    private var upload: UInt64 = 1
    private var proposal: UInt64 = 1

    init(firstSession: UInt64) { session = firstSession }

    /// The id for the next session. It remains the same until `advanceSession` is called.
    func nextSession(owner: SessionOwner?) -> SessionID { SessionID(counter: session, owner: owner) }
    mutating func advanceSession() { session += 1 }

    mutating func makeHandle() -> HandleID { HandleID(Self.take(&handle)) }
    mutating func makeStage() -> StageID { StageID(Self.take(&stage)) }
    mutating func makeUploadNumber() -> UInt64 { Self.take(&upload) }
    mutating func makeProposal() -> ProposalID { ProposalID(Self.take(&proposal)) }

    private static func take(_ counter: inout UInt64) -> UInt64 {
        defer { counter += 1 }
        return counter
    }
}
