import FileAPI
import NodeCore
import Primitives

/// A client's connections to the holders of its region (`DirectReadClient` in APIClient).
struct HolderConnections {
    /// How long a client waits for one holder before it tries the next, in nanoseconds.
    static let hedgeDelay: Int64 = 100_000_000

    var holderFlows: [Int: Flow] = [:]  // looked up only
    /// Holders that have cost a hedge. They are skipped until they respond again.
    var silentHolders: Set<Int> = []  // looked up only
}

// Direct reads. A holder serves them from its store, without its core. Permits are not modelled.
extension World {
    /// Reads a range of the first file of `layouts`, for a client on the machine `node`. Returns the content, or nil if the client must
    /// use its session, and the nanoseconds until the client has that result.
    mutating func readFromHolders(
        _ wanted: Range<UInt64>, of layouts: ContentLayouts, at node: Int, over links: inout HolderConnections
    ) -> (content: Content?, delay: Int64) {
        var delay: Int64 = 1_000
        guard !layouts.files.isEmpty, let layout = layouts.files[0], let range = layout.clamp(wanted) else { return (nil, delay) }
        var whole = Content(tag: Content.zeroTag, length: UInt64(range.count))
        for located in layout.extents(overlapping: range) {
            let (extent, part) = (located.extent, SpanRead(located, in: range))
            let holders: [Int] = located.holders.map { Self.index(of: layouts.holders[Int($0)].node) }
            let (chunk, took) = readSpan(of: extent.chunk.id, bytes: Int64(part.length), from: holders, at: node, over: &links)
            delay = max(delay, took)
            guard let chunk else {
                statistics.directReadFallbacks += 1
                trace.line(now, "no holder returns \(extent.chunk.id) to a client at n\(node + 1)")
                return (nil, delay)
            }
            let bytes: Content = chunk.slice(UInt64(extent.chunkOffset) + UInt64(part.offset), UInt64(part.length))
            whole = whole.overlaid(bytes, at: extent.offset + UInt64(part.offset) - range.lowerBound)
        }
        statistics.directReads += 1
        statistics.coverage.features.insert(.directReads)
        return (whole, delay)
    }

    /// Tries the client's own machine, then the other holders from the least busy on. Returns the whole chunk, but charges for `bytes`.
    private mutating func readSpan(of id: ChunkID, bytes: Int64, from holders: [Int], at node: Int, over links: inout HolderConnections)
        -> (chunk: Content?, delay: Int64)
    {
        let ranks: [Int64] = holders.map { $0 == node ? -1 : max(now, links.holderFlows[$0]?.lastDeparture ?? 0) }
        let order: [Int] = holders.indices.sorted { (ranks[$0], $0) < (ranks[$1], $1) }
        var delay: Int64 = 0
        for holder in order.map({ holders[$0] }) {
            guard let diskTime = holderDiskTime(holder, for: node) else {
                if links.silentHolders.insert(holder).inserted { delay += HolderConnections.hedgeDelay }
                continue
            }
            links.silentHolders.remove(holder)
            let found: WorldChunk = readThroughCache(id, holder)
            let sent: Int64 = found == .missing ? 0 : bytes
            delay += diskTime + sent / 2
            if holder != node { delay += transferTime(sent, from: holder, to: node, over: &links) }
            guard found != .missing else { continue }
            guard let chunk = contents[id] else { preconditionFailure("a holder has \(id), which was never stored") }
            return (found == .wrong ? Content(tag: .max, length: chunk.length) : chunk, delay)
        }
        return (nil, delay)
    }

    /// Nil if the holder would not respond before the client hedges.
    private func holderDiskTime(_ holder: Int, for node: Int) -> Int64? {
        guard hosts[holder].isUp, !isAsleep(holder), holder == node || isOpenPath(node, holder) else { return nil }
        return hosts[holder].disk.stalledUntil - now < HolderConnections.hedgeDelay ? readDelay(holder) : nil
    }

    /// The request, and the uncompressed reply on the client's own connection. They share the link with the nodes' traffic.
    private mutating func transferTime(_ bytes: Int64, from holder: Int, to node: Int, over links: inout HolderConnections) -> Int64 {
        let (out, back) = (pathIndex(node, holder), pathIndex(holder, node))
        let (requestBytes, replyBytes): (Int64, Int64) = (200, bytes + 4)
        linkBytes[out] += UInt64(requestBytes)
        linkBytes[back] += UInt64(replyBytes)
        let travel: Int64 = paths[out].travel(weather, &chance)
        var flow: Flow = links.holderFlows.removeValue(forKey: holder) ?? Flow()
        let arrival: Int64 = flow.send(replyBytes, &paths[back], now: now, weather, &chance)
        links.holderFlows[holder] = flow
        return travel + arrival - now
    }
}
