import FileAPI
import Primitives
import Synchronization

// Network file systems: a change whose reply was lost is repeated only if the log has no receipt for it.

extension SessionEndpoint {
    /// Begins an attempt at `operation`; nil if it gets no receipt.
    func beginChange(_ operation: FileOperation, writes: Int, _ link: Link) -> SentChanges.Change? {
        guard !isVolume, operation.hasReceipt else { return nil }
        return state.withLock { state in
            guard operation.handle.map({ state.files[$0]?.unflushed.isEmpty == false }) ?? true else { return nil }
            let sender = SessionPredecessor(node: link.nodeID, session: link.session)
            return state.sent.begin(in: sender, at: .current, flush: operation.handle.map { ($0, writes) })
        }
    }

    func endChanges(_ changes: inout [SentChanges.Change]) {
        while let change = changes.popLast() { state.withLock { $0.sent.end(change) } }
    }

    /// The result of `operation` if that attempt has been applied, and nil if it has not. Attributes are the object's present ones.
    func result(of change: SentChanges.Change, _ operation: FileOperation, _ link: Link, _ end: ContinuousClock.Instant?)
        async throws(FileFailure) -> FileValue?
    {
        let recorded: FileValue
        do throws(FileFailure) {
            recorded = try await call(.mount(.receipt(change.sender, change.mark)), nil, link, end).outcome.value
        } catch {
            if error.code == .noData { return nil }
            guard !error.isTransient else { throw error }
            let failure = FileFailure(
                error.code, operation: operation.name, object: operation.object, cause: error.cause, hint: error.hint, reason: error.reason)
            delegate.log("warning: \(failure)")
            throw failure
        }
        guard case .attributes(let attributes) = recorded else { return recorded }
        let object = FilePath(base: attributes.inode, components: [])
        switch operation {
        case .make(_, let new) where new.form == .file:
            return try await call(.open(path: object, mode: .write), nil, link, end).outcome.value
        case .make, .makeNode, .link, .setAttributes, .allocate:
            return .attributes(try await self.attributes(of: object, link, end) ?? attributes)
        default: return .done
        }
    }

    /// Nil if the object no longer exists.
    private func attributes(of object: FilePath, _ link: Link, _ end: ContinuousClock.Instant?) async throws(FileFailure) -> FileAttributes?
    {
        do throws(FileFailure) {
            let value = try await call(.stat(path: object, followLinks: false), nil, link, end).outcome.value
            return if case .attributes(let found) = value { found } else { nil }
        } catch {
            guard error.code == .notFound || error.code == .stale else { throw error }
            return nil
        }
    }

    /// Forgets the writes that a flush has stored although its reply was lost. Sent again, they could undo another host's.
    func dropStoredWrites(of handle: HandleID, _ link: Link) async throws(FileFailure) {
        for change in state.withLock({ $0.sent.flushes(of: handle) }) {
            do throws(FileFailure) {
                let query = FileOperation.mount(.receipt(change.sender, change.mark))
                _ = try await link.node.perform(query, session: link.session, payload: nil, within: .seconds(20))
                state.withLock { $0.didFlush(handle, writes: change.flush?.writes ?? 0) }
            } catch {
                // Without a receipt they are sent again, as NFS sends writes that were not confirmed.
                guard !error.isTransient else { throw error }
            }
        }
    }
}
