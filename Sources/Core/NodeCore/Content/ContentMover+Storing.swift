import FileAPI
import FileServer
import Namespace
import Primitives

/// The inline bytes of a range copy's source, kept between the runs of the request.
struct InlineCopy {
    /// Empty if nothing has to be stored.
    let bytes: [UInt8]
    /// The source's change counter when the bytes were read.
    let change: UInt64
    var stage: StageID?
    /// Set until the bytes are written to the stage.
    var buffer: BufferID?

    init(_ taken: CopiedRange) {
        bytes = taken.needsChunk ? taken.inline : []
        change = taken.change
    }
}

// Storing the content of batches and of range copies.
extension ContentMover {
    /// Stores the payload of a batch, in which the content of `changes` begins at `offset`.
    ///
    /// One stage becomes chunks, with one sync. The core cannot read a buffer, so a second stage, which stays in memory, returns the bytes
    /// of inline files.
    func storeContent(
        of changes: [ChangeBatch.Change], _ payload: Payload?, offset: UInt64 = 0, inlineLimit: Int, isAcknowledged: Bool = false,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> PackedContent {
        guard let payload else { return PackedContent(extents: []) }
        var stages: [(number: Int, limit: UInt32)] = []
        if changes.contains(where: { $0.action.length > inlineLimit }) { stages.append((0, 0)) }
        if changes.contains(where: { $0.action.length > 0 && $0.action.length <= inlineLimit }) { stages.append((1, .max)) }
        // A stage executes its effects in order. Beginning both together leaves no stage behind if the request is abandoned.
        for (number, limit) in stages where !progress.hasBegun(Step(.write, number)) {
            let stage = node.identifiers.makeStage()
            let written = node.requests.begin(Step(.write, number), &progress)
            let stored = node.requests.begin(Step(.store, number), &progress)
            if number == 0, case let files = Self.largeFiles(of: changes, from: Int(offset)), !files.isEmpty {
                node.deferred.append(.stageBatch(stage, payload.buffer, files: files, written))
            } else {
                node.deferred.append(.stageWrite(stage, offset: PackedContent.stageOffset, payload.buffer, overwrites: true, written))
            }
            node.deferred.append(.storeStage(stage, inPlace: false, inlineLimit: limit, isAcknowledged: isAcknowledged, stored))
        }
        var extents: [Extent] = []
        var bytes: [UInt8] = []
        for (number, _) in stages {
            _ = try node.step(Step(.write, number), &progress) { _, _ in }
            switch try node.step(Step(.store, number), &progress, begin: { _, _ in }) {
            case .stored(.extents(let stored, _)): extents = stored
            case .stored(.inline(let stored)): bytes = stored
            default: preconditionFailure("a batch's stage was not stored whole")
            }
        }
        // A stage may write a large payload to chunks whatever its inline limit.
        return PackedContent(
            extents: extents, bytes: bytes, inlineLimit: bytes.isEmpty ? 0 : inlineLimit, start: PackedContent.stageOffset + offset)
    }

    /// The ranges of a payload that hold files which are too large to share chunks.
    private static func largeFiles(of changes: [ChangeBatch.Change], from offset: Int) -> [Range<Int>] {
        var end = offset
        return changes.compactMap { change in
            end += change.action.length
            return change.action.length > ChangeBatch.fileLimit ? end - change.action.length..<end : nil
        }
    }

    /// Stores `progress.inlineCopy` as a chunk; nil if it is empty. A range copy of any length only copies references. The exception is
    /// inline bytes that do not fit the target's inline content: 4 KiB at most.
    func storeInlineCopy(_ number: Int, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) -> InlineStandIn? {
        guard let copy = progress.inlineCopy, !copy.bytes.isEmpty else { return nil }
        let made = try node.step(Step(.buffer, number), &progress) { node, token in
            node.deferred.append(.makeBuffer(copy.bytes, token))
        }
        guard case .bytes(let payload) = made else { preconditionFailure("a buffer ended as \(made)") }
        let stage: StageID
        if let known = copy.stage {
            stage = known
        } else {
            stage = node.identifiers.makeStage()
            progress.inlineCopy!.stage = stage
            progress.inlineCopy!.buffer = payload.buffer
        }
        _ = try node.step(Step(.write, number), &progress) { node, token in
            node.deferred.append(.stageWrite(stage, offset: 0, payload.buffer, overwrites: false, token))
        }
        if let buffer = progress.inlineCopy!.buffer {
            node.deferred.drop(buffer)
            progress.inlineCopy!.buffer = nil
        }
        let stored = try node.step(Step(.store, number), &progress) { node, token in
            node.deferred.append(.storeStage(stage, inPlace: false, inlineLimit: 0, isAcknowledged: false, token))
        }
        guard case .stored(.extents(let extents, _)) = stored else { preconditionFailure("a stage was stored as \(stored)") }
        return InlineStandIn(extents: extents, change: copy.change)
    }

    /// Call when the request ends, whatever its outcome.
    func releaseInlineCopy(_ progress: RequestProgress, _ node: inout NodeServices) {
        guard let copy = progress.inlineCopy, let buffer = copy.buffer, let stage = copy.stage else { return }
        node.emit(.dropStage(stage))
        node.emit(.dropBuffer(buffer))
    }
}

extension Interrupt {
    /// Turns a conflict into `busy`: the source was written while its inline bytes were being stored.
    var conflictAsBusy: Interrupt {
        guard case .failure(let failure) = self, failure.code == .conflict else { return self }
        return .failure(FileFailure(.busy, operation: failure.operation, object: failure.object, cause: failure.cause, hint: failure.hint))
    }
}
