import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Restores a path of a volume. Like a rollback, it is one log entry that refers to chunks which a retained version keeps alive.
extension VolumeCommitter {
    static func restore(
        _ restore: PathRestore, _ session: SessionContext, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let operation: FileOperation = .versions(.restore(restore))
        if !progress.hasBegun(Step(.propose)) { try CommitDurability.requireAllRegions(session, node) }
        var info: CommitInfo = CommitInfo(author: node.settings.region.name, message: restoreMessage(restore))
        info.flags.insert(.keepsUndo)
        info.claim = session.options.claim
        let applied = try NamespaceProposer.propose(.restorePath(restore, info), session, operation, Step(.propose), &node, &progress)
        guard case .restored(let outcome) = applied.result else { throw .unexpected(operation) }
        try node.waitApplied(session.group, applied.index, Step(.applied), &progress)
        try CommitDurability.waitForRegions(.policy, session, [], applied.index, &node, &mover, &progress)
        return .restored(outcome)
    }

    private static func restoreMessage(_ restore: PathRestore) -> String {
        func shown(_ path: [UInt8]) -> String {
            let text: String = String(decoding: path.prefix(200), as: UTF8.self)
            return path.count > 200 ? "/\(text)…" : "/\(text)"
        }
        let message: String = "restore \(shown(restore.path)) from \(restore.version)"
        guard let target = restore.target else { return message }
        return "\(message) to \(shown(target))"
    }
}
