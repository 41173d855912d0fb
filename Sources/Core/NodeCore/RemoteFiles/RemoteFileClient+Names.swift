import FileAPI
import FileServer
import Primitives

// Operations on names and attributes. Their round trips are those measured for Linux's client: a rename or removal looks the name up first;
// a creation or replacement does not.
extension RemoteFileClient {
    mutating func performOnName(
        _ operation: FileOperation, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        switch operation {
        case .makeDirectory(let path, let mode, let parents):
            if parents {
                // The leader resolves the path before it proposes the change. Another client may create a component in between.
                for attempt in 0...path.components.count {
                    do throws(Interrupt) {
                        let step = Step(.call, attempt: numericCast(attempt))
                        _ = try compoundOrFail(step, [.makePath(path, mode: mode)], session, operation, change: true, &node, &progress)
                        break
                    } catch {
                        guard case .failure(let failure) = error, failure.code == .exists, attempt < path.components.count else {
                            throw error
                        }
                    }
                }
                return .done
            }
            let place = try target(path, session, operation, &node, &progress)
            let answer = try compoundOrFail(
                Step(.call), [.makeDirectory(directory: place.directory, name: place.name, mode: mode)], session, operation, change: true,
                &node, &progress)
            if case .attributes(let attributes) = answer.results[0] {
                noteCreated(place.name, in: place.directory, attributes, session.id, node)
            }
            return .done
        case .remove(let path, let recursive):
            let place = try target(path, session, operation, &node, &progress)
            let removed = try lookUpFirst(place, session, operation, &node, &progress)
            _ = try compoundOrFail(
                Step(.call), [.remove(directory: place.directory, name: place.name, recursive: recursive)], session, operation,
                change: true, &node, &progress)
            if let removed { dropReads(session.id, removed, &node) }
            updateCaches(session.id, node) { caches, _ in caches.forget(place.name, in: place.directory) }
            return .done
        case .rename(let from, let to, let noReplace):
            let source = try target(from, session, operation, &node, &progress)
            let destination = try target(to, session, operation, in: .secondPath, &node, &progress)
            _ = try lookUpFirst(source, session, operation, &node, &progress)
            _ = try compoundOrFail(
                Step(.call),
                [
                    .rename(
                        fromDirectory: source.directory, fromName: source.name, toDirectory: destination.directory,
                        toName: destination.name, noReplace: noReplace)
                ], session, operation, change: true, &node, &progress)
            updateCaches(session.id, node) { caches, _ in
                caches.forget(source.name, in: source.directory)
                caches.forget(destination.name, in: destination.directory)
            }
            return .done
        case .exchange(let one, let other):
            let first = try target(one, session, operation, &node, &progress)
            let second = try target(other, session, operation, in: .secondPath, &node, &progress)
            _ = try compoundOrFail(
                Step(.call),
                [.exchange(directory: first.directory, name: first.name, otherDirectory: second.directory, otherName: second.name)],
                session, operation, change: true, &node, &progress)
            updateCaches(session.id, node) { caches, _ in
                caches.forget(first.name, in: first.directory)
                caches.forget(second.name, in: second.directory)
            }
            return .done
        case .makeNode(let path, let mode, let type, let device):
            let place = try target(path, session, operation, &node, &progress)
            let attributes = try requestAttributes(
                Step(.call), .makeNode(directory: place.directory, name: place.name, mode: mode, type: type, device: device), session,
                operation, change: true, &node, &progress)
            noteCreated(place.name, in: place.directory, attributes, session.id, node)
            return .attributes(attributes)
        case .make(let path, let object):
            // The front end has done the lookup, and the leader checks the name when it creates it.
            let place = try target(path, session, operation, &node, &progress)
            let attributes = try requestAttributes(
                Step(.call), .make(directory: place.directory, name: place.name, object), session, operation, change: true, &node, &progress
            )
            noteCreated(place.name, in: place.directory, attributes, session.id, node)
            guard object.form == .file else { return .attributes(attributes) }
            return opened(path, .write, attributes, session, &node)
        case .link(let existing, let new):
            let inode = try resolve(existing, followLast: false, session, operation, &node, &progress).inode
            let place = try target(new, session, operation, in: .secondPath, &node, &progress)
            let answer = try compoundOrFail(
                Step(.call), [.link(inode, directory: place.directory, name: place.name)], session, operation, change: true, &node,
                &progress)
            updateCaches(session.id, node) { caches, _ in
                caches.forget(inode)
                caches.forget(place.directory)
            }
            if case .attributes(let attributes) = answer.results[0] { return .attributes(attributes) }
            return .done
        case .symlink(let text, let path):
            let place = try target(path, session, operation, &node, &progress)
            _ = try compoundOrFail(
                Step(.call), [.symlink(target: text, directory: place.directory, name: place.name)], session, operation, change: true,
                &node, &progress)
            updateCaches(session.id, node) { caches, _ in caches.forget(place.directory) }
            return .done
        case .copy(let from, let to, let recursive):
            try awaitAllWrites(session, &node, &progress)
            _ = try compoundOrFail(
                Step(.call), [.copy(from: from, to: to, recursive: recursive)], session, operation, change: true, &node, &progress)
            return .done
        default:
            return try performOnAttributes(operation, session, &node, &progress)
        }
    }

    private mutating func performOnAttributes(
        _ operation: FileOperation, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        switch operation {
        case .readLink(let path):
            let inode = try resolve(path, followLast: false, session, operation, &node, &progress).inode
            let answer = try compoundOrFail(Step(.call), [.readLink(inode)], session, operation, &node, &progress)
            guard case .bytes(let target) = answer.results[0] else { throw .unexpected(operation) }
            return .link(target)
        case .setAttributes(let path, let changes):
            let inode = try resolve(path, followLast: changes.followsLinks, session, operation, &node, &progress).inode
            if changes.size != nil || changes.modified != nil { try beginChange(of: inode, at: Step(.call), session, &node, &progress) }
            let attributes = try requestAttributes(
                Step(.call), .setAttributes(inode, changes), session, operation, change: true, &node, &progress)
            if changes.size != nil { noteSize(of: inode, session.id) { _ in attributes.size } }
            confirmReads(session.id, attributes, &node)
            updateCaches(session.id, node) { $0.learn(attributes, now: $1) }
            return .attributes(attributes)
        case .zeroRange(let path, let offset, let length, let extend):
            let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
            try beginChange(of: inode, at: Step(.call), session, &node, &progress)
            _ = try compoundOrFail(
                Step(.call), [.zeroRange(inode, offset: offset, length: length, extend: extend)], session, operation, change: true, &node,
                &progress)
            if extend { noteSize(of: inode, session.id) { max($0, offset &+ length) } }
            dropReads(session.id, inode, &node)
            updateCaches(session.id, node) { caches, _ in caches.forget(inode) }
            return .done
        case .copyRange(let from, let to, let copy):
            let source = try resolve(from, followLast: true, session, operation, &node, &progress).inode
            let target = try resolve(to, followLast: true, session, operation, in: .secondPath, &node, &progress).inode
            try beginChange(of: target, at: Step(.call), session, &node, &progress)
            if !progress.hasBegun(Step(.call)) { try awaitWrites(to: source, session, &node) }
            let answer = try compoundOrFail(
                Step(.call), [.copyRange(source: source, target: target, copy)], session, operation, change: true, &node, &progress)
            guard case .copied(let length) = answer.results[0] else { throw .unexpected(operation) }
            if length > 0 { noteSize(of: target, session.id) { max($0, copy.target &+ length) } }
            dropReads(session.id, target, &node)
            updateCaches(session.id, node) { caches, _ in caches.forget(target) }
            return .copied(length: length)
        case .getXattr(let path, let name):
            let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
            let answer = try compoundOrFail(Step(.call), [.getXattr(inode, name: name)], session, operation, &node, &progress)
            guard case .bytes(let value) = answer.results[0] else { throw .unexpected(operation) }
            return .bytes(value)
        case .setXattr(let path, let name, let value, let rule):
            let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
            _ = try compoundOrFail(
                Step(.call), [.setXattr(inode, name: name, value: value, rule: rule)], session, operation, change: true, &node, &progress)
            forgetMode(of: inode, after: name, session, node)
            return .done
        case .seek(let path, let offset, let hole):
            let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
            if !progress.hasBegun(Step(.call)) { try awaitWrites(to: inode, session, &node) }
            let answer = try compoundOrFail(Step(.call), [.seek(inode, offset: offset, hole: hole)], session, operation, &node, &progress)
            guard case .position(let found) = answer.results[0] else { throw .unexpected(operation) }
            return .position(found)
        case .extents(let path, let offset, let limit):
            let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
            if !progress.hasBegun(Step(.call)) { try awaitWrites(to: inode, session, &node) }
            let answer = try compoundOrFail(
                Step(.call), [.extents(inode, offset: offset, limit: limit)], session, operation, &node, &progress)
            guard case .extents(let found) = answer.results[0] else { throw .unexpected(operation) }
            return .extents(found)
        case .removeXattr(let path, let name):
            let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
            _ = try compoundOrFail(Step(.call), [.removeXattr(inode, name: name)], session, operation, change: true, &node, &progress)
            forgetMode(of: inode, after: name, session, node)
            return .done
        case .listXattrs(let path):
            let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
            let answer = try compoundOrFail(Step(.call), [.listXattrs(inode)], session, operation, &node, &progress)
            guard case .names(let names) = answer.results[0] else { throw .unexpected(operation) }
            return .names(names)
        default:
            preconditionFailure("\(operation.name) is no operation on names or attributes")
        }
    }

    /// Setting or removing an access control list changes the mode too.
    private mutating func forgetMode(of inode: InodeID, after name: [UInt8], _ session: SessionContext, _ node: NodeServices) {
        guard name == AccessControlList.accessName || name == AccessControlList.defaultName else { return }
        updateCaches(session.id, node) { caches, _ in caches.forget(inode) }
    }

    /// The LOOKUP with which a kernel precedes a rename or removal. Nil if the front end's clients have done it already.
    private mutating func lookUpFirst(
        _ place: (directory: InodeID, name: [UInt8]), _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> InodeID? {
        guard !session.options.asksOnce else { return nil }
        let found = try requestAttributes(
            Step(.lookup, in: .existingName), .lookup(directory: place.directory, name: place.name), session, operation, &node, &progress)
        return found.inode
    }

    /// Resolves the parent directory of `path`, and returns it with the last component.
    private mutating func target(
        _ path: FilePath, _ session: SessionContext, _ operation: FileOperation, in scope: Step.Scope = .main, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (directory: InodeID, name: [UInt8]) {
        guard let name = path.name else { throw .refusal(.invalid, operation, "it is the root") }
        let directory = try resolve(path.parent, followLast: true, session, operation, in: scope, &node, &progress).inode
        return (directory, name)
    }

    mutating func allocate(
        _ path: FilePath, _ offset: UInt64, _ length: UInt64, extend: Bool, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {

        let inode = try resolve(path, followLast: true, session, operation, &node, &progress).inode
        if extend { try beginChange(of: inode, at: Step(.call), session, &node, &progress) }
        let request = FileRequest.allocate(inode, offset: offset, length: length, extend: extend)
        let attributes = try requestAttributes(Step(.call), request, session, operation, change: true, &node, &progress)
        if extend { noteSize(of: inode, session.id) { max($0, attributes.size) } }
        confirmReads(session.id, attributes, &node)
        updateCaches(session.id, node) { $0.learn(attributes, now: $1) }
        return .attributes(attributes)
    }
}
