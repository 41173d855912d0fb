import Catalog
import FileAPI
import FileServer
import Primitives

// The write mode of a network file system, and the open files that a cutover waits for.
extension RemoteFileClient {
    mutating func writeState(
        after wanted: WriteState?, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> WriteState {
        let operation: FileOperation = .versions(.writeState(wanted))
        let requests: [FileRequest] = (wanted.map { [.setWriteState($0)] } ?? []) + [.writeState]
        let answer = try compoundOrFail(Step(.call), requests, session, operation, change: wanted != nil, &node, &progress)
        guard case .bytes(let bytes)? = answer.results.last, let state = try? WriteState(xdr: bytes) else { throw .unexpected(operation) }
        return state
    }

    /// The leader sees an open for reading. The log still refuses the writes once the file system is read-only.
    mutating func reopenWriter(
        _ inode: InodeID, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let answer = try compoundOrFail(Step(.call), [.open(inode, write: false)], session, operation, &node, &progress)
        guard case .attributes(let attributes) = answer.results[0], attributes.type == .file else { throw .unexpected(operation) }
        return opened(FilePath(base: inode, components: []), .write, attributes, session, &node)
    }

    /// The files that a session has open for writing in place. A file that is being replaced has acknowledged nothing before its close.
    func filesOpenForWriting(in session: SessionID) -> [InodeID] {
        clients.with(session) { $0.handles.values.filter { $0.isWritable && !$0.replaces }.map(\.inode) } ?? []
    }
}
