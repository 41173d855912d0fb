import FileAPI
import FileServer
import Primitives

/// Scratch state of an operation on a network file system, at the client's node.
struct RemoteFileScratch {
    /// The registered client of this node's NFS server on whose behalf the operation runs.
    private(set) var client: UInt64?
    /// The permission check and the attribute queries that surround the operation's compound, and the answers to the queries.
    private(set) var checked: CheckedChange?
    private(set) var queriedAttributes: [FileAttributes] = []
    /// The leader refuses the operation until an NFS client returns its delegation.
    private(set) var waitsForRecall = false
    /// The number of the current attempt to take a lock.
    private(set) var lockAttempt = 1
    /// The open file whose stage is being committed, and its attributes after the commit.
    private(set) var committing: HandleID?
    private(set) var committed: FileAttributes?
    /// The open file in whose read window this request holds a slot.
    private(set) var reading: HandleID?
    private(set) var cacheTicket: NFSReadCache.Ticket?
    /// The part of a buffer that the read returns.
    private(set) var slice: NFSReadCache.Hit?
    /// The buffer of the READ reply has been cached, attached or dropped.
    private(set) var hasConsumedData = false
    private(set) var batch: SentBatch?
    /// The file from which this request excludes the rest of its session.
    var changing: InodeID?
    /// The files whose uncommitted writes this request still waits for.
    var dirtyFiles: [InodeID]?
    /// An open truncates its file in a second compound.
    var defersTruncation = false
    /// When a write of the write-behind window was sent.
    var sentAt: Instant?
    /// The lock on which the last compound depended.
    var fence: LockFence?
    /// The directories that the operation has changed, if the session's client caches names itself.
    var directories: [DirectoryChange] = []

    init(client: UInt64? = nil) { self.client = client }

    mutating func beginCheck(_ change: CheckedChange) { checked = change }
    mutating func endCheck(_ attributes: [FileAttributes]) { queriedAttributes = attributes }

    mutating func beginRecallWait() { waitsForRecall = true }
    mutating func endRecallWait() { waitsForRecall = false }

    mutating func keep(_ progress: SentBatch) { batch = progress }

    mutating func retryLock() { lockAttempt += 1 }

    mutating func beginCommit(_ handle: HandleID) { committing = handle }

    mutating func endCommit(_ attributes: FileAttributes) {
        committing = nil
        committed = attributes
    }

    mutating func beginRead(_ handle: HandleID, ticket: NFSReadCache.Ticket?) {
        reading = handle
        cacheTicket = ticket
    }

    mutating func consumeData() { hasConsumedData = true }
    mutating func beginSlice(_ hit: NFSReadCache.Hit) { slice = hit }
}
