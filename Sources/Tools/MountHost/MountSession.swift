import AtollClient
import Console
import FUSEMount
import FileAPI
import Primitives

/// Connects a mount's session to its log and its request statistics.
struct MountSessionDelegate: SessionDelegate {
    let role = "mount"
    /// Set after the session is open, because the mount is built on the session.
    let onMove = Hook<@Sendable (SessionEndpoint.Link) -> Void>()
    let onLoss = Hook<@Sendable (String) -> Void>()

    func willLoseChanges(_ cause: String) { onLoss.function?(cause) }
    func moved(to link: SessionEndpoint.Link) { onMove.function?(link) }
    func log(_ message: String) { Terminal.error(Terminal.escaped(message)) }

    func completed(_ operation: FileOperation, _ outcome: FileOutcome, node: String) {
        RequestTrace.current?.add(operation, outcome.cost, outcome.waits, by: node)
    }

    func refused(_ operation: FileOperation, _ failure: FileFailure, node: String) {
        // A node does not report the cost of a refusal.
        RequestTrace.current?.add(operation, OperationCost(), by: node, refusal: failure)
    }

    func willRetry(after failure: FileFailure) { RequestTrace.current?.repeats(because: failure) }
}
