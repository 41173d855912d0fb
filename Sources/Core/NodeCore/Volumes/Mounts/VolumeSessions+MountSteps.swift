import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// The steps of `MountStep` on a volume session.
extension VolumeSessions {
    /// Returns nil if the caller is to perform the step's own operation, in the present view.
    mutating func performMountStep(
        _ step: MountStep, _ session: SessionContext, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue? {
        let operation = FileOperation.mount(step)
        guard let present = clients.with(session.id, { $0.volume.reloadsOfMount }) ?? nil else {
            throw .refusal(.invalid, operation, "only a session with keep_numbers accepts this")
        }
        switch step {
        case .inView(let view, _):
            guard view == present else { throw .failure(.moved(operation)) }
            return nil
        case .inEarlierView(let view, let query): return try perform(query, inEarlierView: view, session, &node, &mover, &progress)
        case .keepViews(let views, let first, let followsAppends):
            let released = update(session.id) { $0.earlier.keep(views, from: first, followsAppends: followsAppends) } ?? []
            for tree in released where node.isLarge(tree) { node.discard(tree) }
            return .done
        case .compare(let objects, let number):
            guard let volume = clients[session.id]?.volume, let view = volume.earlier[number] else { throw .failure(.moved(operation)) }
            let fates = objects.map { node.settings.mutant == .changesUnnoticed ? .same : volume.fate(of: $0, since: view) }
            return .bytes(ObjectFates(view: present, fates: fates).xdrBytes)
        case .identify(let shown, let number):
            let volume = clients[session.id]?.volume
            let numbers = number == present ? volume?.numbers : volume?.earlier[number]?.numbers
            guard let inode = volume?.retired[shown]?.inode ?? numbers?.now(shown) else { throw .failure(.moved(operation)) }
            return .position(inode.committed.rawValue)
        case .keepingOrphan, .dropOrphan:
            return try stageOrphanStep(step, session, &node, &progress)
        case .reopenWriter: throw .refusal(.notSupported, operation, "a volume has no write mode")
        case .reclaimLock, .openLockOwner: throw .refusal(.notSupported, operation, "volumes do not support locks across hosts")
        case .receipt: throw .refusal(.notSupported, operation, "volumes keep no receipts")
        case .ifNamed: throw .refusal(.notSupported, operation, "no other client changes the names of a volume's session")
        }
    }

    private mutating func stageOrphanStep(
        _ step: MountStep, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let (operation, context) = (FileOperation.mount(step), node.commandContext(session))
        try takeTurn(operation, session, &node, &progress)
        let failure = update(session.id) { volume -> FileFailure? in
            guard operation.paths.allSatisfy({ volume.use($0.base) }) else { return .moved(operation) }
            if case .dropOrphan(let shown) = step { volume.dropOrphan(shown) }
            guard let change = step.operation?.rebased({ volume.numbers?.now($0) ?? $0 }) else { return nil }
            do throws(FileFailure) { try volume.stageKeepingOrphan(change, context: context) } catch { return error.about(change) }
            return nil
        }
        if let failure = failure ?? nil { throw .failure(failure) }
        return .done
    }

    private mutating func perform(
        _ query: FileOperation, inEarlierView number: UInt64, _ session: SessionContext, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        guard let view = clients[session.id]?.volume.earlier[number], !query.returnsPayload else { throw .failure(.moved(query)) }
        var context = session
        context.view = view.tree
        guard case .open(let path, _) = query.rebased(view.numbers.now) else {
            return try execute(query.rebased(view.numbers.now), context, payload: nil, &node, &mover, &progress)
                .renumbered(view.numbers.first)
        }
        let file = try staged(context, query) { (tree) throws(FileFailure) in try tree.walk(path, followLast: true) }
        guard file.type == .file else { throw .refusal(.wrongKind, query, "it is not a regular file") }
        try refuseIfFull(session, query, node)
        guard let shown = update(session.id, { $0.retire(file.inode, of: view.tree) }) ?? nil else { throw .failure(.moved(query)) }
        return try SessionResumer.reopen(shown, session, &self, &node).renumbered { _ in shown }
    }
}

extension VolumeSession {
    /// Nil unless the session can back a mount.
    fileprivate var reloadsOfMount: UInt64? { numbers != nil && journal == nil ? reloads : nil }

    fileprivate func fate(of shown: InodeID, since view: EarlierViews.View) -> ObjectFates.Fate {
        let (old, new) = (view.numbers.now(shown), numbers?.now(shown) ?? shown)
        guard !isRetired(shown), let before = view.tree.inode(old), let after = self.view.inode(new) else { return .gone }
        guard after.type == .file else { return .same }
        let isUntouched = old == new && before.editID == after.editID && before.changed == after.changed && before.size == after.size
        if earlier.followsAppends, before.size < after.size, view.tree.holdsPrefix(old, of: new, in: self.view) { return .grown }
        return isUntouched || view.tree.holdsSame(old, as: new, in: self.view) ? .same : .changed
    }

    /// Gives a file of an earlier tree a number of its own, under which it can be opened.
    fileprivate mutating func retire(_ inode: InodeID, of tree: NamespaceTree) -> InodeID? {
        guard let shown = numbers?.takeFreshNumber() else { return nil }
        retired[shown] = Retired(tree: tree, inode: inode)
        return shown
    }
}
