package import APISchema
package import Catalog
package import FileAPI
package import FileService
package import NIOCore
package import Primitives

/// How an operation ended. The buffer is the bytes of a `read`.
package typealias FileAnswer = Result<FileReply, FileFailure>

/// What the front ends of a node (HTTP, S3, NFS, mounts) may ask of it. `LiveNode` is the
/// live one; tests of front ends bring their own. Every call is bounded by a deadline.
package protocol NodeService: SessionServer, VolumeUsageService, PathHistoryService {
    /// Where front ends are to have their connections; nil for threads of their own.
    var eventLoop: (any EventLoop)? { get }

    /// As `perform`, for front ends that answer on an event loop of their own: a task for each operation costs more than most operations.
    /// `then` is called once, on any thread, perhaps before this returns, and must not block. What is returned gives the operation up, which
    /// ends it as soon as it can.
    @discardableResult
    func submit(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) -> @Sendable () -> Void

    /// The same for a write whose bytes are a part of the request that brought them, and need no copy.
    func submit(
        _ write: FileOperation, session: SessionID, bytes: ArraySlice<UInt8>, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void)

    /// What the journal of a session has beyond `place` (`SessionOptions.journal`), and all of it where it has begun anew since. Nil where
    /// there is no such session any more.
    func journal(of session: SessionID, after place: JournalPart.Place?) async -> JournalPart?

    /// Proposes a change of the catalog (create, delete, rename, apps, tokens …) and waits until it is applied here.
    func change(_ command: CatalogCommand, within: Duration) async throws(FileFailure) -> CatalogResult
    /// This node's copy of the catalog; no round trip. Right after `change` it includes that change.
    func catalog() async -> CatalogState
    /// What this node has applied of a group's log, as a snapshot: its metadata in XDR, and its content
    /// (docs/formats/snapshots.md). Nil where it has no replica of the group, or has applied nothing yet.
    func snapshot(of group: GroupID) async -> (metadata: [UInt8], content: [UInt8])?

    /// Nil if the node serves no direct reads.
    var chunks: (any ChunkService)? { get }

    /// Nil if the node keeps no audit log.
    var audit: AuditLog? { get }

    /// What this node knows now, without digests or metrics. Cheap, and answers while everything else hangs.
    func status() async -> NodeStatus
    /// The same with a part that is expensive to collect. It too answers while the disk hangs.
    func status(with detail: NodeStatus.Detail) async -> NodeStatus
    /// The error for requests that depend on the catalog while this node's replica of it is halted; nil otherwise.
    var catalogFailure: FileFailure? { get }
    /// Nil unless the cluster is below `FeatureLevel.floor`, and so runs no file system.
    func refusalBelowFloor(_ operation: String) async -> FileFailure?
    /// Requests of front ends that have waited for over a second, the oldest first, 100 at most. Answers while everything else hangs.
    func waits() async -> [NodeStatus.Wait]

    /// Replaces the rules by which this node's links are delayed, limited or cut (a local cluster only).
    /// The bytes are a `Transport.LinkRules` in XDR.
    func applyLinkRules(_ encoded: [UInt8]) async throws(FileFailure)
    /// Makes this node's syncs hang, or lets them finish (a local cluster only).
    func stallDisk(_ isStalled: Bool) async throws(FileFailure)
    /// Performs a `NodeCore.RecoveryStep`, and returns the node's `RecoveryReport`. Both are in XDR.
    func recover(_ step: [UInt8]) async throws(FileFailure) -> [UInt8]
    /// Compares the replicas of the groups that this node leads. It returns within a few seconds.
    func checkReplicas() async throws(FileFailure) -> ReplicaCheckReport
    /// Deletes this node's diverged replica of a group, and begins to copy it from the others.
    func rebuildReplica(of group: GroupID) async throws(FileFailure)
    /// The result of a survey that began at most `maxAge` ago, or of any that is still valid. Begins one if necessary.
    func content(of filesystem: FilesystemID, maxAge: Duration?, within: Duration) async throws(FileFailure) -> ContentHealth
    /// The files of a version, by default the newest, that have the chunks which the last survey did not find.
    func unreachable(in filesystem: FilesystemID, at version: VersionID?, within: Duration) async throws(FileFailure) -> UnreachableReport
    /// The replicas of this region that are ahead of this node's, while it has no leader to catch up with;
    /// or all working ones, while its disk is stalled.
    func substitutes(for volume: FilesystemID) async -> [NodeID]
    /// The numbers of the keys of gossip, the one that seals first; with `reloading` after reading the file of keys again. A
    /// file that cannot be read fails, and leaves the keys as they were.
    func gossipKeys(reloading: Bool) async throws(FileFailure) -> [UInt8]
}

extension NodeService {
    package var eventLoop: (any EventLoop)? { nil }
    package var catalogFailure: FileFailure? { nil }
    package func refusalBelowFloor(_ operation: String) async -> FileFailure? { nil }
    package var audit: AuditLog? { nil }
    package var chunks: (any ChunkService)? { nil }

    package func stallDisk(_ isStalled: Bool) async throws(FileFailure) {
        throw FileFailure(.notSupported, operation: "stall", object: "disk", cause: "the node has none")
    }

    package func recover(_ step: [UInt8]) async throws(FileFailure) -> [UInt8] {
        throw FileFailure(.notSupported, operation: "recover", object: "node", cause: "it holds no replicas")
    }

    package func checkReplicas() async throws(FileFailure) -> ReplicaCheckReport {
        throw FileFailure(.notSupported, operation: "check", object: "node", cause: "it holds no replicas")
    }

    package func rebuildReplica(of group: GroupID) async throws(FileFailure) {
        throw FileFailure(.notSupported, operation: "rebuild", object: "node", cause: "it holds no replicas")
    }

    package func content(of filesystem: FilesystemID, maxAge: Duration?, within: Duration) async throws(FileFailure) -> ContentHealth {
        throw FileFailure(.notSupported, operation: "survey", object: "node", cause: "it holds no replicas")
    }

    package func unreachable(in filesystem: FilesystemID, at version: VersionID?, within: Duration) async throws(FileFailure)
        -> UnreachableReport
    {
        throw FileFailure(.notSupported, operation: "survey", object: "node", cause: "it holds no replicas")
    }

    package func substitutes(for volume: FilesystemID) async -> [NodeID] { [] }

    /// Applies the catalog up to a read index, which the leader gives only with a majority behind it. Returns the failure, if any.
    package func catchUpWithCatalog(within: Duration) async -> FileFailure? {
        // Before a node reports an unknown file system, it catches up with the catalog's leader. No file system has this id.
        do throws(FileFailure) {
            _ = try await openSession(FilesystemID(kind: .nfs, high: 0, low: 0), options: SessionOptions(readOnly: true), within: within)
            return nil
        } catch {
            return error.code == .notFound ? nil : error
        }
    }

    package func status(with detail: NodeStatus.Detail) async -> NodeStatus { await status() }

    @discardableResult
    package func submit(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) -> @Sendable () -> Void {
        performInTask(operation, session: session, payload: payload, within: within, then: then)
    }

    package func submit(
        _ write: FileOperation, session: SessionID, bytes: ArraySlice<UInt8>, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) { submit(write, session: session, payload: ByteBuffer(bytes: bytes), within: within, then: then) }

    package func performInTask(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) -> @Sendable () -> Void {
        let task = Task {
            do throws(FileFailure) {
                then(.success(try await perform(operation, session: session, payload: payload, within: within)))
            } catch {
                then(.failure(error))
            }
        }
        return { task.cancel() }
    }

    /// For nodes of tests, whose sessions have none.
    package func journal(of session: SessionID, after place: JournalPart.Place?) async -> JournalPart? { nil }
}
