import NodeCore
import Primitives

/// The client side of a simulated mount. It has one request in flight, and can continue on another node.
protocol MountClient {
    var isIdle: Bool { get }
    var isDone: Bool { get }
    /// `isLast`: the faults are over, and the client should finish.
    mutating func beginAction(isLast: Bool)
    mutating func nextRequest(at now: WallTime) -> FailoverClient.Request
    /// Returns what is wrong with the reply, if anything.
    mutating func receive(_ reply: Reply, _ data: Content, from node: NodeID) -> String?
    /// The last request has failed, or has no reply.
    mutating func failOver()
}
