internal import APIClient
internal import FileAPI
internal import Primitives
internal import Synchronization

/// The sessions that this node opened on other nodes for its clients.
final class ForwardedSessions: Sendable {
    /// Where a session is.
    struct Holder: Sendable {
        let address: String

        /// The address for a request. A session that was opened over plain HTTP may be on a node without HTTPS.
        func address(for operation: String, isSecure: Bool) throws(FileFailure) -> String {
            guard !isSecure || APIAddress.isSecure(address) else { throw .needsHTTPS(operation, nodes: ["the node at \(address)"]) }
            return address
        }
    }

    private static let limit = 65_536
    private let holders = Mutex(LRUTable<SessionID, Holder>())

    /// A client that never closes its session leaves an entry behind, so a full table drops the least recently used one.
    func add(_ session: SessionID, at holder: Holder) {
        holders.withLock { holders in
            holders.insert(session, holder)
            if holders.count > Self.limit, let oldest = holders.oldest { holders.remove(oldest.key) }
        }
    }

    func holder(of session: SessionID) -> Holder? { holders.withLock { $0.use(session) } }

    func remove(_ session: SessionID) { holders.withLock { $0[session] = nil } }
}
