import AtollClient
import Console
import FUSEMount
import FileAPI
import Primitives

/// Connects a mount's session to its log and its request statistics.
struct MountSessionDelegate: SessionDelegate {
    let role = "mount"
    /// The file system's id.
    let volume: String
    var clientName: String?
    /// Set after the session is open, because the mount is built on the session.
    let onMove = Hook<@Sendable (SessionEndpoint.Link) -> Void>()
    let onLoss = Hook<@Sendable (String) -> Void>()

    func willLoseChanges(_ cause: String) { onLoss.function?(cause) }
    func moved(to link: SessionEndpoint.Link) { onMove.function?(link) }
    func log(_ message: String) { Terminal.error(Terminal.escaped(message)) }

    func completed(_ operation: FileOperation, _ outcome: FileOutcome, node: String) {
        RequestTrace.current?.add(operation, outcome.cost, outcome.waits, by: node)
        guard case .receipt(let receipt) = outcome.value, !receipt.conflicts.isEmpty else { return }
        if let conflict = receipt.conflicts.last(where: \.isSetAside) { return report(setAside: conflict) }
        var seen: Set<String> = []
        let all = receipt.conflicts.map { String($0.path.description.prefix(200)) }.filter { seen.insert($0).inserted }
        let paths = all.prefix(3).joined(separator: ", ") + (all.count > 3 ? " and \(all.count - 3) more" : "")
        let advice = receipt.conflicts.contains { $0.index > 0 } ? "; `atoll volume conflicts` lists what was replaced" : ""
        Terminal.error(MountNotice.conflict.line("\(receipt.version) overrode another client's change to \(paths)\(advice)"))
    }

    func report(setAside conflict: ConflictSummary) {
        let text = "changes under \(conflict.path) were not published; \(FileFailure.setAside(conflict).cause)"
        Terminal.error(MountNotice.conflict.line("\(text); see `atoll volume conflicts \(volume)`"))
    }

    func refused(_ operation: FileOperation, _ failure: FileFailure, node: String) {
        // A node does not report the cost of a refusal.
        RequestTrace.current?.add(operation, OperationCost(), by: node, refusal: failure)
    }

    func willRetry(after failure: FileFailure) { RequestTrace.current?.repeats(because: failure) }
}
