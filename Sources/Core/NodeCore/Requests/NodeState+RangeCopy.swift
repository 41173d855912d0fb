import FileAPI
import FileServer
import Namespace
import Primitives

// Copies of ranges: a change of names of content, whatever its length. Only inline bytes that no inline content of the target can
// hold have to be stored first, as a chunk: 4 KiB at most.

/// Such bytes, between the runs of the request that copies them.
struct InlineCopy {
    /// None: nothing has to be stored.
    let bytes: [UInt8]
    /// The change counter of the source that had them.
    let change: UInt64
    var stage: StageID?
    /// Until the stage is stored.
    var buffer: BufferID?

    init(_ taken: CopiedRange) {
        bytes = taken.needsChunk ? taken.inline : []
        change = taken.change
    }
}

extension NodeState {
    /// Stores what `progress.inlineCopy` names; nil where that is nothing.
    private mutating func storeInlineCopy(_ number: Int, _ progress: inout RequestProgress) throws(Interrupt) -> InlineStandIn? {
        guard let copy = progress.inlineCopy, !copy.bytes.isEmpty else { return nil }
        let made = try step(Step(.buffer, number), &progress) { node, token in
            node.deferred.append(.makeBuffer(copy.bytes, token))
        }
        guard case .bytes(let payload) = made else { preconditionFailure("a buffer ended as \(made)") }
        let stage: StageID
        if let known = copy.stage {
            stage = known
        } else {
            stage = identifiers.makeStage()
            progress.inlineCopy!.stage = stage
            progress.inlineCopy!.buffer = payload.buffer
        }
        _ = try step(Step(.write, number), &progress) { node, token in
            node.deferred.append(.stageWrite(stage, offset: 0, payload.buffer, overwrites: false, token))
        }
        if let buffer = progress.inlineCopy!.buffer {
            deferred.drop(buffer)
            progress.inlineCopy!.buffer = nil
        }
        let stored = try step(Step(.store, number), &progress) { node, token in
            node.deferred.append(.storeStage(stage, inPlace: false, inlineLimit: 0, isAcknowledged: false, token))
        }
        guard case .stored(.extents(let extents, _)) = stored else { preconditionFailure("a stage was stored as \(stored)") }
        return InlineStandIn(extents: extents, change: copy.change)
    }

    /// The request is over, however it ended.
    func releaseInlineCopy(_ progress: RequestProgress, into effects: inout [Effect]) {
        guard let copy = progress.inlineCopy, let buffer = copy.buffer, let stage = copy.stage else { return }
        effects.append(.dropStage(stage))
        effects.append(.dropBuffer(buffer))
    }

    /// COPY and CLONE at the leader of a network file system.
    mutating func serveRangeCopy(
        _ source: InodeID, _ target: InodeID, _ copy: RangeCopy, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileResult {
        if progress.inlineCopy == nil {
            progress.inlineCopy = InlineCopy(
                try served(session) { (tree) throws(FileFailure) in try tree.beginning(of: copy, from: source) })
        }
        let standIn = try storeInlineCopy(number, &progress)
        if let standIn { try placeServed(standIn.extents, "\(target)", session, &progress, into: &effects) }
        do throws(Interrupt) {
            return try change(.copyRange(source: source, target: target, copy, standIn: standIn), number, session, &progress)
        } catch { throw error.ofOvertakenCopy }
    }

    /// The same in the tree of a volume's session.
    mutating func volumeCopyRange(
        _ from: FilePath, _ to: FilePath, _ copy: RangeCopy, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress, into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        let source = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(from, followLast: true) }.inode
        let target = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(to, followLast: true) }.inode
        if progress.inlineCopy == nil {
            progress.inlineCopy = InlineCopy(
                try staged(session, operation) { (tree) throws(FileFailure) in try tree.beginning(of: copy, from: source) })
        }
        let standIn = try storeInlineCopy(0, &progress)
        if let standIn { placeEarly(standIn.extents.map(\.chunk), session, into: &effects) }
        let result: FilesResult
        do throws(Interrupt) {
            result = try stage(.copyRange(source: source, target: target, copy, standIn: standIn), session, operation)
        } catch { throw error.ofOvertakenCopy }
        guard case .copied(let length) = result else { throw .failure(unexpected(operation)) }
        return .copied(length: length)
    }
}

extension Interrupt {
    /// Somebody wrote to the source while its inline bytes were stored.
    fileprivate var ofOvertakenCopy: Interrupt {
        guard case .failure(let failure) = self, failure.code == .conflict else { return self }
        return .failure(
            FileFailure(.busy, operation: failure.operation, object: failure.object, cause: failure.cause, hint: failure.hint))
    }
}
