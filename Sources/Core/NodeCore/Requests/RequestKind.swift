import Catalog
import FileAPI
import FileServer
import Membership
import Primitives

/// Who is to be answered, and what was asked.
enum RequestKind {
    case open(RequestID, FilesystemID, SessionOptions)
    case operation(RequestID, SessionID, FileOperation, Payload?)
    case catalog(RequestID, [UInt8], operation: String)
    case compound(from: NodeID, CallID, Compound, ClientStamp?, Payload?)
    /// Work of the node's own, such as bringing chunks home; nobody is answered.
    case background(BackgroundWork)
    /// A clone of a file system that is led here.
    case clone(from: NodeID, CallID, CloneOrder)
}

enum BackgroundWork {
    /// One window of a network file system's write-behind.
    case flush(SessionID, HandleID, offset: UInt64, overwrites: Bool, Payload)
    /// Commits an open file of a network file system for an operation that must come after its writes.
    case commitFile(SessionID, HandleID)
    case endSession(SessionID, FilesystemID, GroupID)
    /// Chunks that placement wants here and that were found missing.
    case repairChunks(GroupID, [ChunkReference])
    /// Asks the leaders how far their logs are, before names are marked.
    case confirmNames
    /// The locks of a client session that is gone.
    case expireSession(GroupID, NodeID, SessionID)
    /// Files that were held open in a time that is over.
    case endHolds(GroupID, holder: UInt64)
    /// Drops a volume's versions that exceed its age limit.
    case expireVersions(GroupID)
    /// Chunks of a version that this node should have and that may still be on their way.
    case awaitChunks(GroupID, VersionID, [ChunkReference])
    /// What a session has staged, committed for it (`SessionOptions.commitEvery`).
    case commitSession(SessionID)
    case commitForSilentClient(SessionID)
    /// Renews or releases the hold of a resumable session.
    case hold(SessionID, GroupID, HoldRequest, HoldAction)
    /// Parts of a commit that will not be published.
    case dropUploads(GroupID, SessionID)
    /// The first leader of the catalog gives the cluster its identity.
    case bootstrap
    /// A node that asks to join.
    case admit(SyncToken, envelope: [UInt8])
    /// This node tells the catalog who it is; a group's leader, that the group is as planned.
    case tellCatalog(CatalogAction)
    /// A group's leader has another node (or itself) bring chunks to where placement wants them.
    case bring(GroupID, NodeID, [ChunkReference])
    /// This node fetches those of these chunks that it has not, for a group's leader.
    case brought(from: NodeID, CallID, GroupID, [ChunkReference])
    /// Serves a peer's call.
    case content(from: NodeID, CallID, GroupID, ContentRequest)
    /// A push in which the target fetches the chunks itself.
    case relay(ChunkRelay)
    /// Checks whether this node may delete its copies of chunks that belong elsewhere.
    case checkSurplus(SurplusCheck)
    /// Fetches a page of the references of a volume without a replica here.
    case listReferences(RemoteScan)
    /// Counts the copies of a portion of a survey.
    case survey(GroupID, number: UInt64, [ChunkReference])
    /// Brings this node's catalog up to date (`CatalogChecks`).
    case checkCatalog
    /// Chunks that a reader of a volume will want next.
    case readAhead(GroupID, [ChunkReference])
}

extension RequestKind {
    var name: String {
        switch self {
        case .open: FileFailure.Wording.openSession
        case .operation(_, _, let operation, _): operation.name
        case .catalog(_, _, let operation): operation
        case .compound: "compound"
        case .background: "background work"
        case .clone: "clone"
        }
    }

    var object: String {
        switch self {
        case .open(_, let filesystem, _): filesystem.description
        case .operation(_, _, let operation, _): operation.object
        case .catalog: "catalog"
        case .compound(let from, _, let compound, _, _): "\(compound.filesystem) from \(from)"
        case .background: "node"
        case .clone(_, _, let order): order.source.description
        }
    }
}
