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

/// A request that the node makes of itself, or serves for a peer.
enum BackgroundWork {
    case remoteFiles(RemoteFileWork)
    case volumes(VolumeWork)
    case maintenance(MaintenanceWork)
    case admission(AdmissionWork)
    /// An idempotent command, whose result nobody needs.
    indirect case propose(GroupID, FilesCommand.Body, onlyAsLeader: Bool)
    case changeCatalog(CatalogAction)
    /// Brings this node's catalog up to date (`CatalogChecks`).
    case checkCatalog
    /// Waits until the successors of a departing replica hold its log (`Departures`).
    case querySuccessors(GroupID, index: UInt64)
    indirect case checkReplicas(ReplicaCheck)
    /// Brings all replicas here up to date, before their chunks are marked.
    case confirmReplicas
    /// Has the leader of a volume drop its undo history, because this disk is low.
    case dropUndo(GroupID)
    /// Waits for the chunks of a version that belong on this node.
    case awaitChunks(GroupID, VersionID, [ChunkReference])
    /// The leader of a group has a node, possibly itself, fetch its share of chunks.
    case bring(GroupID, NodeID, [ChunkReference])
    /// These two serve a peer's call.
    case brought(from: NodeID, CallID, GroupID, [ChunkReference])
    case content(from: NodeID, CallID, GroupID, ContentRequest)
    /// A push in which the target fetches the chunks itself.
    case relay(ChunkRelay)
    /// Counts the copies of a portion of a survey.
    case survey(GroupID, number: UInt64, [ChunkReference])
    case readAhead(GroupID, [ChunkReference])
}

enum RemoteFileWork {
    /// One write of the write-behind window.
    case flush(SessionID, HandleID, offset: UInt64, overwrites: Bool, Payload)
    /// Commits an open file for an operation that must come after its writes.
    case commitFile(SessionID, HandleID)
    case endSession(SessionID, FilesystemID, GroupID)
    /// Renews the lease of a snapshot that sessions on this node read.
    case leaseSnapshot(FilesystemID, VersionID)
}

enum VolumeWork {
    /// See `SessionOptions.commitEvery`.
    case commit(SessionID)
    case commitForSilentClient(SessionID)
    /// Renews or releases the hold of a resumable session.
    case hold(SessionID, GroupID, HoldRequest, HoldAction)
    /// Renews the lease of an exclusive writer's session, or commits that session for a takeover.
    case renewLease(SessionID, acquires: Bool)
    case handOver(SessionID)
}

enum MaintenanceWork {
    /// Fetches chunks that belong here and are missing.
    case repair(GroupID, [ChunkReference])
    /// Checks whether this node may delete its copies of chunks that belong elsewhere.
    case checkSurplus(SurplusCheck)
    /// Fetches a page of the references of a volume without a replica here.
    case listReferences(RemoteScan)
}

enum AdmissionWork {
    /// The first leader of the catalog gives the cluster its identity.
    case bootstrap
    /// Registers a node that wants to join.
    case admit(SyncToken, envelope: [UInt8])
}

extension RequestKind {
    var name: String {
        switch self {
        case .open: FileFailure.Step.openSession.rawValue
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
