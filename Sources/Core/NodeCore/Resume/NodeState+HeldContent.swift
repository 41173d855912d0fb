import Catalog
import FileAPI
import Namespace
import Primitives

/// The log entries that a checkpoint needs, so that its hold has all its uncommitted chunks (see `HeldContent`).
struct ContentToHold: Sendable {
    /// A generation may have this many chunks beyond twice those that are staged.
    private static let slack = 64

    let generation: UInt64
    let hasChunks: Bool
    let pages: [[ChunkReference]]

    /// `held` is what the hold has of the `current` generation, which is 0 if there is none.
    init(staged: [ChunkReference], held: [[ChunkReference]], current: UInt64, next: UInt64) {
        let count = held.reduce(0) { $0 + $1.count }
        let continues = current > 0 && !staged.isEmpty && count <= 2 * staged.count + Self.slack
        let known = continues ? Set(held.joined().map(\.id)) : []
        let new = staged.filter { !known.contains($0.id) }
        (generation, hasChunks) = (continues ? current : next, !staged.isEmpty)
        pages = stride(from: 0, to: new.count, by: HeldContent.pageSize).map { Array(new[$0...].prefix(HeldContent.pageSize)) }
    }
}

extension NodeState {
    /// Returns when this node's replica holds the chunks that `volume` has staged. They must have been placed.
    mutating func holdContent(
        of volume: VolumeSession, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard supports(.heldContent), let resume = sessions[session.id]?.resume, let request = holdRequest(session.id) else { return }
        if progress.commit.contentToHold == nil {
            let held = groups[session.group]?.machine.files?.holds.content.lists(of: resume.id, in: resume.generation) ?? []
            let (latest, current, next) = (latestTree(session), resume.generation, resume.sequence)
            let isLarge = volume.changes > 0 && isLargeChange(from: volume.base, to: volume.staged.tree)
            let content = try compute(.contentToHold, isLarge: isLarge, &progress) {
                let staged = volume.changes > 0 ? volume.chunks(publishing: volume.staged.tree, latest: latest) : []
                return ContentToHold(staged: staged, held: held, current: current, next: next)
            }
            progress.commit.contentToHold = content
            _ = sessions.update(session.id) { $0.resume!.generation = max(current, content.generation) }
        }
        guard let content = progress.commit.contentToHold else { return }
        for (number, chunks) in content.pages.enumerated() {
            let action = HoldAction.content(generation: content.generation, chunks, floor: resume.confirmed?.generation ?? 0)
            let value = try step(Step(.propose, number, in: .uploadPart), &progress) { node, token in
                let command = FilesCommand(stamp: nil, at: node.civil, body: .hold(request, action))
                node.call(session.group, .propose(envelope: command.xdrBytes), token: token)
            }
            guard case .applied(let index, let bytes) = value, let result = try? FilesResult(xdr: bytes) else {
                throw .failure(unexpected(operation))
            }
            if case .failed(let failure) = result { throw .failure(failure) }
            try waitApplied(session.group, index, Step(.applied, number, in: .uploadPart), &progress)
        }
    }
}
