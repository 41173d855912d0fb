package import FileAPI
package import Namespace
import Primitives

// Turning changes of a batch into one log command of a network file system.

extension NamespaceOperation {
    /// A command that always fails with `conflict`, because no inode has change counter 0. It uses up a stamp without changing anything.
    package static var refusal: NamespaceOperation { .setAttributes(inode: .root, patch: AttributePatch(ifChangeID: 0)) }

    /// The same command with each inode replaced. Only for the commands that a batch is made of.
    fileprivate func replacingInodes(_ map: (InodeID) -> InodeID) -> NamespaceOperation {
        switch self {
        case .makeDirectory(let parent, let name, let mode, let verifier):
            .makeDirectory(parent: map(parent), name: name, mode: mode, verifier: verifier)
        case .makeSymlink(let parent, let name, let target): .makeSymlink(parent: map(parent), name: name, target: target)
        case .link(let inode, let parent, let name): .link(inode: map(inode), parent: map(parent), name: name)
        case .remove(let parent, let name): .remove(parent: map(parent), name: name)
        case .rename(let from, let to, let how):
            .rename(
                from: EntryName(directory: map(from.directory), name: from.name),
                to: EntryName(directory: map(to.directory), name: to.name), how: how)
        case .setAttributes(let inode, let patch): .setAttributes(inode: map(inode), patch: patch)
        case .setXattr(let inode, let name, let value, let how): .setXattr(inode: map(inode), name: name, value: value, how: how)
        default: self
        }
    }
}

extension NamespaceState {
    /// One atomic command with the effect of all the changes in order. `contents` has one element for each change.
    ///
    /// Each path is resolved in a copy of the tree to which the earlier changes have been applied. Throws if a change fails there, or needs
    /// an inode whose number is not known before the log applies the command.
    package func entry(for changes: ArraySlice<ChangeBatch.Change>, contents: ArraySlice<FileContent>, context: CommandContext)
        throws(FileFailure) -> NamespaceOperation
    {
        if changes.count == 1, let change = changes.first, let content = contents.first {
            let command = try tree.command(for: change.action, content)
            guard case .batch(let parts) = command else { return command }
            return try Self.batch(parts)
        }
        let lastResolved = changes.lastIndex { !$0.action.isPut } ?? changes.startIndex
        var copy = self
        var created: InodeID?
        var commands: [NamespaceOperation] = []
        for (position, content) in zip(changes.indices, contents) {
            let command = try copy.tree.command(for: changes[position].action, content)
            var parts = [command]
            if case .batch(let several) = command { parts = several }
            var isExpressible = true
            for part in parts {
                commands.append(
                    part.replacingInodes { inode in
                        if inode == .lastCreated || contains(inode) { return inode }
                        if inode != created { isExpressible = false }
                        return .lastCreated
                    })
            }
            guard isExpressible else { throw Self.needsSeveralEntries }
            guard position < lastResolved else { continue }
            switch copy.apply(command, context: context) {
            case .failure(let error): throw FileFailure(error)
            case .success(.batch(let replies)): created = replies.last?.object?.id ?? created
            case .success(let reply): if let object = reply.object, object.created { created = object.id }
            }
        }
        return try Self.batch(commands)
    }

    private static func batch(_ commands: [NamespaceOperation]) throws(FileFailure) -> NamespaceOperation {
        guard commands.count <= NamespaceLimits.batchOperations else { throw needsSeveralEntries }
        return .batch(commands)
    }

    private static var needsSeveralEntries: FileFailure {
        FileFailure(.tooLarge, operation: "batch", object: "changes", cause: "they do not fit one log entry", hint: "send them one by one")
    }
}

extension NamespaceTree {
    fileprivate func command(for action: ChangeBatch.Action, _ content: FileContent) throws(FileFailure) -> NamespaceOperation {
        switch action {
        case .put(let path, _, let mode, let modified, let refuseExisting):
            return .putFile(
                PutFile(
                    base: path.base, path: path.bytes, content: content, mode: mode, modified: modified, createParents: true,
                    exclusive: refuseExisting))
        case .operation(let operation) where action.suitsNetworkFileSystems: return try change(for: operation)
        default: throw FileFailure(.notSupported, operation: "batch", object: "change", cause: "only volumes support it")
        }
    }
}
