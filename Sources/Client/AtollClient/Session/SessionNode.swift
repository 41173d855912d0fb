package import FileAPI
package import FileService
package import NIOCore
package import Primitives

/// A node as a `SessionEndpoint` uses it. No call is repeated: the endpoint decides what is safe to send again.
package protocol SessionNode: Sendable {
    var address: String { get }
    /// Whether a load balancer seems to answer at the address, which then stands for several nodes.
    var isBalanced: Bool { get }
    func identity() async throws(FileFailure) -> NodeID
    /// The node that has a session which was opened at this address, if known.
    func holder(of session: SessionID) -> NodeID?
    func open(_ filesystem: FilesystemID, options: SessionOptions, within: Duration) async throws(FileFailure) -> SessionID
    /// A failure is ignored, because the node ends idle sessions by itself.
    func close(_ session: SessionID) async
    /// Performs an operation that `breakOff` can end, and waits `slack` longer than the node may take. Nil if the node has no
    /// connection for that; the caller then uses `perform`.
    func stream(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration, slack: Duration)
        async throws(FileFailure) -> FileReply?
    func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration) async throws(FileFailure)
        -> FileReply
    /// Requests the session's status on a connection on which no operation waits.
    func status(of session: SessionID, within: Duration) async throws(FileFailure) -> FileValue
    /// Whether the node reports, within the limit, that it can serve clients.
    func isReady(within: Duration) async -> Bool
    /// The same for one of the nodes behind the address.
    func isReady(_ node: NodeID, within: Duration) async -> Bool
    /// Fails the calls of `stream` that are in flight.
    func breakOff()
}

extension SessionNode {
    package var isBalanced: Bool { false }
    package func holder(of session: SessionID) -> NodeID? { nil }
    package func isReady(_ node: NodeID, within: Duration) async -> Bool { await isReady(within: within) }
}

/// The nodes of one region to which a session can fail over.
package protocol SessionNodes: Sendable {
    var region: String { get }
    /// In order of preference.
    var candidates: [any SessionNode] { get }
    /// Updates the candidates from what a node knows of its region.
    func learn(from address: String) async
    /// Updates them from nodes of any region, because all known candidates may have been replaced or have new addresses.
    func rediscover() async
    /// A reachable node with a replica of the volume, other than `lost`. Nil if there is none, or the node at `address` has a replica.
    func replica(of volume: FilesystemID, insteadOf address: String, avoiding lost: NodeID) async -> (any SessionNode)?
    func shutdown() async
}

extension SessionNodes {
    package func replica(of volume: FilesystemID, insteadOf address: String, avoiding lost: NodeID) async -> (any SessionNode)? { nil }
}
