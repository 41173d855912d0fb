import FileAPI
import FileServer
import Namespace
import Primitives

// One name in a directory, with what is to become of it: for front ends whose clients look names up one by one.

extension NodeState {
    /// One way to the leader, whether the name is there, is free, or is to be made.
    mutating func nfsLookup(
        _ path: FilePath, _ opening: Opening, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let (directory, name) = (path.base, path.components[0])
        var made: [FileResult]?
        if case .making(let object, let user, _) = opening {
            // Both questions are under way at the same time: what is there already is no entry of the log, and is refused to the one that
            // makes, while the other one opens it.
            do throws(Interrupt) { made = try makeFile(object, directory, name, user, session, &progress) } catch .waiting {}
        }
        let question: FileRequest =
            opening == .nothing
            ? .lookup(directory: directory, name: name) : .openName(directory: directory, name: name, write: opening.writes)
        let looked = try compound(Step(.lookup, 1), [.getAttributes(directory), question], session, &progress).results
        if opening.makes {
            guard let made else { throw .waiting }
            // One wait, not two.
            if progress.cost.wideAreaRoundTrips > 1 { progress.cost.wideAreaRoundTrips -= 1 }
            if case .attributes(let attributes)? = made.first {
                guard let parent = progress.remote.queriedAttributes.first ?? looked.first?.attributes else {
                    throw .failure(unexpected(operation))
                }
                updateCaches(session.id) { caches, now in
                    caches.forget(directory)
                    caches.learn(name, in: directory, attributes, now: now)
                }
                return .found(found(attributes, in: parent, writes: true, isNew: true, session))
            }
        }
        guard case .attributes(let parent)? = looked.first else { throw .failure(failure(of: looked, operation)) }
        if case .attributes(let attributes)? = looked.dropFirst().first {
            confirmReads(session.id, attributes)
            updateCaches(session.id) { $0.learn(name, in: directory, attributes, now: $1) }
            guard opening != .nothing, attributes.type == .file else { return .found(FoundName(directory: parent, object: attributes)) }
            return .found(found(attributes, in: parent, writes: opening.writes, isNew: false, session))
        }
        let missing = failure(of: looked, operation)
        guard missing.code == .notFound else { throw .failure(missing) }
        guard let made else { return .found(FoundName(directory: parent, object: nil)) }
        let refusal = failure(of: made, operation)
        guard refusal.code == .exists else { throw .failure(refusal) }
        throw .failure(
            FileFailure(
                .busy, operation: operation.name, object: operation.object, cause: "the name was created or removed concurrently",
                hint: "try again"))
    }

    /// Its number tells a request whose answer was lost from another one, and is drawn: whoever knew it would pass for the file's maker.
    private mutating func makeFile(
        _ object: NewObject, _ directory: InodeID, _ name: [UInt8], _ user: ActingUser, _ session: SessionContext,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> [FileResult] {
        progress.remote.beginCheck(CheckedChange(user: user, telling: [FilePath(base: directory, components: [])]))
        var object = object
        if !progress.hasBegun(Step(.call)) { object.verifier = max(1, generator.next()) }
        return try compound(
            Step(.call), [.make(directory: directory, name: name, object)], session, change: true, &progress
        ).results
    }

    private mutating func found(
        _ attributes: FileAttributes, in directory: FileAttributes, writes: Bool, isNew: Bool, _ session: SessionContext
    ) -> FoundName {
        let path = FilePath(base: attributes.inode, components: [])
        guard case .opened(let handle, _) = opened(path, writes ? .write : .read, attributes, session) else {
            preconditionFailure("a file was not opened")
        }
        return FoundName(directory: directory, object: attributes, handle: handle, isNew: isNew)
    }

    private func failure(of results: [FileResult], _ operation: FileOperation) -> FileFailure {
        if case .failed(let failure)? = results.last { failure.about(operation) } else { unexpected(operation) }
    }

    /// The same in the session's own tree.
    mutating func volumeLookup(_ path: FilePath, _ opening: Opening, _ session: SessionContext, _ operation: FileOperation)
        throws(Interrupt) -> FoundName
    {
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
            value = try volumeOpen(FilePath(base: existing.inode, components: []), mode, session, operation)
        } else {
            guard case .making(let object, let user, _) = opening else { return found }
            var asked = session
            asked.asker = Credentials(user: user.user, group: user.group, groups: user.groups)
            value = try volumeMake(path, object, asked, .make(path: path, object))
            found.directory = try staged(session, operation) { (tree) throws(FileFailure) in try tree.file(path.base) }
            found.isNew = true
        }
        guard case .opened(let handle, let attributes) = value else { throw .failure(unexpected(operation)) }
        (found.handle, found.object) = (handle, attributes)
        return found
    }
}

extension FileResult {
    fileprivate var attributes: FileAttributes? { if case .attributes(let attributes) = self { attributes } else { nil } }
}
