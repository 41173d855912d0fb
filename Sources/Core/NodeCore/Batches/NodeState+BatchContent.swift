import FileAPI
import FileServer
import Primitives

extension NodeState {
    /// Stores the payload of a batch, in which the content of `changes` begins at `offset`.
    ///
    /// One stage becomes chunks, with one sync. The core cannot read a buffer, so a second stage, which stays in memory, returns the bytes
    /// of inline files.
    mutating func storeContent(
        of changes: [ChangeBatch.Change], _ payload: Payload?, offset: UInt64 = 0, inlineLimit: Int, isAcknowledged: Bool = false,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> PackedContent {
        guard let payload else { return PackedContent(extents: []) }
        var stages: [(number: Int, limit: UInt32)] = []
        if changes.contains(where: { $0.action.length > inlineLimit }) { stages.append((0, 0)) }
        if changes.contains(where: { $0.action.length > 0 && $0.action.length <= inlineLimit }) { stages.append((1, .max)) }
        // A stage executes its effects in order. Beginning both together leaves no stage behind if the request is abandoned.
        for (number, limit) in stages where !progress.hasBegun(Step(.write, number)) {
            let stage = identifiers.makeStage()
            let written = requests.begin(Step(.write, number), &progress)
            let stored = requests.begin(Step(.store, number), &progress)
            if number == 0, case let files = Self.largeFiles(of: changes, from: Int(offset)), !files.isEmpty {
                deferred.append(.stageBatch(stage, payload.buffer, files: files, written))
            } else {
                deferred.append(.stageWrite(stage, offset: PackedContent.stageOffset, payload.buffer, overwrites: true, written))
            }
            deferred.append(.storeStage(stage, inPlace: false, inlineLimit: limit, isAcknowledged: isAcknowledged, stored))
        }
        var extents: [Extent] = []
        var bytes: [UInt8] = []
        for (number, _) in stages {
            _ = try step(Step(.write, number), &progress) { _, _ in }
            switch try step(Step(.store, number), &progress, begin: { _, _ in }) {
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
}
