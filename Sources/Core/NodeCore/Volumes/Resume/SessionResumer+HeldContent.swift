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

// Keeps the uncommitted chunks of a checkpoint alive through the session's hold.
extension SessionResumer {
    /// Returns when this node's replica holds the chunks that `volume` has staged. They must have been placed.
    static func holdContent(
        of volume: VolumeSession, appendBy: Instant?, _ session: SessionContext, _ operation: FileOperation,
        _ volumes: inout VolumeSessions,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let resume = volumes.clients[session.id]?.resume,
            let request = holdRequest(session.id, volumes, node)
        else { return }
        if progress.commit.contentToHold == nil {
            let held = node.groups.files(of: session.group)?.holds.content.lists(of: resume.id, in: resume.generation) ?? []
            let (latest, current, next) = (node.liveTree(of: session.group), resume.generation, resume.sequence)
            let isLarge = volume.changes > 0 && node.isLargeChange(from: volume.base, to: volume.staged.tree)
            let content = try node.compute(.contentToHold, isLarge: isLarge, &progress) {
                let staged = volume.changes > 0 ? volume.chunks(publishing: volume.staged.tree, latest: latest) : []
                return ContentToHold(staged: staged, held: held, current: current, next: next)
            }
            progress.commit.contentToHold = content
            _ = volumes.clients.update(session.id) { $0.resume!.generation = max(current, content.generation) }
        }
        guard let content = progress.commit.contentToHold else { return }
        for (number, chunks) in content.pages.enumerated() {
            let action = HoldAction.content(generation: content.generation, chunks, floor: resume.confirmed?.generation ?? 0)
            let value = try node.proposeUnstamped(
                .hold(request, action), to: session.group, at: Step(.propose, number, in: .uploadPart), appendBy: appendBy, &progress)
            if case .done = value { throw .refusal(.unavailable, operation, FileFailure.copiesTooOld, hint: "try again") }
            guard case .applied(let index, let bytes) = value, let result = try? FilesResult(xdr: bytes) else {
                throw .unexpected(operation)
            }
            if case .failed(let failure) = result { throw .failure(failure) }
            try node.waitApplied(session.group, index, Step(.applied, number, in: .uploadPart), &progress)
        }
    }
}
