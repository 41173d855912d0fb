import Catalog
import FileAPI
import FileServer
import Namespace
import NodeCore
import Primitives

// Losses that are legitimate, because faults took more than the cluster promises to survive. The cluster must report them, and only them.
extension World {
    // MARK: Changes

    /// The files of a rebuilt network file system are checked again from what they hold now.
    mutating func resumeHistories() {
        for place in filesystems.indices where filesystems[place].kind == .nfs && filesystems[place].survivingVersion != nil {
            guard let files = newestReplica(of: place).map({ values(in: $0.namespace.tree) }) else { continue }
            histories.resumeFiles(of: place)
            for file in files.keys.sorted() {
                histories.register(place, file, RegisterOperation(kind: .write, value: files[file], began: now - 2, ended: now - 1))
            }
        }
    }

    // MARK: Content

    /// No disk and no cache has the chunk, after a fault took a copy of it. Sweeps are checked when they happen.
    func isLegitimatelyLost(_ chunk: ChunkID) -> Bool {
        guard operations?.losesDisks == true || freedLastCopies.contains(chunk) else { return false }
        return takenCopies[chunk] != nil && !isReachable(chunk)
    }

    /// A machine that was drained and removed has no last intact copy, unless a fault took another after the drain could have verified it.
    mutating func checkDrained(_ node: Int) {
        let last = hosts[node].disk.stored.filter { chunk in !hosts.indices.contains { $0 != node && liesDurably(chunk, $0) } }
        let since = operations?.drainsBegan ?? now
        for (chunk, place) in namedCopies(among: last, node) where !filesystems[place].isGone {
            guard takenCopies[chunk]?.contains(where: { $0.at >= since }) == true else {
                return violate(.content, "n\(node + 1) was removed with the last copy of chunk \(chunk) of \(filesystems[place].name)")
            }
            freedLastCopies.insert(chunk)
        }
    }

    private func isReachable(_ chunk: ChunkID) -> Bool {
        hosts.contains { host in host.isUp && !host.isLeftOut && (liesDurably(chunk, host.index) || host.cached.contains { $0.id == chunk })
        }
    }

    /// The files of a version, or of the present, that cannot be read because of such a chunk.
    func unreadableFiles(of place: Int, at version: UInt64?) -> Set<Int> {
        guard operations?.losesDisks == true || !freedLastCopies.isEmpty, let state = newestReplica(of: place)?.namespace,
            let tree = version == nil ? state.tree : try? state.tree(at: VersionID(version ?? 0)),
            let directory = try? tree.walk(Client.directory, followLast: true),
            let page = try? tree.readDirectory(directory.inode, limit: .max)
        else { return [] }
        let damaged = page.entries.filter { entry in
            let extents = (try? tree.extents(of: entry.inode, in: 0..<UInt64.max, isCut: false)) ?? []
            return extents.contains { isLegitimatelyLost($0.chunk.id) }
        }
        return Set(damaged.compactMap { Int(String(decoding: $0.name.dropFirst(), as: UTF8.self)) })
    }

    /// Reads every chunk that a fault has corrupted, as the nodes' scrubbers do in time.
    mutating func scrub() {
        for chunk in contentLook.order {
            for copy in takenCopies[chunk] ?? [] where copy.isDecay && hosts[copy.node].isUp && !hosts[copy.node].isLeftOut {
                if read(chunk, copy.node) == .missing { complete(.chunks(.decayed), copy.node, after: 0) }
            }
        }
    }

    /// A node has logged that content is lost.
    mutating func checkReportedLoss(of id: FilesystemID, on node: Int) {
        statistics.checks.count(.content)
        guard let record = hosts[node].state.catalogRecord(id), let found = hosts[node].state.contentFindings(of: record.group),
            let intact = found.lacking.filter({ takenCopies[$0] == nil }).min()
        else { return }
        violate(.content, "n\(node + 1) reports chunk \(intact) of \(record.label) as lost, although no fault took a copy")
    }

    /// The leader's findings, if its survey began at or after `time` of the world. Otherwise requests a survey.
    mutating func survey(_ place: Int, since time: Int64) -> ContentFindings? {
        guard let node = leader(of: place), hosts[node].isUp, let id = filesystems[place].id,
            let group = hosts[node].state.catalogRecord(id)?.group
        else { return nil }
        if let found = hosts[node].state.contentFindings(of: group), hosts[node].clock.time(of: found.began.nanoseconds) >= time {
            return found
        }
        complete(.chunks(.survey(group)), node, after: 0)
        return nil
    }

    /// The findings must name exactly the chunks that no reachable machine has, and must not call a single copy redundant.
    mutating func check(_ found: ContentFindings, of place: Int) {
        guard let named = newestReplica(of: place).flatMap({ try? NamedChunks($0.namespace) }) else { return }
        statistics.checks.count(.content, UInt64(named.chunks.count))
        let name = filesystems[place].name
        if let chunk = named.chunks.first(where: { !isReachable($0) && !found.lacking.contains($0) }) {
            return violate(.content, "chunk \(chunk) of \(name) is unreachable, and its leader reports \(found.health.condition)")
        }
        if let chunk = found.lacking.filter(isReachable).min() {
            return violate(.content, "chunk \(chunk) of \(name) is reachable, and its leader reports \(found.health.condition)")
        }
        guard found.health.state == .redundant,
            let single = named.chunks.first(where: { chunk in hosts.count { $0.isUp && $0.disk.holds(chunk) } < 2 })
        else { return }
        violate(.content, "chunk \(single) of \(name) has a single copy, and its leader reports \(found.health.condition)")
    }
}
