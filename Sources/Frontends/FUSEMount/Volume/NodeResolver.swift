import FileAPI
import FileService
import Primitives
import Synchronization

/// Decides what a new snapshot of a volume means for each node: it continues, or it is retired. A request resolves its own nodes first,
/// so none depends on when `SnapshotRenewal` gets to them.
final class NodeResolver: Sendable {
    private struct State {
        /// Writers of earlier snapshots do not continue on changed content, because their own changes may have been discarded.
        var firstCarriedEpoch: UInt32 = 0
        /// Ends when a move that may replace the root is done.
        var rootMove: Flight?
    }

    private let volume: CachingSession
    private let inodes: Inodes
    private let state = Mutex(State())

    init(_ volume: CachingSession, inodes: Inodes) { (self.volume, self.inodes) = (volume, inodes) }

    /// Returns when each node belongs to the present snapshot or is retired. At most `MountStep.listLimit` numbers.
    func resolve(_ numbers: [UInt64]) async throws(FileFailure) {
        for attempt in 0..<SessionCalls.attempts {
            let current = volume.current
            let (present, unresolved) = inodes.with { table in
                table.beginMove(to: current)
                return (table.snapshot, numbers.filter(table.isUnresolved).compactMap { table[$0] })
            }
            guard !unresolved.isEmpty else { return }
            do throws(FileFailure) {
                for (old, nodes) in Dictionary(grouping: unresolved, by: \.snapshot) { try await resolve(nodes, from: old, to: present) }
            } catch {
                guard error.has(.sessionMoved) else { throw error }
                try? await Task.sleep(for: .milliseconds(attempt))
            }
        }
        throw .refused(.stale, "use", "a reload interrupted every attempt")
    }

    /// Runs a reload that discards staged changes.
    func discarding<Value>(_ reload: () async throws(FileFailure) -> Value) async throws(FileFailure) -> Value {
        state.withLock { $0.firstCarriedEpoch = .max }
        defer { state.withLock { $0.firstCarriedEpoch = volume.current.epoch } }
        return try await reload()
    }

    /// Runs a reload after which the mounted directory is `root`.
    func replacingRoot(by root: InodeID, _ reload: () async throws(FileFailure) -> Void) async throws(FileFailure) {
        state.withLock { $0.rootMove = Flight() }
        defer { state.withLock { $0.rootMove.take() }?.end() }
        try await reload()
        let current = volume.current
        inodes.with { table in
            table.beginMove(to: current)
            table.replaceRoot(by: root)
        }
    }

    private func resolve(_ nodes: [Node], from old: Snapshot, to new: Snapshot) async throws(FileFailure) {
        if nodes.contains(where: { $0.number == NodeTable.root }) {
            try await state.withLock { $0.rootMove }?.wait(to: "use")
            inodes.with { $0.resolve(NodeTable.root, from: old, to: new, .same, keptReader: nil, mayCarry: false) }
        }
        let nodes = nodes.filter { $0.number != NodeTable.root }
        let compared = nodes.isEmpty ? [] : try await compare(nodes, from: old, to: new)
        let mayCarry = state.withLock { old.epoch >= $0.firstCarriedEpoch } && old.losses == new.losses
        for (index, node) in nodes.enumerated() {
            let fate: NodeTable.Fate
            switch compared?[index] {
            case _ where hasLostHandle(node): fate = .lost
            case .same: fate = .same
            case .gone: fate = .gone
            case .grown where node.writer == nil: fate = try await attributes(of: node, in: new).map(NodeTable.Fate.grown) ?? .gone
            case .changed, .grown: fate = .changed(node.writer == nil ? nil : try await attributes(of: node, in: new))
            case nil: fate = try await infer(node, from: old, to: new)
            }
            let reader = try await keptReader(of: node, fate, in: old)
            inodes.with { $0.resolve(node.number, from: old, to: new, fate, keptReader: reader, mayCarry: mayCarry) }
        }
    }

    /// Nil if the node does not have the old view, as after a failover.
    private func compare(_ nodes: [Node], from old: Snapshot, to new: Snapshot) async throws(FileFailure) -> [ObjectFates.Fate]? {
        guard volume.hasView(old), old.view != new.view else { return nil }
        let value: FileValue
        do throws(FileFailure) {
            value = try await volume.forward(.mount(.compare(nodes.map(\.inode), view: UInt64(old.view)))).outcome.value
        } catch {
            guard error.has(.sessionMoved) else { throw error }
            return nil
        }
        guard case .bytes(let bytes) = value, let result = try? ObjectFates(xdr: bytes), result.fates.count == nodes.count else {
            throw FileValue.unexpected
        }
        guard UInt32(truncatingIfNeeded: result.view) == new.view else {
            // Only a query in a view makes the session notice a move.
            _ = try await attributes(of: nodes[0], in: new)
            throw .moved(.sessionStatus)
        }
        return result.fates
    }

    /// Decides from the attributes alone. Any difference counts as a change, which is safe: it only costs a new node id.
    private func infer(_ node: Node, from old: Snapshot, to new: Snapshot) async throws(FileFailure) -> NodeTable.Fate {
        guard let found = try await attributes(of: node, in: new) else { return .gone }
        let isOnlyRead = node.type == .file && node.opens > 0 && node.writer == nil && node.pending == nil
        if isOnlyRead, old.view != new.view {
            if try await isLeftBehind(node, in: new) { return .gone }
            // The session lets readers continue on a longer file only if it has grown.
            if found.size > node.size { return .grown(found) }
        }
        var known = node.attributes
        // A commit may store the same content in another form.
        known?.allocated = found.allocated
        if node.type != .file || known?.looksLike(found) == true && node.size == found.size { return .same }
        guard node.opens > 0 else { return .changed(found) }
        guard old.view != new.view else { return .edited(found) }
        // The session keeps the content of a file that is open for reading, under the number that the node has.
        return node.writer == nil ? .same : .changed(found)
    }

    /// Whether the session keeps the node's number only for the readers of its old content. Such a number still has attributes.
    private func isLeftBehind(_ node: Node, in snapshot: Snapshot) async throws(FileFailure) -> Bool {
        do throws(FileFailure) {
            _ = try await volume.perform(.listXattrs(path: node.path), payload: nil, in: snapshot)
            return false
        } catch {
            guard !error.has(.sessionMoved), error.code == .stale else { throw error }
            return true
        }
    }

    /// Nil if it no longer exists.
    private func attributes(of node: Node, in snapshot: Snapshot) async throws(FileFailure) -> FileAttributes? {
        do throws(FileFailure) {
            let stat = FileOperation.stat(path: node.path, followLinks: false)
            return try await volume.perform(stat, payload: nil, in: snapshot).outcome.value.attributes()
        } catch {
            guard !error.has(.sessionMoved), error.code == .stale || error.code == .notFound else { throw error }
            return nil
        }
    }

    private func hasLostHandle(_ node: Node) -> Bool {
        guard node.opens > 0, node.snapshot.losses != volume.current.losses else { return false }
        let readers = inodes.with { $0.opens.files.values.filter { $0.node == node.number }.compactMap(\.reader) }
        return (readers + [node.writer].compactMap(\.self)).contains(where: volume.isLost)
    }

    /// A descriptor that both reads and writes has only the writers' handle, which follows the session.
    private func keptReader(of node: Node, _ fate: NodeTable.Fate, in old: Snapshot) async throws(FileFailure) -> HandleID? {
        guard node.writer != nil, node.use.readers > 0 else { return nil }
        switch fate {
        case .same, .grown, .edited, .lost: return nil
        case .changed, .gone: break
        }
        do throws(FileFailure) {
            return try await volume.perform(.open(path: node.path, mode: .read), inEarlier: old).outcome.value.opened().handle
        } catch {
            guard error.isRefusal else { throw error }
            return nil
        }
    }
}

extension FileAttributes {
    /// Whether stat(2) shows the same for both.
    func looksLike(_ other: FileAttributes) -> Bool {
        var other = other
        (other.changeID, other.parent, other.changedFrom, other.born) = (changeID, parent, changedFrom, born)
        return self == other
    }
}
