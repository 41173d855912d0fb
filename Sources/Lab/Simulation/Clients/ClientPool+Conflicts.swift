import FileAPI
import NodeCore
import Primitives

/// A file that lost a conflict with a commit, as its receipt tells it.
struct LostFile {
    /// Under which it is listed.
    let index: UInt64
    /// The version that has it still.
    let version: UInt64
    let file: Int
    var isListed = false
}

// What lost a conflict is listed until somebody resolves it, and its version is kept: a client looks for it in the list, and reads it
// in a session at that version. What it reads there is held against the version as any read is (`VolumeChecker`).
extension ClientPool {
    mutating func seekLost(_ index: Int, _ receipt: CommitReceipt, _ world: inout World) {
        guard clients[index].plan.recoverPercent > 0, clients[index].chance.below(100) < clients[index].plan.recoverPercent else { return }
        for conflict in receipt.conflicts where conflict.index > 0 && conflict.losingVersion.rawValue > 0 {
            guard let file = (0..<clients[index].plan.files).first(where: { Client.path($0) == conflict.path }) else { continue }
            clients[index].lost = LostFile(index: conflict.index, version: conflict.losingVersion.rawValue, file: file)
            return leaveSession(index, &world)
        }
    }

    mutating func listedConflicts(_ index: Int, _ list: [ConflictSummary], _ world: inout World) {
        guard let lost = clients[index].lost else { return }
        clients[index].lost?.isListed = true
        world.statistics.checks.count(.volume)
        // The oldest go when there are too many (`NamespaceSettings.conflictsKept`).
        guard list.count < 1_000, !list.contains(where: { $0.index == lost.index && $0.losingVersion.rawValue == lost.version }) else {
            return
        }
        world.violate(.volume, "conflict \(lost.index), of which client \(index) was told, is not listed")
    }

    /// No session could be opened at the version.
    mutating func lostIsGone(_ index: Int, _ failure: FileFailure, _ world: inout World) {
        guard let lost = clients[index].lost else { return }
        clients[index].lost = nil
        guard failure.code == .notFound else { return }
        world.violate(.volume, "v\(lost.version) has what lost conflict \(lost.index), and is not kept: \(failure)")
    }
}
