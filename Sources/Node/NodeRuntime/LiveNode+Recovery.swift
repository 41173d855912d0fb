import Dispatch
package import FileAPI
import Logging
import NodeAPI
import NodeCore
import Primitives
import Storage

extension LiveNode {
    private static let fencing = DispatchQueue(label: "atoll.fencing")

    package func recover(_ encoded: [UInt8]) async throws(FileFailure) -> [UInt8] {
        func failure(_ code: FileFailure.Code, _ cause: String) -> FileFailure {
            FileFailure(code, operation: "recover", object: config.node.name, cause: cause)
        }
        guard let step = try? RecoveryStep(xdr: encoded) else { throw failure(.invalid, "the request cannot be decoded") }
        // The report would lack replicas, and the recovery could discard the newest one.
        guard await !loop.read({ $0.isLoading }) else { throw failure(.unavailable, "it is still loading its replicas; try again") }
        if case .fence(let nodes) = step {
            guard !nodes.contains(NodeID(config.node.id)) else { throw failure(.invalid, "a node cannot declare itself lost") }
            let problem: String? = await withCheckedContinuation { continuation in
                Self.fencing.async { [directory] in
                    do { try directory.fence(nodes) } catch { return continuation.resume(returning: "\(error)") }
                    continuation.resume(returning: nil)
                }
            }
            if let problem { throw failure(.ioError, problem) }
            for node in nodes { RemovedPeers.fence(node, network) }
            logger.notice("refusing nodes that were declared lost", metadata: ["nodes": "\(nodes)"])
        }
        if case .rebuild(let group, _) = step { logger.notice("rebuilding a group from this replica", metadata: ["group": "\(group)"]) }
        loop.post(.recovery(step))
        return await loop.read { $0.recoveryReport }.xdrBytes
    }
}
