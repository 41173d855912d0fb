import AtollClient
import Console
import FUSEMount
import FileAPI
import FileService
import Primitives

/// The end of a mount: its last commit, and the release of its claim. What cannot be done stays in the journal, and the record says so.
struct LastCommit {
    let attachment: MountAttachment
    let commits: Commits
    let record: SharedRecord
    let source: String
    let point: MountPoint

    private var endpoint: SessionEndpoint { attachment.endpoint }

    func run() async throws {
        if commits.hasWork || attachment.claim != nil { record.finishes() }
        do {
            _ = try await Self.within(MountRun.lastCommit) { [commits] in
                try await commits.end { Terminal.error(MountRun.writeWarning + Terminal.escaped($0.description)) }
            }
        } catch { throw await fail(error) }
        do throws(FileFailure) { try await attachment.claim?.release(through: endpoint.nodes.candidates, open: endpoint.link) } catch {
            let cause = "its changes are committed, but it is still the exclusive writer of \(source): \(error.cause)"
            record.failed(cause, as: .stillWriter)
            // The next mount or unmount here finds the claim through the journal.
            await endpoint.leaveJournal(hasUnsent: false)
            await endpoint.end()
            throw CommandFailure("unmount", point.path, cause, hint: Unmount.releaseHint)
        }
        attachment.journal?.remove()
        record.remove()
        await endpoint.end()
    }

    private func fail(_ error: any Error) async -> CommandFailure {
        let failure = (error as? FileFailure).map(finalFailure)
        let isSetAside = endpoint.setAside.map { error as? FileFailure == FileFailure.setAside($0) } ?? false
        // ESTALE also reports a file's lost writes after a commit, and a commit that can be repeated.
        var isFinal = failure?.code == .stale
        if isFinal, endpoint.snapshot.hasStaged { isFinal = await endpoint.isDeleted() }
        // The next mount would know nothing of it.
        let writeError = commits.takeWriteError().map { "a write to \($0.object) failed: \($0.cause)" }
        let loss = (endpoint.loss?.cause ?? writeError).map { "; before that, \($0)" } ?? ""
        let isUnreachable = failure?.isTemporary == true && loss.isEmpty && commits.unreportedLoss == nil && !commits.hasUnsentChanges
        let ending: MountRecord.Ending = isSetAside ? .setAside : isFinal ? .lost : isUnreachable ? .unreachable : .uncommitted
        record.failed((failure?.description ?? "\(error)") + loss, as: ending)
        await endpoint.leaveJournal(hasUnsent: commits.hasUnsentChanges)
        if isFinal || isSetAside {
            try? await attachment.claim?.release(through: endpoint.nodes.candidates, open: endpoint.link)
            attachment.journal?.remove()
        }
        await endpoint.end(closes: isSetAside)
        if let writeError { Terminal.error("warning: \(Terminal.escaped(writeError))") }
        return failure ?? CommandFailure("mount", point.path, "\(error)")
    }

    /// The Python SDK recognises the first words.
    private func finalFailure(_ error: FileFailure) -> CommandFailure {
        var failure = CommandFailure(error, "commit at the end of the mount")
        failure.object = "of \(source)"
        if !error.failed(in: .commit) { failure.cause = "\(error.operation) \(error.object): \(error.cause)" }
        return failure
    }

    private static func within<Result: Sendable>(_ limit: Duration, _ body: @escaping @Sendable () async throws -> Result) async throws
        -> Result
    {
        try await withThrowingTaskGroup(of: Result.self) { group in
            group.addTask { try await body() }
            group.addTask {
                try await Task.sleep(for: limit)
                throw FileFailure(
                    .timedOut, operation: "commit", object: "mount", cause: "did not finish within \(limit.components.seconds) s")
            }
            defer { group.cancelAll() }
            return try await group.next()!
        }
    }
}
