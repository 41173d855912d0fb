import Consensus
package import FileAPI
package import FileServer
import Namespace
import Primitives

/// The result of an operation that needs no request.
package enum LocalAnswer: Hashable, Sendable {
    case value(FileValue)
    /// The content of a read from this offset. It is usable only if the data plane has the bytes in memory.
    case content(ReadContent, offset: UInt64)
}

// The fast path for a front end on the leader's node: under its lease, the leader reads without a request or a compound.
extension RemoteFileClient {
    /// Answers a stat, a single lookup or a read. This node must lead, hold its lease and have applied every committed entry. A read's
    /// handle must have no uncommitted writes. `LocalAnswerTests` compares the answers with those of the normal path.
    func localAnswer(_ operation: FileOperation, for client: UInt64?, in id: SessionID, now: Instant, _ node: NodeServices) -> LocalAnswer?
    {
        switch operation {
        case .stat(let path, _) where path.components.isEmpty:
            guard let tree = leasedTree(of: id, now: now, { [.getAttributes(path.base)] }, for: client, node) else { return nil }
            return (try? tree.file(path.base)).map { .value(.attributes($0)) }
        case .lookup(let path, .nothing):
            guard path.components.count == 1, let name = path.components.first, name.count <= 255,
                let tree = leasedTree(
                    of: id, now: now, { [.getAttributes(path.base), .lookup(directory: path.base, name: name)] }, for: client, node),
                let directory = try? tree.file(path.base)
            else { return nil }
            do throws(FileFailure) {
                return .value(.found(FoundName(directory: directory, object: try tree.child(name, of: path.base))))
            } catch {
                return error.code == .notFound ? .value(.found(FoundName(directory: directory, object: nil))) : nil
            }
        case .read(let handle, let offset, let length):
            guard length <= NFSWindows.transfer * 4, let inode = settledFile(handle, in: id),
                let tree = leasedTree(of: id, now: now, { [.read(inode, offset: offset, length: length)] }, for: client, node)
            else { return nil }
            return (try? tree.content(of: inode, offset: offset, length: length)).map { .content($0, offset: offset) }
        default: return nil
        }
    }

    /// The file of a handle without uncommitted writes.
    private func settledFile(_ handle: HandleID, in id: SessionID) -> InodeID? {
        let found = clients.with(id) { client in
            client.handles.with(handle) { open -> InodeID? in
                let isSettled = !open.isFlushing && open.writes == 0 && open.held == nil && open.writesInFlight == 0
                return isSettled && !open.replaces ? open.inode : nil
            }
        }
        return found.flatMap { $0 }.flatMap { $0 }
    }

    /// The newest tree of the session's file system, if this node holds the leader's lease and no delegation conflicts with `requests`.
    private func leasedTree(of id: SessionID, now: Instant, _ requests: () -> [FileRequest], for client: UInt64?, _ node: NodeServices)
        -> NamespaceTree?
    {
        let found = node.sessions.with(id) { session -> (filesystem: FilesystemID, group: GroupID)? in
            guard session.filesystem.kind == .nfs, !session.isSuspended, session.options.asksOnce, session.options.attributeCache == .zero,
                !session.options.tellsWaits, session.options.version == nil
            else { return nil }
            return (session.filesystem, session.group)
        }
        guard let (filesystem, group) = found ?? nil,
            node.group(of: filesystem) == group, !node.isClone(filesystem),
            let index = node.groups.raft.leaseIndex(of: group, now: now),
            let replica = node.groups.with(group, { (isLeader: $0.isLeader, applied: $0.applied, machine: $0.boxedMachine) }),
            replica.isLeader, replica.applied >= index
        else { return nil }
        if replica.machine.value.files?.delegations.isEmpty == false {

            let asked = (client.map { [.asClient($0)] } ?? []) + requests()
            guard replica.machine.value.files?.delegated(inTheWayOf: asked) == nil else { return nil }
        }
        return replica.machine.value.files?.namespace.tree
    }
}
