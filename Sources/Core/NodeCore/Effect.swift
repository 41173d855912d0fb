package import Catalog
package import Consensus
package import FileAPI
package import Membership
package import Primitives

/// Everything that a node wants done. The live interpreter does it with sockets and disks, the
/// simulator with an event heap. Lists of effects are copied and walked for each event: what is large is kept elsewhere (`indirect`,
/// `Boxed`), so that all of them stay small.
package enum Effect: Sendable {
    case send(to: NodeID, Lane, Message, attachment: BufferID?)
    case gossip(to: Endpoint, Boxed<SWIMPacket>)
    indirect case sync(SyncID, with: Endpoint, node: NodeID?, SyncPayload)
    indirect case answerSync(SyncToken, SyncPayload)
    /// Asks the node at this address (of its peer port) to be let in; `joinReply`.
    indirect case join(with: Endpoint, JoinRequest)
    indirect case answerJoin(SyncToken, JoinReply)
    /// A member is new, or its state or endpoints changed: where to dial it, or no longer.
    case peer(MemberRecord)

    /// Replaces a running timer of the same key; the generation comes back with the event.
    case startTimer(TimerKey, generation: UInt64, at: Instant)
    case cancelTimer(TimerKey)

    /// One append to the shared log; `logDurable(token)` after `fdatasync`.
    case persist(token: UInt64, [(GroupID, RaftPersist)])
    /// Encodes and stores a copy of the machine as it is in this effect.
    indirect case saveSnapshot(GroupID, SnapshotMetadata, GroupMachine)
    /// Streams the newest saved snapshot to a peer, piece by piece.
    indirect case sendSnapshot(GroupID, to: NodeID, SnapshotMetadata)
    /// Stores an image until the group has a snapshot with a tree, or is removed; answers `imageSaved`.
    indirect case saveImage(GroupID, GroupMachine, WaitToken)
    /// Streams an image to a peer, unless one is on its way there already. Nothing answers: the peer asks again.
    indirect case sendImage(GroupID, to: NodeID, GroupMachine)
    /// The log and the snapshots of a group that is gone.
    /// `leaving` is the group's hard state afterwards, written atomically with the removal.
    case removeGroup(GroupID, leaving: HardState?)

    /// `overwrites`: it begins within what the file has already. Such bytes are cut into fixed blocks,
    /// unless they go on where others have ended.
    case stageWrite(StageID, offset: UInt64, BufferID, overwrites: Bool, WaitToken)
    /// The only write of a stage: a batch's payload, at `PackedContent.stageOffset`. Each of `files` is cut as a file of its own, so that
    /// it is deduplicated. The bytes between them are cut into fixed blocks.
    case stageBatch(StageID, BufferID, files: [Range<Int>], WaitToken)
    /// Chunk, hash, compress, append and fsync all that the stage holds, then forget the stage. What ends by `inlineLimit`
    /// comes back inline: the whole, or `inPlace` the patches that were written.
    /// `isAcknowledged`: a program may have been told that these writes succeeded, so they may use the disk's reserve.
    case storeStage(StageID, inPlace: Bool, inlineLimit: UInt32, isAcknowledged: Bool, WaitToken)
    case dropStage(StageID)
    /// Assembles bytes of a file from local chunks; answers `bytesRead` or `bytesMissing`.
    /// `under` is inline content, which fills what the extents leave open.
    case readExtents([Extent], under: [UInt8], offset: UInt64, length: UInt32, WaitToken)
    /// Bytes that the core knows (inline content) as a buffer.
    case makeBuffer([UInt8], WaitToken)
    /// A part of a buffer as a buffer of its own, which outlives the whole; answers `bytesRead`.
    case sliceBuffer(BufferID, offset: UInt32, length: UInt32, WaitToken)
    /// The receiver reports `group` to its core as `chunks(.touched)`. It is nil if the chunks belong to several file systems.
    case pushChunks([ChunkReference], to: NodeID, WaitToken, group: GroupID?)
    /// Parts of it come as `chunks(.arrived)`, its end as `chunksFetched`. `isBackground`: no reader waits for them.
    case fetchChunks([ChunkReference], from: NodeID, WaitToken, isBackground: Bool, CacheOrder)
    indirect case chunks(ChunkWork)
    case dropBuffer(BufferID)

    /// Runs a job on another thread; its result, if it has one, comes back as `computed`.
    case compute(Job)

    indirect case reply(RequestID, Reply)
    indirect case publish(NodeNotice)
}

package enum Reply: Sendable {
    case session(SessionID)
    case outcome(FileOutcome, data: BufferID?)
    case catalog(CatalogResult)
    case failed(FileFailure)
}

/// Connections of their own, so that bulk bytes never delay a heartbeat.
package enum Lane: Sendable, Hashable {
    case control
    case bulk
}

/// Changes of state worth a line in the log.
package enum NodeNotice: Sendable, Hashable {
    case roleChanged(GroupID, role: String, term: UInt64, leader: NodeID?)
    case member(NodeID, status: String)
    case region(RegionID, reachable: Bool)
    /// Messages to a peer take another relay, or have none left.
    case relay(to: NodeID, through: NodeID?)
    case flappingLink(to: NodeID, isFlapping: Bool)
    case disk(of: NodeID, isStalled: Bool)
    case slowDisk(of: NodeID, isSlow: Bool, syncMilliseconds: Int)
    case groupStarted(GroupID, FilesystemID?)
    case groupRemoved(GroupID)
    /// A replica has halted; reported once. The node and its other groups keep running.
    case groupHalted(GroupHalt)
    case fault(String)
    /// Chunks that a file system names, and that no node has: how many, and how many
    /// files of its live tree want them (0: past versions only). The node goes on.
    case contentLost(FilesystemID, name: String, chunks: Int, files: Int)
    /// A change of this volume's regions waits for disk space on this node.
    case movePaused(name: String)
    /// This node proposes to destroy `count` file systems in the trash, and names the first few.
    case emptyingTrash(names: [String], count: Int, because: String)
    /// This node's low disk has cost `count` volumes their undo history. It names the first few.
    case droppedUndoHistory(names: [String], count: Int)
    /// The disk is low, and holds the chunks of a destroyed file system or of dropped versions. The host collects them now, as for
    /// `atoll gc`, and reports `ChunkReport.collected`.
    case spaceNeeded
    /// The leave has been told; the node may stop.
    case left
    /// The cluster has let this node in, or has said that it still belongs.
    case joined(NodeID)
    /// It could not be asked, or cannot answer yet.
    case joinDelayed(String)
    /// Nothing is led here that another voter could lead.
    case handedOver
}
