import NodeCore
import Placement
import Primitives

// The chunk stores of the hosts: copies from one to another, and what upkeep asks of a store.

extension TestCluster {
    /// False where a chunk is neither here nor there.
    func copy(_ chunks: [ChunkReference], from node: Int, to target: Int) -> Bool {
        for chunk in chunks {
            guard let bytes = hosts[target].chunks[chunk.id] ?? hosts[node].readable(chunk.id) else { return false }
            if regionOf[node] != regionOf[target], hosts[target].chunks[chunk.id] == nil {
                crossings[regionOf[target].name, default: 0] += 1
            }
            hosts[target].chunks[chunk.id] = bytes
            hosts[target].touched[chunk.id] = now
        }
        return true
    }

    /// A lost source is noticed after a while, as a broken connection is.
    func fetch(_ chunks: [ChunkReference], from source: Int, _ token: WaitToken, _ node: Int, _ order: CacheOrder) {
        let host = hosts[node]
        fetchesAsked += 1
        guard hosts[source].isUp, !cut(node, source), !isStarved(node) else {
            post(.chunksFetched(token, missing: chunks.map(\.id)), to: node, after: .seconds(1))
            return
        }
        var came: [FetchedChunk] = []
        var missing: [ChunkID] = []
        for chunk in chunks where host.chunks[chunk.id] == nil {
            guard let bytes = hosts[source].readable(chunk.id) else {
                missing.append(chunk.id)
                continue
            }
            if regionOf[source] != regionOf[node] { crossings[regionOf[node].name, default: 0] += 1 }
            if let group = order.chunks.first(where: { $0.id == chunk.id })?.group {
                host.cached[chunk.id] = (group, bytes)
            } else {
                (host.chunks[chunk.id], host.touched[chunk.id]) = (bytes, now)
            }
            // Half of it, as if it had been compressed.
            came.append(FetchedChunk(chunk.id, sentBytes: UInt32(bytes.count / 2)))
        }
        let time = roundTrip(node, source) + slowness(source)
        if slowness(source) > .zero { host.slowFetches.insert(token) }
        post(.chunks(.arrived(token, came)), to: node, after: time)
        post(.chunksFetched(token, missing: missing), to: node, after: time)
    }

    private func readRanges(_ request: RangeRead, _ token: WaitToken, _ node: Int) {
        var remote: [ChunkID: [UInt8]] = [:]
        for (extent, holder) in zip(request.extents, request.holders) where hosts[node].readable(extent.chunk.id) == nil {
            guard let holder else { continue }
            let source = index(of: holder)
            guard hosts[source].isUp, !cut(node, source), !isStarved(node), slowness(source) < request.timeout else {
                post(.bytesMissing(token, [extent.chunk.id], reason: ""), to: node, after: request.timeout)
                return
            }
            remote[extent.chunk.id] = hosts[source].readable(extent.chunk.id)
        }
        read(request.extents, request.under, request.offset, request.length, token, node, remote: remote)
    }

    func perform(_ work: ChunkWork, _ node: Int) {
        let host = hosts[node]
        switch work {
        case .readRanges(let request, let token): readRanges(request, token, node)
        case .cancelFetch(let token): host.slowFetches.remove(token)
        case .refusePushes(let group, let isRefused): if isRefused { host.refused.insert(group) } else { host.refused.remove(group) }
        case .vouch(let chunks, let to, let group):
            let target = Int(to.rawValue) - 1
            guard !cut(node, target), hosts[target].isUp else { return }
            post(.chunks(.touched(chunks, group: group)), to: target, after: .zero)
            for chunk in chunks where hosts[target].chunks[chunk.id] != nil { hosts[target].touched[chunk.id] = now }
        case .retainCached(let groups): host.cached = host.cached.filter { groups.contains($0.value.group) }
        case .probe(let chunks, let token):
            post(.chunks(.audited(token, missing: chunks.filter { host.readable($0.id) == nil })), to: node, after: .milliseconds(1))
        case .storeCached(let groups): storeCached(host.cached.filter { groups.contains($0.value.group) }.map(\.key), host)
        case .cacheStored(let chunks, let group, let token):
            for chunk in chunks { if let bytes = host.chunks[chunk.id] { host.cached[chunk.id] = (group, bytes) } }
            post(.chunks(.audited(token, missing: [])), to: node, after: .milliseconds(1))
        case .claim(let chunks, let token):
            storeCached(chunks.map(\.id), host)
            for chunk in chunks where host.chunks[chunk.id] != nil { host.touched[chunk.id] = now }
            post(.chunks(.audited(token, missing: chunks.filter { host.chunks[$0.id] == nil })), to: node, after: .milliseconds(1))
        case .verify(let chunks, let token):
            for chunk in chunks { host.quarantineIfCorrupt(chunk.id) }
            host.verified += chunks.count
            perform(.claim(chunks, token), node)
        case .findTouched(let chunks, let idle, let token):
            post(.chunks(.audited(token, missing: chunks.filter { !isIdle($0.id, idle, host) })), to: node, after: .milliseconds(1))
        case .audit(let chunks, let token):
            post(.chunks(.audited(token, missing: chunks.filter { host.chunks[$0.id] == nil })), to: node, after: .milliseconds(1))
        case .listIdle(let after, let limit, let idle, let token):
            let stored = host.chunks.keys.sorted().filter { id in after.map { $0 < id } ?? true }.prefix(limit)
            let found = stored.filter { isIdle($0, idle, host) }
            post(
                .chunks(.idle(token, found, next: stored.count < limit ? nil : stored.last)), to: node, after: .milliseconds(1))
        case .sweep(let ids, let idle, let token):
            var count: UInt64 = 0
            for id in ids where isIdle(id, idle, host) {
                guard host.chunks.removeValue(forKey: id) != nil else { continue }
                count += 1
                swept.append((now, node, id))
            }
            post(.chunks(.swept(token, chunks: count, bytes: count)), to: node, after: .milliseconds(1))
        }
    }

    private func storeCached(_ ids: [ChunkID], _ host: Host) {
        for id in ids { if let entry = host.cached.removeValue(forKey: id) { (host.chunks[id], host.touched[id]) = (entry.bytes, now) } }
    }

    private func isIdle(_ id: ChunkID, _ idle: Duration, _ host: Host) -> Bool {
        // What was there when the node started counts as touched then.
        (host.touched[id] ?? host.started) < now - idle
    }
}
