package import FileAPI
package import Primitives
internal import Synchronization

/// What this process knows of the nodes behind each address. Behind a load balancer, every request and connection may reach another node.
///
/// A session exists on one node, so each of its requests names that node, and whichever node receives it forwards it there. The table is
/// global because several clients of one address use the same session.
package enum NodeRoutes {
    private struct Key: Hashable {
        let address: String
        let session: SessionID
    }

    private struct State {
        var sessions = LRUTable<Key, NodeID>()
        /// The first node that answered at each address, or nil once another has.
        var answerers = LRUTable<String, NodeID?>()
    }

    private static let limit = 65_536
    private static let state = Mutex(State())

    /// `APIClient.openSession` calls this. Call it for a session that another process has opened.
    package static func remember(_ session: SessionID, on node: NodeID, at address: String) {
        state.withLock { state in
            state.sessions.insert(Key(address: address, session: session), node)
            if state.sessions.count > limit, let oldest = state.sessions.oldest { state.sessions.remove(oldest.key) }
        }
    }

    static func forget(_ session: SessionID, at address: String) {
        state.withLock { _ = $0.sessions.remove(Key(address: address, session: session)) }
    }

    package static func node(of session: SessionID, at address: String) -> NodeID? {
        state.withLock { $0.sessions.use(Key(address: address, session: session)) }
    }

    /// The node of the session that a request's path or query names.
    package static func node(forPath path: String, at address: String) -> NodeID? {
        session(inPath: path).flatMap { node(of: $0, at: address) }
    }

    package static func session(inPath path: String) -> SessionID? {
        let (prefix, key) = ("/v1/sessions/", "session=")
        var number: Substring?
        if path.hasPrefix(prefix) {
            number = path.dropFirst(prefix.count).prefix { $0.isNumber }
        } else {
            number = path.drop { $0 != "?" }.dropFirst().split(separator: "&").first { $0.hasPrefix(key) }?.dropFirst(key.count)
        }
        return number.flatMap { UInt64($0) }.map { SessionID($0) }
    }

    /// Call when a node answers a request that named no node.
    static func noteAnswer(of node: NodeID, at address: String) {
        state.withLock { state in
            let first: NodeID? = state.answerers.use(address) ?? .some(node)
            state.answerers.insert(address, first == node ? node : nil)
            if state.answerers.count > limit, let oldest = state.answerers.oldest { state.answerers.remove(oldest.key) }
        }
    }

    /// Whether several nodes have answered at the address. That is also so after a node has been replaced, so it must only guide choices.
    package static func isBalanced(_ address: String) -> Bool {
        state.withLock { state in
            guard let first = state.answerers[address] else { return false }
            return first == nil
        }
    }
}
