import APIClient
import FileAPI
import Primitives

extension MountRecord {
    /// The mount's session, for use by this process through `address`, which may be that of a load balancer.
    func session(through address: String) -> SessionID? {
        guard let session = UInt64(self.session).map({ SessionID($0) }) else { return nil }
        if let node { NodeRoutes.remember(session, on: NodeID(node), at: address) }
        return session
    }
}
