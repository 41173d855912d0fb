import Consensus
package import FileAPI
package import FileServer
import Namespace
package import Primitives

// What the leader of a network file system can say at once to a front end beside it: under its lease it asks nobody. Such an operation is no
// request and no compound of the node to itself.

/// An operation's answer that needs nobody else.
package enum LocalAnswer: Hashable, Sendable {
    case value(FileValue)
    /// What a read from this offset gives, as far as the data plane has it in memory.
    case content(ReadContent, offset: UInt64)
}

extension NodeState {
    /// The answer that the operation would come to if it went its whole way now; nil where that may take a wait, keeps something for later, or
    /// fails. For sessions whose front end's clients look names up and read ahead themselves.
    ///
    /// It changes nothing. It is mutating because the state of a class would be copied, table by table, for a call that is not.
    package mutating func localAnswer(_ operation: FileOperation, in id: SessionID, now: Instant) -> LocalAnswer? {
        if case .asClient(let operation, let client) = operation { return localAnswer(operation, for: client, in: id, now: now) }
        return localAnswer(operation, for: nil, in: id, now: now)
    }

    /// It was given: the session is in use.
    package mutating func noteLocalAnswer(in id: SessionID, now: Instant) {
        counters.operations += 1
        counters.compoundsServed += 1
        _ = sessions.update(id) { $0.lastUse = now }
    }

    private func localAnswer(_ operation: FileOperation, for client: UInt64?, in id: SessionID, now: Instant) -> LocalAnswer? {
        switch operation {
        case .stat(let path, _) where path.components.isEmpty:
            guard let tree = leasedTree(of: id, now: now, { [.getAttributes(path.base)] }, for: client) else { return nil }
            return (try? tree.file(path.base)).map { .value(.attributes($0)) }
        case .lookup(let path, .nothing):
            guard path.components.count == 1, let name = path.components.first, name.count <= 255,
                let tree = leasedTree(
                    of: id, now: now, { [.getAttributes(path.base), .lookup(directory: path.base, name: name)] }, for: client),
                let directory = try? tree.file(path.base)
            else { return nil }
            do throws(FileFailure) {
                return .value(.found(FoundName(directory: directory, object: try tree.child(name, of: path.base))))
            } catch {
                return error.code == .notFound ? .value(.found(FoundName(directory: directory, object: nil))) : nil
            }
        case .read(let handle, let offset, let length):
            guard length <= NFSWindows.transfer * 4, let inode = settledFile(handle, in: id),
                let tree = leasedTree(of: id, now: now, { [.read(inode, offset: offset, length: length)] }, for: client)
            else { return nil }
            return (try? tree.content(of: inode, offset: offset, length: length)).map { .content($0, offset: offset) }
        default: return nil
        }
    }

    /// The file of a handle through which nothing was written that the leader does not have.
    private func settledFile(_ handle: HandleID, in id: SessionID) -> InodeID? {
        let found = sessions.with(id) { session in
            session.nfs?.handles.with(handle) { open -> InodeID? in
                let isSettled = !open.isFlushing && open.writes == 0 && open.held == nil && open.writesInFlight == 0
                return isSettled && !open.replaces ? open.inode : nil
            }
        }
        return found.flatMap { $0 }.flatMap { $0 }
    }

    /// The newest tree of the session's file system, where this node may read it without asking, and no delegation is in the way of what is
    /// asked.
    private func leasedTree(of id: SessionID, now: Instant, _ requests: () -> [FileRequest], for client: UInt64?) -> NamespaceTree? {
        let found = sessions.with(id) { session -> (filesystem: FilesystemID, group: GroupID)? in
            guard session.nfs != nil, !session.isSuspended, session.options.asksOnce, session.options.attributeCache == .zero,
                !session.options.tellsWaits, session.options.version == nil
            else { return nil }
            return (session.filesystem, session.group)
        }
        guard !admission.isJoining, let (filesystem, group) = found ?? nil,
            self.group(of: filesystem) == group, !isClone(filesystem),
            let index = raft.leaseIndex(of: group, now: now),
            let replica = groups.with(group, { (isLeader: $0.isLeader, applied: $0.applied, machine: $0.boxedMachine) }),
            replica.isLeader, replica.applied >= index
        else { return nil }
        if replica.machine.value.files?.delegations.isEmpty == false {
            // An older program's replica does not know whose delegations are a client's own.
            guard client == nil || knowsWriteDelegations(group) else { return nil }
            let asked = (client.map { [.asClient($0)] } ?? []) + requests()
            guard replica.machine.value.files?.delegated(inTheWayOf: asked) == nil else { return nil }
        }
        return replica.machine.value.files?.namespace.tree
    }
}
