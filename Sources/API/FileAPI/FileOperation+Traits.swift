extension FileOperation {
    /// The operation's name in errors, metrics and the API.
    package var name: String { row.name }
    /// Whether it needs write access: a read-only session refuses it.
    package var isChange: Bool { row.traits.contains(.change) }
    /// Whether it leaves files, locks and versions as they are. Opening a file for writing does, although it `isChange`.
    package var changesNothing: Bool { row.traits.contains(.query) }
    /// Whether executing it twice has the same effect as executing it once.
    package var mayBeRepeated: Bool { !row.traits.isDisjoint(with: [.query, .idempotent]) }
    /// Whether only volumes support it.
    package var isForVolumes: Bool { row.traits.contains(.volume) }

    private struct Traits: OptionSet {
        let rawValue: UInt8
        static var change: Traits { Traits(rawValue: 1) }
        static var query: Traits { Traits(rawValue: 2) }
        static var idempotent: Traits { Traits(rawValue: 4) }
        static var volume: Traits { Traits(rawValue: 8) }
    }

    /// The table of operations. It has no default, so that every new operation must be classified.
    private var row: (name: String, traits: Traits) {
        switch self {
        case .stat: ("stat", .query)
        case .lookup(_, let opening): ("lookup", opening.makes ? .change : opening.writes ? [.change, .query] : .query)
        case .list: ("list", .query)
        case .open(_, let mode): ("open", mode == .read ? .query : mode == .write ? [.change, .query] : .change)
        case .read: ("read", .query)
        case .write(_, let offset): ("write", offset == .max ? .change : [.change, .idempotent])
        case .sync: ("sync", .idempotent)
        case .flush: ("flush", .idempotent)
        case .close: ("close", .idempotent)
        case .makeDirectory: ("make_directory", .change)
        case .remove: ("remove", .change)
        case .rename: ("rename", .change)
        case .exchange: ("exchange", .change)
        case .makeNode: ("make_node", .change)
        case .zeroRange: ("zero_range", [.change, .idempotent])
        case .allocate: ("allocate", [.change, .idempotent])
        case .make(_, let object): ("make", object.isMadeOnce ? [.change, .idempotent] : .change)
        case .seek: ("seek", .query)
        case .extents: ("extents", .query)
        case .link: ("link", .change)
        case .symlink: ("symlink", .change)
        case .readLink: ("read_link", .query)
        case .setAttributes: ("set_attributes", [.change, .idempotent])
        case .copy: ("copy", .change)
        case .copyRange: ("copy_range", [.change, .idempotent])
        case .getXattr: ("get_xattr", .query)
        case .setXattr(_, _, _, let rule): ("set_xattr", rule == .either ? [.change, .idempotent] : .change)
        case .removeXattr: ("remove_xattr", .change)
        case .listXattrs: ("list_xattrs", .query)
        case .statistics: ("statistics", .query)
        case .lock: ("lock", .idempotent)
        case .unlock: ("unlock", .idempotent)
        case .testLock: ("test_lock", .query)
        case .client(let request): ("nfs_client", request.isChange ? .change : .query)
        case .commit: ("commit", [.change, .volume])
        case .reload: ("reload", [.query, .volume])
        case .sessionStatus: ("session_status", .query)
        case .history: ("history", [.query, .volume])
        case .diff: ("diff", [.query, .volume])
        case .rollback: ("rollback", [.change, .volume])
        case .conflicts: ("conflicts", [.query, .volume])
        case .resolveConflict(_, let applies): (applies ? "apply_conflict" : "resolve_conflict", [.change, .volume])
        case .configureRetention: ("configure_retention", [.change, .volume])
        case .prune: ("prune", [.change, .volume])
        case .configureQuota: ("configure_quota", .change)
        case .versions(.changeTag): ("tag", [.change, .volume])
        case .versions(.tags), .versions(.tagHistory): ("tags", [.query, .volume])
        case .versions(.snapshots(let change)): change == nil ? ("snapshots", .query) : ("snapshot", .change)
        case .versions: ("watch", [.query, .volume])
        case .clone: ("clone", [])
        case .batch: ("batch", .change)
        case .readFiles: ("read_files", .query)
        case .sequenced(let inner, _): (inner.name, inner.row.traits.union([.volume, .idempotent]))
        case .resume: ("resume", [.idempotent, .volume])
        case .mount(.inView(_, let inner)), .mount(.inEarlierView(_, let inner)), .mount(.keepingOrphan(let inner)):
            (inner.name, inner.row.traits.union(.volume))
        case .mount(.keepViews), .mount(.compare), .mount(.identify): ("mount", [.query, .volume])
        case .mount(.dropOrphan): ("mount", [.change, .idempotent, .volume])
        case .mount(.reclaimLock): ("lock", .idempotent)
        case .mount(.openLockOwner): ("open", .query)
        case .mount(.receipt): ("mount", .query)
        case .mount(.ifNamed(_, let inner)): inner.row
        case .checked(let inner, _, _), .asClient(let inner, _): (inner.name, inner.row.traits.intersection([.change, .query]))
        }
    }
}

extension NewObject {
    /// Whether the verifier lets the file system recognise a repeated request.
    fileprivate var isMadeOnce: Bool { verifier != 0 && (form == .file || form == .directory) }
}
