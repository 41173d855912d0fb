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
    let conflicts = ConflictNotices()

    func willLoseChanges(_ cause: String) { onLoss.function?(cause) }
    func moved(to link: SessionEndpoint.Link) { onMove.function?(link) }
    func log(_ message: String) { Terminal.error(Terminal.escaped(message)) }

    func completed(_ operation: FileOperation, _ outcome: FileOutcome, node: String) {
        RequestTrace.current?.add(operation, outcome.cost, outcome.waits, by: node)
        guard case .receipt(let receipt) = outcome.value, !receipt.conflicts.isEmpty else { return }
        if let conflict = receipt.conflicts.last(where: \.isSetAside) { return report(setAside: conflict) }
        let shown: [String] = receipt.conflicts.prefix(3).map { "\($0.path.description.prefix(200)) (\($0.reason))" }
        let paths = shown.joined(separator: ", ") + (receipt.conflicts.count > 3 ? " and \(receipt.conflicts.count - 3) more" : "")
        // The Python SDK recognises the first word, here and below.
        conflicts.report("\(receipt.version) conflicts with another commit: \(paths); see `atoll volume conflicts \(volume)`")
    }

    func report(setAside conflict: ConflictSummary) {
        let text = "changes under \(conflict.path) were not published; \(FileFailure.setAside(conflict).cause)"
        conflicts.report("\(text); see `atoll volume conflicts \(volume)`")
    }

    func refused(_ operation: FileOperation, _ failure: FileFailure, node: String) {
        // A node does not report the cost of a refusal.
        RequestTrace.current?.add(operation, OperationCost(), by: node, refusal: failure)
    }

    func willRetry(after failure: FileFailure) { RequestTrace.current?.repeats(because: failure) }
}
