import FileAPI
import FileServer
import Primitives

// Lookups of single names, for front ends whose clients walk paths themselves, and the resolution of whole paths.
extension RemoteFileClient {
    /// Looks up a name, and opens or creates its file, in one round trip to the leader.
    mutating func lookup(
        _ path: FilePath, _ opening: Opening, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let (directory, name) = (path.base, path.components[0])
        var made: [FileResult]?
        if case .making(let object, let user, _) = opening {
            // The create and the lookup are in flight together. If the name exists, the create fails without a log entry, and the lookup
            // opens the file.
            do throws(Interrupt) { made = try makeFile(object, directory, name, user, session, &node, &progress) } catch .waiting {}
        }
        let question: FileRequest =
            opening == .nothing
            ? .lookup(directory: directory, name: name) : .openName(directory: directory, name: name, write: opening.writes)
        let looked = try compound(Step(.lookup, 1), [.getAttributes(directory), question], session, &node, &progress).results
        if opening.makes {
            guard let made else { throw .waiting }
            // The two round trips overlap, and count as one.
            if progress.cost.wideAreaRoundTrips > 1 { progress.cost.wideAreaRoundTrips -= 1 }
            if case .attributes(let attributes)? = made.first {
                guard let parent = progress.remote.queriedAttributes.first ?? looked.first?.attributes else { throw .unexpected(operation) }
                noteCreated(name, in: directory, attributes, session.id, node)
                return .found(found(attributes, in: parent, writes: true, isNew: true, session, &node))
            }
        }
        guard case .attributes(let parent)? = looked.first else { throw .failure(failure(of: looked, operation)) }
        if case .attributes(let attributes)? = looked.dropFirst().first {
            confirmReads(session.id, attributes, &node)
            updateCaches(session.id, node) { $0.learn(name, in: directory, attributes, now: $1) }
            guard opening != .nothing, attributes.type == .file else { return .found(FoundName(directory: parent, object: attributes)) }
            return .found(found(attributes, in: parent, writes: opening.writes, isNew: false, session, &node))
        }
        let missing = failure(of: looked, operation)
        guard missing.code == .notFound else { throw .failure(missing) }
        guard let made else { return .found(FoundName(directory: parent, object: nil)) }
        let refusal = failure(of: made, operation)
        guard refusal.code == .exists else { throw .failure(refusal) }
        throw .refusal(.busy, operation, "the name was created or removed concurrently", hint: "try again")
    }

    /// The verifier identifies a resent request. It is random, because a client that knew it could pose as the file's creator.
    private mutating func makeFile(
        _ object: NewObject, _ directory: InodeID, _ name: [UInt8], _ user: ActingUser, _ session: SessionContext,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> [FileResult] {
        progress.remote.beginCheck(CheckedChange(user: user, telling: [FilePath(base: directory, components: [])]))
        var object = object
        if !progress.hasBegun(Step(.call)) { object.verifier = max(1, node.nextRandom()) }
        return try compound(Step(.call), [.make(directory: directory, name: name, object)], session, change: true, &node, &progress).results
    }

    private mutating func found(
        _ attributes: FileAttributes, in directory: FileAttributes, writes: Bool, isNew: Bool, _ session: SessionContext,
        _ node: inout NodeServices
    ) -> FoundName {
        let path = FilePath(base: attributes.inode, components: [])
        guard case .opened(let handle, _) = opened(path, writes ? .write : .read, attributes, session, &node) else {
            preconditionFailure("a file was not opened")
        }
        return FoundName(directory: directory, object: attributes, handle: handle, isNew: isNew)
    }

    private func failure(of results: [FileResult], _ operation: FileOperation) -> FileFailure {
        if case .failed(let failure)? = results.last { failure.about(operation) } else { .unexpected(operation) }
    }

    /// Walks a path by cached entries and LOOKUPs; symbolic links are followed up to 40 deep
    /// (RFC 8881 leaves that to the client).
    mutating func resolve(
        _ path: FilePath, followLast: Bool, _ session: SessionContext, _ operation: FileOperation, in scope: Step.Scope = .main,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> (inode: InodeID, attributes: FileAttributes?) {
        var parts = path.components
        var position = 0
        var current = path.base
        var trail: [InodeID] = []
        var attributes: FileAttributes?
        var number = 0
        var links = 0
        while position < parts.count {
            let name = parts[position]
            number += 1
            let found = try child(name, of: current, Step(.lookup, number, in: scope), session, operation, &node, &progress)
            let isLast = position == parts.count - 1
            if found.type == .symlink, !isLast || followLast {
                links += 1
                guard links <= 40 else { throw .refusal(.tooManySymlinks, operation, "more than 40 symbolic links") }
                number += 1
                let answer = try compoundOrFail(
                    Step(.lookup, number, in: scope), [.readLink(found.inode)], session, operation, &node, &progress)
                guard case .bytes(let target) = answer.results[0] else { throw .unexpected(operation) }
                let rest = Array(parts[(position + 1)...])
                let pieces = target.split(separator: UInt8(ascii: "/")).map(Array.init)
                if target.first == UInt8(ascii: "/") {
                    current = .root
                    trail = []
                }
                parts = pieces + rest
                position = 0
                attributes = nil
                continue
            }
            if name.elementsEqual("..".utf8) || name.elementsEqual(".".utf8) {
                // Only the target of a symbolic link has these components.
                if name.count == 2 {
                    attributes = nil
                    // A path that starts at an inode can lead above its start.
                    let place = Step(.lookup, number, in: scope)
                    if let known = trail.popLast() {
                        current = known
                    } else if current != .root {
                        let parent = try requestAttributes(
                            place, .lookup(directory: current, name: name), session, operation, &node, &progress)
                        current = parent.inode
                    }
                }
                position += 1
                continue
            }
            trail.append(current)
            current = found.inode
            attributes = found.attributes
            position += 1
        }
        return (current, attributes)
    }

    private mutating func child(
        _ name: [UInt8], of directory: InodeID, _ place: Step, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> (inode: InodeID, type: FileType, attributes: FileAttributes?) {
        if name.elementsEqual("..".utf8) || name.elementsEqual(".".utf8) { return (directory, .directory, nil) }
        if !progress.hasBegun(place), let cached = clients[session.id]?.caches.entry(name, in: directory, now: node.now) {
            return (cached.inode, cached.type, clients[session.id]?.caches.attributes(of: cached.inode, now: node.now))
        }
        let found = try requestAttributes(place, .lookup(directory: directory, name: name), session, operation, &node, &progress)
        confirmReads(session.id, found, &node)
        updateCaches(session.id, node) { $0.learn(name, in: directory, found, now: $1) }
        return (found.inode, found.type, found)
    }
}

extension FileResult {
    fileprivate var attributes: FileAttributes? { if case .attributes(let attributes) = self { attributes } else { nil } }
}
