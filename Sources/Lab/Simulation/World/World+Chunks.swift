import NodeCore
import Primitives

// What upkeep asks of a machine's chunk store: which chunks are there, which nobody has touched for long,
// and that those be deleted.
extension World {
    mutating func perform(_ work: ChunkWork, _ node: Int) {
        switch work {
        case .readRanges(let request, let token): readRanges(request, token, node)
        case .cancelFetch(let token): hosts[node].transfers.removeAll { $0.token == token }
        case .vouch(let chunks, let peer, let group):
            let to = Self.index(of: peer)
            guard hosts.indices.contains(to) else { return }
            let epoch = connections[link(node, to)].epoch
            transmit(
                node, to, bytes: Int64(100 + 40 * chunks.count), isBulk: true, .vouched(from: node, to: to, epoch: epoch, chunks, group))
        case .audit(let chunks, let token): audit(chunks, token, node)
        case .probe(let chunks, let token):
            audit(chunks.filter { chunk in !hosts[node].cached.contains { $0.id == chunk.id } }, token, node)
        case .refusePushes(let group, true): hosts[node].refusedGroups.insert(group)
        case .refusePushes(let group, false): hosts[node].refusedGroups.remove(group)
        case .retainCached(let groups): hosts[node].cached.removeAll { !groups.contains($0.group) }
        case .storeCached(let groups): storeCached(hosts[node].cached.filter { groups.contains($0.group) }.map(\.id), node)
        case .cacheStored(let chunks, let group, let token):
            let stored = chunks.map(\.id).filter { id in !hosts[node].cached.contains { $0.id == id } && read(id, node) == .sound }
            hosts[node].cached = (hosts[node].cached + stored.map { ($0, group) }).suffix(Self.cachedChunks)
            report(.audited(token, missing: []), node)
        case .claim(let chunks, let token):
            storeCached(chunks.map(\.id).filter { id in hosts[node].cached.contains { $0.id == id } }, node)
            if let storage = storage(node) { return report(audit(chunks, token, touches: true, storage), node) }
            for chunk in chunks where hosts[node].disk.holds(chunk.id) && mutant != .vouchIgnored { touch(chunk.id, node) }
            audit(chunks, token, node)
        case .verify(let chunks, let token):
            for chunk in chunks where mutant != .copiesNotRead { _ = read(chunk.id, node) }
            perform(.claim(chunks, token), node)
        case .findTouched(let chunks, let idle, let token):
            let storage = storage(node)
            let touched = chunks.filter { !(storage?.isIdle($0.id, for: idle) ?? isIdle($0.id, idle, node)) }
            report(.audited(token, missing: touched), node)
        case .listIdle(let after, let limit, let idle, let token):
            if after == nil { noteRound(node) }
            guard let page = listIdle(after: after, limit: limit, idle, node) else { return report(.failed(token), node) }
            if mutant == .marksLost, node == 0 { _ = sweep(page.ids, idle, node) }
            report(.idle(token, page.ids, next: page.next), node)
        case .sweep(let ids, let idle, let token):
            guard let step = sweep(ids, idle, node) else { return report(.failed(token), node) }
            report(.swept(token, chunks: step.chunks, bytes: step.bytes), node)
        }
    }

    private mutating func storeCached(_ ids: [ChunkID], _ node: Int) {
        guard !ids.isEmpty, !hosts[node].disk.isFull else { return }
        guard hasSpace(for: ids.reduce(UInt64(0), { $0 + (contents[$1]?.length ?? 0) }), on: node) else { return }
        if let storage = storage(node) {
            let work = WorldWork.chunks(ids.compactMap { id in contents[id].map { (id: id, bytes: $0.encoded) } }, areCopies: true)
            storage.begin(work)
            guard storage.finish(work).isDone else { return }
        }
        for id in ids {
            hosts[node].disk.store(id)
            touch(id, node)
        }
        hosts[node].cached.removeAll { ids.contains($0.id) }
    }

    private func listIdle(after: ChunkID?, limit: Int, _ idle: Duration, _ node: Int) -> (ids: [ChunkID], next: ChunkID?)? {
        if let storage = storage(node) { return storage.idle(after: after, limit: limit, for: idle) }
        let page = hosts[node].disk.names(after: after, limit: limit)
        return (page.filter { isIdle($0, idle, node) }, page.count < limit ? nil : page.last)
    }

    /// Nil where the store fails.
    mutating func sweep(_ ids: [ChunkID], _ idle: Duration, _ node: Int) -> (chunks: UInt64, bytes: UInt64)? {
        let named = namedCopies(among: ids, node)
        guard let step = delete(ids, idle, node) else { return nil }
        statistics.swept += step.chunks
        statistics.checks.count(.content, step.chunks)
        checkSwept(named, node)
        return step
    }

    private mutating func delete(_ ids: [ChunkID], _ idle: Duration, _ node: Int) -> (chunks: UInt64, bytes: UInt64)? {
        if let storage = storage(node) {
            guard let step = storage.sweep(ids, idle: idle) else { return nil }
            trace.line(now, "n\(node + 1) sweeps \(step.chunks) of \(ids.count) chunks")
            return step
        }
        var count: UInt64 = 0
        for id in ids where isIdle(id, idle, node) && hosts[node].disk.holds(id) {
            hosts[node].disk.drop(id)
            hosts[node].touched[id] = nil
            count += 1
            trace.line(now, "n\(node + 1) sweeps \(id)")
        }
        return (count, count * options.chunkBytes)
    }

    mutating func vouched(_ from: Int, _ to: Int, _ epoch: UInt32, _ chunks: [ChunkReference], _ group: GroupID) {
        guard hosts[to].isUp, connections[link(from, to)].epoch == epoch, mutant != .vouchIgnored else { return }
        complete(.chunks(.touched(chunks, group: group)), to, after: 0)
        if let storage = storage(to) { return storage.touch(chunks.map(\.id)) }
        for chunk in chunks where hosts[to].disk.holds(chunk.id) { touch(chunk.id, to) }
    }

    /// Reports a push to the receiver's core. If the sender has abandoned it, its group is unknown.
    mutating func reportPush(_ chunks: [ChunkReference], _ from: Int, _ to: Int, _ token: WaitToken) {
        let group: GroupID? = hosts[from].transfers.first(where: { $0.token == token })?.group
        complete(.chunks(.touched(chunks, group: group)), to, after: 0)
    }

    /// Somebody counts on this chunk from now on, by this machine's own clock.
    func touch(_ chunk: ChunkID, _ node: Int) {
        if let storage = storage(node) { return storage.touch([chunk]) }
        hosts[node].touched[chunk] = hosts[node].clock.local(now)
    }

    private mutating func audit(_ chunks: [ChunkReference], _ token: WaitToken, _ node: Int) {
        if let storage = storage(node) { return report(audit(chunks, token, touches: false, storage), node) }
        report(.audited(token, missing: chunks.filter { !hosts[node].disk.holds($0.id) && !hosts[node].disk.isDecayed($0.id) }), node)
    }

    /// What was there when the process started counts as touched then, as in the live store.
    private func isIdle(_ chunk: ChunkID, _ idle: Duration, _ node: Int) -> Bool {
        if mutant == .sweepWithoutGrace { return true }
        return (hosts[node].touched[chunk] ?? hosts[node].startedAt) < hosts[node].clock.local(now) - idle.inNanoseconds
    }

    private mutating func report(_ report: ChunkReport, _ node: Int) { complete(.chunks(report), node, after: readDelay(node)) }
}
