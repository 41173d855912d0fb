import Catalog
import FileAPI
import NodeCore
import Primitives

/// The oldest version of a volume that one machine may give a reader who cannot reach the leader.
///
/// Such a reader may get a stale version. But a node never goes back behind a version that it has offered, even after a restart, and a
/// new replica never offers a version from before it joined. A replica whose deletion a crash has undone is not new.
struct ReaderFloor {
    /// A node records a version with its next housekeeping, and then syncs it. In nanoseconds.
    static let grace: Int64 = 3_000_000_000

    private(set) var version: UInt64 = 0
    /// The oldest of the latest offers. It becomes the floor if the machine runs undisturbed for the grace period.
    private var pending: (version: UInt64, since: Int64, life: UInt32)?
    /// The newest version that existed while the machine had no replica.
    private var missed: UInt64 = 0

    private mutating func raise(to version: UInt64) { self.version = max(self.version, version) }

    mutating func noteAbsence(at version: UInt64) { missed = max(missed, version) }

    mutating func noteReplica(isNew: Bool) {
        if isNew { raise(to: missed) }
        missed = 0
    }

    mutating func note(offered: UInt64, by host: Host, at now: Int64) {
        if let pending, pending.life == host.life, max(host.pausedUntil, host.disk.stalledUntil, host.disk.slowUntil) < pending.since,
            !host.disk.isFull,
            host.disk.slowness == 1
        {
            self.pending?.version = min(pending.version, offered)
            guard pending.since + Self.grace <= now else { return }
            raise(to: min(pending.version, offered))
        }
        pending = (offered, now, host.life)
    }
}

extension HistoryChecker {
    func checkReaderFloors(_ world: inout World) {
        // A rebuild may take versions back.
        for place in world.filesystems.indices
        where world.filesystems[place].kind == .volume && world.filesystems[place].survivingVersion == nil {
            guard let id = world.filesystems[place].id else { continue }
            let newest = world.newestHost(of: id).flatMap { node in world.hosts[node].ask { $0.members(of: id) } }
            let group = world.hosts.lazy.filter(\.isUp).compactMap { host in host.ask { $0.catalogRecord(id)?.group } }.first
            for host in world.hosts where host.isUp && !host.isReplaced {
                if host.ask({ $0.version(of: id) }) != nil {
                    host.readerFloors[place]?.noteReplica(isNew: group.map(host.ledger.revived.contains) != true)
                } else if let newest, let group, !newest.nodes.contains(host.id), !host.ledger.storesReplica(of: group) {
                    host.readerFloors[place, default: ReaderFloor()].noteAbsence(at: newest.version.rawValue)
                }
                guard let offered = host.ask({ $0.versionWithoutLeader(of: id) })?.rawValue else { continue }
                world.statistics.checks.count(.volume)
                if let floor = host.readerFloors[place]?.version, offered < floor {
                    world.violate(
                        .volume, "\(world.filesystems[place].name): n\(host.index + 1) offers readers v\(offered), older than v\(floor)")
                    host.readerFloors[place] = nil
                }
                host.readerFloors[place, default: ReaderFloor()].note(offered: offered, by: host, at: world.now)
            }
        }
    }
}
