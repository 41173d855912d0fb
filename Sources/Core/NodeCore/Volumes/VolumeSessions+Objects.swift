import FileAPI
import FileServer
import Namespace
import Primitives

// Allocation, single lookups and range copies in a session's staged tree.
extension VolumeSessions {
    mutating func allocate(
        _ path: FilePath, _ offset: UInt64, _ length: UInt64, extend: Bool, _ session: SessionContext, _ operation: FileOperation,
        _ node: NodeServices
    ) throws(Interrupt) -> FileValue {
        let file = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(path, followLast: true) }
        let state = clients[session.id]?.volume.staged
        guard let change = try NamespaceProposer.growth(of: file.inode, offset, length, extend: extend, in: state, for: operation) else {
            return .attributes(file)
        }
        guard case .attributes(let attributes) = try stage(change, session, operation, node) else { throw .unexpected(operation) }
        return .attributes(attributes)
    }

    /// Looks up one name, and opens or creates its file as `opening` requests.
    mutating func lookup(
        _ path: FilePath, _ opening: Opening, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices
    ) throws(Interrupt) -> FoundName {
        var found = try staged(session, operation) { (tree) throws(FileFailure) -> FoundName in
            let directory = try tree.file(path.base)
            do throws(FileFailure) {
                return FoundName(directory: directory, object: try tree.child(path.components[0], of: path.base))
            } catch {
                guard error.code == .notFound else { throw error }
                return FoundName(directory: directory, object: nil)
            }
        }
        let value: FileValue
        if let existing = found.object {
            guard opening != .nothing, existing.type == .file else { return found }
            let mode: OpenMode = opening.writes ? .write : .read
            value = try open(FilePath(base: existing.inode, components: []), mode, session, operation, &node)
        } else {
            guard case .making(let object, let user, _) = opening else { return found }
            var asked = session
            asked.asker = Credentials(user: user.user, group: user.group, groups: user.groups)
            value = try make(path, object, asked, .make(path: path, object), &node)
            found.directory = try staged(session, operation) { (tree) throws(FileFailure) in try tree.file(path.base) }
            found.isNew = true
        }
        guard case .opened(let handle, let attributes) = value else { throw .unexpected(operation) }
        (found.handle, found.object) = (handle, attributes)
        return found
    }

    mutating func copyRange(
        _ from: FilePath, _ to: FilePath, _ copy: RangeCopy, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let source = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(from, followLast: true) }.inode
        let target = try staged(session, operation) { (tree) throws(FileFailure) in try tree.walk(to, followLast: true) }.inode
        if progress.inlineCopy == nil {
            progress.inlineCopy = InlineCopy(
                try staged(session, operation) { (tree) throws(FileFailure) in try tree.beginning(of: copy, from: source) })
        }
        let standIn = try mover.storeInlineCopy(0, &node, &progress)
        if let standIn { placeEarly(standIn.extents.map(\.chunk), session, &node, &mover) }
        let result: FilesResult
        do throws(Interrupt) {
            result = try stage(.copyRange(source: source, target: target, copy, standIn: standIn), session, operation, node)
        } catch { throw error.conflictAsBusy }
        guard case .copied(let length) = result else { throw .unexpected(operation) }
        return .copied(length: length)
    }
}
