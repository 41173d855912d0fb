package import Primitives

/// A request that only a mount needs (docs/formats/wire.md#mount-steps).
///
/// A *view* is a snapshot of a volume session, numbered by `SessionStatus.reloads`. A kernel keeps using inodes after its session has
/// moved on, so the node keeps the earlier views that the mount asks for.
package enum MountStep: Hashable, Sendable {
    /// Performs a query if the session still shows this view. Otherwise it fails with `FileFailure.moved`.
    case inView(UInt64, FileOperation)
    /// Performs a query in a view that the session has left. A file that it opens keeps that content.
    case inEarlierView(UInt64, FileOperation)
    /// Keeps these earlier views and all from `from` on, and releases the others. With `followsAppends`, the readers of a file that
    /// has only grown continue in the next view, and `compare` reports it as `grown`.
    case keepViews([UInt64], from: UInt64, followsAppends: Bool = false)
    /// Returns `ObjectFates`: what has become of these objects since `view`.
    case compare([InodeID], view: UInt64)
    /// Returns the number that a file of `view` has in the volume, as a position. The session may show it under another.
    case identify(InodeID, view: UInt64)
    /// A removal or a rename. An object that loses its last name stays in the session as an *orphan*, which no commit publishes.
    case keepingOrphan(FileOperation)
    case dropOrphan(InodeID)
    /// Network file systems: takes over a lock from one of the owners `former` in one step, so that no other client can get it.
    case reclaimLock(HandleID, LockRange, exclusive: Bool, former: [LockOwner])
    /// Network file systems: opens a file for reading without asking the leader, to own locks. The reply has no attributes but the
    /// inode. The handle's first lock fails with `stale` if the file has been removed.
    case openLockOwner(InodeID)
    /// Network file systems: opens a file for writing that the mount had open before a failover, even while the file system drains.
    case reopenWriter(InodeID)
    /// Network file systems: the result of a sequenced change of that session. Fails with `noData` if the change has not been applied,
    /// which is final once the session has a successor.
    case receipt(SessionPredecessor, SequenceMark)
    /// Network file systems: a removal, rename or exchange that fails with `stale` unless the conditions hold.
    case ifNamed([NameCondition], FileOperation)

    /// The most objects or views in one request, and the most former owners.
    package static let (listLimit, ownerLimit) = (1_024, 16)

    /// The operation that it wraps.
    package var operation: FileOperation? {
        switch self {
        case .inView(_, let operation), .inEarlierView(_, let operation), .keepingOrphan(let operation), .ifNamed(_, let operation):
            operation
        case .keepViews, .compare, .identify, .dropOrphan, .reclaimLock, .openLockOwner, .reopenWriter, .receipt: nil
        }
    }

    /// Why it is malformed; nil if it is valid.
    var defect: String? {
        switch self {
        case .inView(_, let operation), .inEarlierView(_, let operation):
            operation.readsView ? nil : "\(operation.name) is not a query of a view"
        case .keepingOrphan(.remove(_, recursive: false)), .keepingOrphan(.rename), .identify, .dropOrphan, .openLockOwner, .reopenWriter,
            .receipt:
            nil
        case .keepingOrphan(let operation): "\(operation.name) cannot leave an orphan"
        case .ifNamed(let names, .remove(_, recursive: false)), .ifNamed(let names, .rename), .ifNamed(let names, .exchange):
            names.count <= NameCondition.limit ? nil : "too many conditions"
        case .ifNamed(_, let operation): "\(operation.name) cannot depend on names"
        case .keepViews(let views, _, _): views.count <= Self.listLimit ? nil : "too many views"
        case .compare(let objects, _): objects.count <= Self.listLimit ? nil : "too many objects"
        case .reclaimLock(_, _, _, let former): former.count <= Self.ownerLimit ? nil : "too many former owners"
        }
    }
}

/// The reply to `MountStep.compare`.
package struct ObjectFates: Hashable, Sendable, XDRCodable {
    package enum Fate: UInt8, Sendable {
        /// The session no longer has an object of that number.
        case gone
        /// It has the same content. Directories count as the same while they exist.
        case same
        case changed
        /// It is longer, and begins with the content that it had. Only for a client that has set `followsAppends`.
        case grown
    }

    /// The view with which they were compared.
    package let view: UInt64
    package let fates: [Fate]

    package init(view: UInt64, fates: [Fate]) { (self.view, self.fates) = (view, fates) }

    package func encode(to writer: inout XDRWriter) {
        writer.write(view)
        writer.write(opaque: fates.map(\.rawValue))
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let (view, bytes) = (try reader.uint64(), try reader.opaque())
        self.init(view: view, fates: bytes.compactMap(Fate.init))
        guard fates.count == bytes.count else { throw .badValue(what: "fate of an object", value: UInt64(bytes.max() ?? 0)) }
    }
}

extension FileOperation {
    /// The operation inside a `MountStep`, or this one.
    package var unwrapped: FileOperation { if case .mount(let step) = self { step.operation ?? self } else { self } }
}
