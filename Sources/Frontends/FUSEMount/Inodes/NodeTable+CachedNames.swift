import FileAPI
import Primitives

/// What the kernel caches of one directory of a network file system, and the state of the directory for which that is valid.
struct CachedNames {
    /// The change attribute up to which the mount has made or noticed every change; 0 if it is unknown.
    var change: UInt64 = 0
    /// The highest change attribute in any reply.
    var seen: UInt64 = 0
    /// This mount's changes in flight. Until they have their replies, a higher change attribute may be theirs.
    var ownChanges = 0
    /// When another host's change was last noticed, by `NodeTable.tick`.
    var expired: UInt64 = 0
    /// The names that the kernel has received since.
    var names: Set<[UInt8]> = []
}

// Notices that another host has changed a directory, as Linux's NFS client does: by a change attribute that the mount's own changes do not
// explain. `NameExpiry` then expires the directory's names in the kernel.
extension NodeTable {
    /// A reply has carried the attributes of a directory.
    mutating func didSeeDirectory(_ number: UInt64, change: UInt64) {
        guard self[number]?.isDirectory == true else { return }
        let seen = max(cachedNames[number]?.seen ?? 0, change)
        cachedNames[number, default: CachedNames()].seen = seen
        judge(number)
    }

    /// Call before a change of these paths is sent. Returns the directories that it can change, for `endChange`.
    mutating func beginChange(of paths: [FilePath]) -> [UInt64] {
        var found: [UInt64] = []
        for path in paths {
            guard let base = number(of: path.base), self[base]?.isDirectory == true else { continue }
            found.append(base)
            if let name = path.name, let named = node(at: Place(parent: base, name: name)), named.isDirectory { found.append(named.number) }
        }
        for number in found { cachedNames[number, default: CachedNames()].ownChanges += 1 }
        return found
    }

    /// `reported` is nil if the change has failed.
    mutating func endChange(of paths: [FilePath], in changing: [UInt64], reported: [DirectoryChange]?) {
        for report in reported ?? [] {
            guard let number = number(of: report.directory) else { continue }
            let known = cachedNames[number]?.change ?? 0
            if report.before > known { expireCachedNames(in: number) }
            cachedNames[number, default: CachedNames()].change = max(known, report.after)
        }
        if reported?.isEmpty == true {
            // The reply was lost, and a receipt does not say what preceded the change.
            for path in paths where path.name != nil { if let number = number(of: path.base) { expireCachedNames(in: number) } }
        }
        for number in changing {
            cachedNames[number]?.ownChanges -= 1
            judge(number)
        }
    }

    /// Whether the reply to a request of that tick may predate another host's change of the node's directory.
    func mayPredateChange(_ number: UInt64, asked: UInt64) -> Bool {
        guard isShared, let parent = nodes[number]?.place?.parent else { return false }
        return asked < cachedNames[parent]?.expired ?? 0
    }

    private mutating func judge(_ number: UInt64) {
        guard let (change, seen, ownChanges) = cachedNames[number].map({ ($0.change, $0.seen, $0.ownChanges) }) else { return }
        guard ownChanges == 0, seen > change else { return }
        cachedNames[number]?.change = seen
        if change != 0 { expireCachedNames(in: number) }
    }

    /// Each name is expired once for each time that the kernel has received it, however often the directory changes.
    private mutating func expireCachedNames(in number: UInt64) {
        let now = tick()
        let names = cachedNames[number]?.names ?? []
        cachedNames[number]?.names = []
        cachedNames[number]?.expired = now
        // Drops the listings that the mount has fetched ahead.
        update(number) { $0.lostName = now }
        if !names.isEmpty { effects.append(.expireDirectory(number, names)) }
    }
}
