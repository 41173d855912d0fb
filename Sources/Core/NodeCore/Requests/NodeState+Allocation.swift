import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// fallocate(2), and ALLOCATE of NFS: whether there is room now, and a file that is as long as was asked for. Nothing is set aside
// (docs/internals/storage.md#free-space).

extension NodeState {
    /// How often others may change the file between the look at it and the change of its size.
    private static let allocationAttempts = 8

    /// At the node of who asks for it, of a network file system.
    mutating func nfsAllocate(
        _ path: FilePath, _ offset: UInt64, _ length: UInt64, extend: Bool, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard supports(.allocation) else {
            throw .failure(unsupported(.allocation, operation: operation.name, object: operation.object))
        }
        let inode = try resolve(path, followLast: true, session, operation, &progress).inode
        if extend { try beginChange(of: inode, at: Step(.call), session, &progress) }
        let request = FileRequest.allocate(inode, offset: offset, length: length, extend: extend)
        let answer = try compoundOrFail(Step(.call), [request], session, operation, change: true, &progress)
        guard case .attributes(let attributes) = answer.results[0] else { throw .failure(unexpected(operation)) }
        if extend { noteSize(of: inode, session.id) { max($0, attributes.size) } }
        confirmReads(session.id, attributes)
        updateCaches(session.id) { $0.learn(attributes, now: $1) }
        return .attributes(attributes)
    }

    /// At the leader.
    mutating func serveAllocation(
        _ inode: InodeID, _ offset: UInt64, _ length: UInt64, extend: Bool, _ number: Int, _ session: ServedSession,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        // Under a stamp the log would answer each attempt as the first one. Made twice the change is refused by itself.
        var session = session
        session.stamp = nil
        for attempt in 0..<Self.allocationAttempts {
            // What is under way was looked at before. Where it has to be proposed once more, for a delegation, it is refused and looked at
            // again: no file has this change counter.
            var change = NamespaceOperation.setAttributes(inode: inode, patch: AttributePatch(ifChangeID: 0))
            if !progress.hasBegun(Step(.propose, number, attempt: attempt)) {
                let state = groups.with(session.group) { $0.machine.files?.namespace } ?? nil
                guard let found = try growth(of: inode, offset, length, extend: extend, in: state) else {
                    return .attributes(try served(session) { (tree) throws(FileFailure) in try tree.file(inode) })
                }
                change = found
            }
            do throws(Interrupt) { return try self.change(change, number, attempt: attempt, session, &progress) } catch {
                guard case .failure(let failure) = error, failure.code == .conflict else { throw error }
            }
        }
        throw .failure(
            FileFailure(
                .busy, operation: "allocate", object: "\(inode)", cause: "other clients keep changing the file", hint: "try again"))
    }

    /// In the tree of a volume's session.
    mutating func volumeAllocate(
        _ path: FilePath, _ offset: UInt64, _ length: UInt64, extend: Bool, _ session: SessionContext, _ operation: FileOperation
    ) throws(Interrupt) -> FileValue {
        let file = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: true) }
        let state = sessions[session.id]?.volume?.staged
        guard let change = try growth(of: file.inode, offset, length, extend: extend, in: state, for: operation) else {
            return .attributes(file)
        }
        guard case .attributes(let attributes) = try stage(change, session, operation) else { throw .failure(unexpected(operation)) }
        return .attributes(attributes)
    }

    /// Nil where the file is long enough.
    private func growth(
        of inode: InodeID, _ offset: UInt64, _ length: UInt64, extend: Bool, in state: NamespaceState?, for operation: FileOperation? = nil
    ) throws(Interrupt) -> NamespaceOperation? {
        guard let state else {
            throw .failure(
                FileFailure(.stale, operation: "allocate", object: "\(inode)", cause: "its file system is no longer on this node"))
        }
        do throws(NamespaceError) {
            return try state.allocating(inode, offset: offset, length: length, extend: extend)
        } catch {
            let failure = FileFailure(error, operation: "allocate")
            throw .failure(operation.map { failure.about($0) } ?? failure)
        }
    }
}
