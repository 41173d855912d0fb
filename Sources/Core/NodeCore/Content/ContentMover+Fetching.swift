import Catalog
import FileAPI
import FileServer
import Membership
import Placement
import Primitives

// Reading content, and fetching the chunks that are missing or corrupt here. `ChunkFetches` deduplicates, batches and hedges the fetches of
// all requests, and falls back to other sources.
extension ContentMover {
    /// Reads a range of a file into a buffer. Missing chunks are fetched first, all together, and cross-region waits are counted.
    /// `isScattered`: the read does not continue an earlier one, so the rest of its chunks is unlikely to be needed.
    mutating func readBytes(
        _ extents: [Extent], under: [UInt8], offset: UInt64, length: UInt32, of group: GroupID, number: Int, isScattered: Bool = false,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> Payload {
        var attempt = 0
        while true {
            let place = Step(.read, number, attempt: attempt)
            let value = try node.step(place, &progress) { node, token in
                node.deferred.append(.readExtents(extents, under: under, offset: offset, length: length, token))
            }
            switch value {
            case .bytes(let payload): return payload
            case .missing(let chunks), .unreachable(let chunks, _):
                let read = RangeRead(extents, under: under, offset: offset, length: length)
                if let payload = try readRanges(
                    read, missing: chunks, of: group, number: number, attempt: attempt, isScattered: isScattered, &node, &progress)
                {
                    return payload
                }
                let references = chunks.compactMap { id in extents.first { $0.chunk.id == id }?.chunk }
                do throws(Interrupt) { try fetch(references, of: group, number: number, attempt: attempt, &node, &progress) } catch {
                    guard case .failure(let failure) = error, case .unreachable(_, let reason) = value else { throw error }
                    throw .failure(
                        FileFailure(
                            failure.code, operation: failure.operation, object: failure.object,
                            cause: "\(reason); no other node supplied it", hint: "check the object store; cached data is still readable"))
                }
                attempt += 1
                guard attempt < (node.isSpread(group) ? 8 : 4) else {
                    throw .failure(
                        FileFailure(
                            .ioError, operation: "read", object: "chunk \(chunks[0].hex)", cause: "it disappeared after it was fetched"))
                }
            default: preconditionFailure("a read ended as \(value)")
            }
        }
    }

    /// Waits until the chunks are on this node. `isBackground`: no reader is waiting. A reader only caches chunks that belong elsewhere.
    mutating func fetch(
        _ chunks: [ChunkReference], of group: GroupID, number: Int, attempt: Int = 0, isBackground: Bool = false,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let place = Step(.fetch, number, attempt: attempt)
        if !progress.hasBegun(place) {
            try requireRegion(of: group, node)
            if attempt == 0, !isBackground || number == 0 {
                try awaitGateways(chunks, of: group, number: number, isBackground: isBackground, &node, &progress)
            }
        }
        // Concurrent reads that exceed the caches evict each other's chunks. If no neighbour has supplied the ranges either,
        // the last resort is a surplus copy, which stays until it is collected.
        let mayCache = !isBackground && attempt < Self.cachedAttempts || progress.background.isGateway
        do throws(Interrupt) {
            // A gateway or relay does not pass the request on to another relay.
            let prefersRelay = !progress.background.isGateway
            try fetch(
                chunks, of: group, place, mayCache: mayCache, prefersRelay: prefersRelay, isBackground: isBackground, &node, &progress)
        } catch {
            guard case .failure(let failure) = error, failure.code == .unavailable,
                try awaitRelay(chunks, of: group, Step(.fetch, number, in: .detour, attempt: 2 * attempt), &node, &progress)
            else { throw error }
            let again = Step(.fetch, number, in: .detour, attempt: 2 * attempt + 1)
            try fetch(chunks, of: group, again, mayCache: mayCache, prefersRelay: false, isBackground: isBackground, &node, &progress)
        }
    }

    private func requireRegion(of group: GroupID, _ node: NodeServices) throws(Interrupt) {
        guard node.scope(of: group).mayHold(node.settings.region) else { throw .failure(node.refusalOfRegion(group, "read")) }
    }

    private mutating func fetch(
        _ chunks: [ChunkReference], of group: GroupID, _ place: Step, mayCache: Bool, prefersRelay: Bool, isBackground: Bool,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        // The region may have been excluded while the request waited for a gateway or a relay.
        if !progress.hasBegun(place) { try requireRegion(of: group, node) }
        let isGateway: Bool = progress.background.isGateway
        _ = try node.step(place, &progress) { node, token in
            var wants = self.wants(chunks, of: group, mayCache: mayCache, prefersRelay: prefersRelay, isBackground: isBackground, node)
            if isGateway { for index in wants.indices { wants[index].servesOthers = true } }
            // The calling request is running, so a fetch that ends immediately is resolved after this run.
            let request = FetchEvent.request(
                ChunkWaiterID(token.rawValue), wants, deadline: node.requests.current.deadline, isBackground: isBackground)
            fetcher.noteWaiter(token, of: group)
            driveFetches(request, isWithinRequest: true, &node)
        }
    }

    /// The region has been excluded. A slow transfer would otherwise store the volume's bytes after they have been collected.
    mutating func cancelFetches(of group: GroupID, _ node: inout NodeServices) {
        for token in fetcher.takeWaiters(of: group) {
            driveFetches(.cancel(ChunkWaiterID(token.rawValue)), &node)
            node.resolve(token, .failed(node.refusalOfRegion(group, "read")))
        }
    }

    /// The sources of each chunk, without duplicates: its targets, nearest first; then the file system's other replicas, which may have
    /// kept what they read; then the remaining nodes. Nodes behind a cut link are left out.
    private func wants(
        _ chunks: [ChunkReference], of group: GroupID, mayCache: Bool, prefersRelay: Bool, isBackground: Bool, _ node: NodeServices
    ) -> [FetchWant] {
        guard let record = node.catalog.filesystem(of: group) else { return chunks.map { FetchWant(chunk: $0, sources: []) } }
        var table = node.regionTable()
        let here = node.settings.region
        for region in table.regions where region != here {
            // Throughput is not measured. A few bulk flows carry about 4 MiB per round trip.
            let roundTrip = table.roundTrip(here, region)
            let rate = UInt64(4 << 20) * 1_000_000 / UInt64(max(1, roundTrip.inNanoseconds / 1_000))
            table.setLink(here, region, RegionLink(roundTrip: roundTrip, bytesPerSecond: min(rate, 125_000_000)))
        }
        let placement = ChunkPlacement(plan: record.plan, policy: record.policy, table: table)
        let plan = FetchPlan(reader: node.settings.id, placement: placement, table: table)
        var others: [FetchSource] = []
        for region in table.nearestFirst(from: here) where record.policy.scope.mayHold(region) {
            // A draining node, or one that had a replica under an earlier plan, may still have the chunk.
            let replicas = record.plan.replicas.filter { $0.region == region }.map(\.node)
            let rest = table.nodes(in: region).map(\.id).filter { !replicas.contains($0) }
            for peer in replicas + rest where peer != node.settings.id {
                others.append(FetchSource(node: peer, link: table.link(here, region), isWideArea: region != here))
            }
        }
        let isStored = record.policy.scope.stores(here)
        // While content moves within the region, replicas and draining nodes may still have it.
        let earlier = others.filter {
            !$0.isWideArea && isStored && (record.plan.contains($0.node) || table.node($0.node)?.acceptsData == false)
        }
        return chunks.map { chunk in
            var sources = plan.sources(of: chunk.id)
            if placement.isSpread {
                let gateway = placement.gateway(of: chunk.id, in: here)
                let near = (isStored ? earlier : others.filter { $0.node == gateway }).filter { source in
                    table.isAlive(source.node) && !sources.contains { $0.node == source.node }
                }
                sources.insert(contentsOf: near, at: sources.firstIndex { $0.isWideArea || !table.isAlive($0.node) } ?? sources.count)
            }
            sources += others.filter { other in !sources.contains { $0.node == other.node } }
            sources.removeAll { !node.mayFetch(from: $0.node, for: group, prefersRelay: prefersRelay) }
            var want = FetchWant(chunk: chunk, sources: sources)
            guard placement.isSpread else { return want }
            if mayCache, !placement.isTarget(node.settings.id, of: chunk.id) { want.cachedFor = group }
            want.servesOthers = !isStored && placement.gateway(of: chunk.id, in: here) == node.settings.id
            want.hedgesAcrossRegions = isStored && !isBackground
            return want
        }
    }

    // MARK: Driving `ChunkFetches`

    /// Handles an event, and resumes the requests whose fetches end. `isWithinRequest`: the waiting request is the one that is running.
    mutating func driveFetches(_ event: FetchEvent, isWithinRequest: Bool = false, _ node: inout NodeServices) {
        for effect in fetcher.handle(event, now: node.now) {
            switch effect {
            case .fetch(let id, let peer, let chunks, let isBackground):
                let token = node.requests.makeToken()
                fetcher.beginTransfer(id, token: token)
                var cached = CacheOrder()
                cached.chunks = chunks.compactMap { chunk in fetcher.fetches.cachedFor(chunk.id).map { (chunk.id, $0) } }
                cached.isNear = !node.isWideArea(peer)
                if cached.isNear { cached.memoryOnly = cached.chunks.map(\.id).filter { !fetcher.fetches.servesOthers($0) } }
                node.deferred.append(.fetchChunks(chunks, from: peer, token, isBackground: isBackground, cached))
            case .cancel(let id):
                guard let token = fetcher.cancelTransfer(id) else { continue }
                node.deferred.append(.chunks(.cancelFetch(token)))
            case .done(let waiter, let costs):
                node.counters.chunksFetchedFromAfar += UInt64(costs.chunksFromAfar)
                endFetch(waiter, .done, costs, later: isWithinRequest, &node)
            case .failed(let waiter, let failure):
                endFetch(
                    waiter, .failed(FileFailure(failure, isFinal: isFinal(failure, node))), FetchCosts(), later: isWithinRequest, &node)
            }
        }
    }

    /// Whether all nodes are up, and each source has replied that it lacks the chunk.
    private func isFinal(_ failure: FetchFailure, _ node: NodeServices) -> Bool {
        guard failure.cause == .noSource || failure.cause == .exhausted, failure.tried.allSatisfy(\.lacksCopy),
            node.routes.relayed.isEmpty
        else { return false }
        let table = node.regionTable()
        return table.regions.allSatisfy { region in table.nodes(in: region).allSatisfy { table.isAlive($0.id) } }
    }

    /// Part of a transfer has arrived. A cancelled transfer may still deliver chunks.
    mutating func chunksArrived(_ token: WaitToken, _ chunks: [FetchedChunk], _ node: inout NodeServices) {
        guard let id = fetcher.transfer(token) else {
            driveFetches(.present(chunks.map(\.id)), &node)
            return
        }
        driveFetches(.arrived(id, chunks), &node)
    }

    /// A transfer has ended. Every requested chunk that is not `missing` has arrived.
    mutating func fetchEnded(_ token: WaitToken, missing: [ChunkID], _ node: inout NodeServices) {
        guard let id = fetcher.endTransfer(token) else { return }
        let lacking = Set(missing)
        let here = fetcher.fetches.pending(id).filter { !lacking.contains($0) }
        if !here.isEmpty { driveFetches(.arrived(id, here.map { FetchedChunk($0, sentBytes: 0) }), &node) }
        if !missing.isEmpty { driveFetches(.missing(id, missing, reason: "it returned no intact copy"), &node) }
        driveFetches(.ended(id, failure: nil), &node)
    }

    mutating func armFetchTimer(_ node: inout NodeServices) { fetcher.armTimer(into: &node.effects) }

    mutating func fetchTimerFired(_ node: inout NodeServices) {
        fetcher.timerFired()
        driveFetches(.tick, &node)
    }

    func fetchProgress(of token: WaitToken) -> FetchProgress? { fetcher.fetches.progress(of: ChunkWaiterID(token.rawValue)) }

    private func endFetch(_ waiter: ChunkWaiterID, _ value: StepValue, _ costs: FetchCosts, later: Bool, _ node: inout NodeServices) {
        let token = WaitToken(waiter.rawValue)
        if later {
            node.requests.resolveLater(token, value)
        } else {
            node.resolve(token, value, cost: OperationCost(costs), wait: node.endedWait(costs))
        }
    }

    /// Fetches those of the chunks that are not stored here, and returns once they are durable.
    mutating func fetchMissing(_ chunks: [ChunkReference], of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        if let wanted = try claim(chunks, of: group, verifies: false, &node, &progress) {
            try fetchDurably(wanted, of: group, &node, &progress)
        }
    }

    /// Keeps the stored ones from garbage collection, and returns the others; nil if all are stored.
    func claim(_ chunks: [ChunkReference], of group: GroupID, verifies: Bool, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt) -> [ChunkReference]?
    {
        node.touches.record(chunks, for: group, now: node.now)
        let value = try node.step(Step(.read), &progress) { node, token in
            node.deferred.append(.chunks(verifies ? .verify(chunks, token) : .claim(chunks, token)))
        }
        guard case .missing(let absent) = value else { return nil }
        let gone = Set(absent)
        return chunks.filter { gone.contains($0.id) }
    }

    /// A fetched chunk is readable before it is durable, so the store is queried again. Chunks that no node has are left in `progress`.
    mutating func fetchDurably(_ wanted: [ChunkReference], of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        let unavailable = try fetchEach(wanted, of: group, &node, &progress)
        progress.background.endFetch(unavailable: unavailable)
        let nowhere = Set(unavailable)
        let arrived = wanted.filter { !nowhere.contains($0.id) }
        guard !arrived.isEmpty else { return }
        var kept = try node.step(Step(.read, 1), &progress) { node, token in node.deferred.append(.chunks(.claim(arrived, token))) }
        if case .missing(let cached) = kept {
            // The fetch may have joined a reader's, which only fills the cache.
            try fetch(arrived.filter { cached.contains($0.id) }, of: group, number: 0, attempt: 1, isBackground: true, &node, &progress)
            kept = try node.step(Step(.read, 2), &progress) { node, token in node.deferred.append(.chunks(.claim(arrived, token))) }
        }
        guard case .missing(let lost) = kept else { return }
        throw .failure(
            FileFailure(
                .ioError, operation: "copy", object: "chunk \(lost[0].hex)", cause: "the disk lost it before it was durable",
                hint: "it will be copied again"))
    }

    /// Fetches the chunks, and returns those that no node could supply.
    private mutating func fetchEach(
        _ wanted: [ChunkReference], of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> [ChunkID] {
        do throws(Interrupt) {
            try fetch(wanted, of: group, number: 0, isBackground: true, &node, &progress)
            return []
        } catch {
            guard case .failure = error else { throw error }
        }
        // Some chunks are unavailable. Fetching each separately identifies them, and lets the others arrive.
        var lacking: [ChunkID] = []
        var isWaiting = false
        var failed: Interrupt?
        for (position, chunk) in wanted.enumerated() {
            do throws(Interrupt) {
                try fetch([chunk], of: group, number: 1 + position, isBackground: true, &node, &progress)
            } catch {
                switch error {
                case .waiting: isWaiting = true
                case .failure(let failure): if failure.code == .unavailable { lacking.append(chunk.id) } else { failed = error }
                }
            }
        }
        if isWaiting { throw .waiting }
        if let failed { throw failed }
        return lacking
    }

    /// Attaches a file's bytes to the reply, from inline content or from chunks.
    mutating func deliver(
        _ content: ReadContent, offset: UInt64, of group: GroupID, number: Int = 0, isScattered: Bool = false, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        switch content {
        case .nothing(let end): return .data(length: 0, endOfFile: end)
        case .inline(let bytes, let end):
            let value = try node.step(Step(.buffer, number), &progress) { node, token in node.deferred.append(.makeBuffer(bytes, token)) }
            guard case .bytes(let payload) = value else { preconditionFailure("a buffer ended as \(value)") }
            progress.attachment = payload
            return .data(length: payload.length, endOfFile: end)
        case .extents(let extents, let under, let length, let end):
            let payload = try readBytes(
                extents, under: under, offset: offset, length: length, of: group, number: number, isScattered: isScattered, &node, &progress
            )
            progress.attachment = payload
            return .data(length: payload.length, endOfFile: end)
        }
    }

    mutating func performReadahead(
        _ group: GroupID, _ chunks: [ChunkReference], isBackground: Bool = false, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let value = try node.step(Step(.read), &progress) { node, token in node.deferred.append(.chunks(.probe(chunks, token))) }
        guard case .missing(let absent) = value else { return }
        let gone = Set(absent)
        let wanted = chunks.filter { gone.contains($0.id) }
        if !wanted.isEmpty { try fetch(wanted, of: group, number: 0, isBackground: isBackground, &node, &progress) }
    }

    func mayReadAhead(_ node: NodeServices) -> Bool { fetcher.mayReadAhead && !node.requests.isFull }

    /// Requires `mayReadAhead`.
    mutating func beginReadahead(_ chunks: [ChunkReference], of group: GroupID, _ node: inout NodeServices) {
        fetcher.beginReadahead()
        _ = node.startTask(.readAhead(group, chunks), within: .seconds(30))
    }

    mutating func endReadahead() { fetcher.endReadahead() }
}

extension OperationCost {
    init(_ costs: FetchCosts) {
        self.init(
            wideAreaRoundTrips: UInt32(clamping: costs.wideAreaRoundTrips), wideAreaBytes: costs.wideAreaBytes,
            chunksFromRegion: UInt32(clamping: costs.chunksFromRegion), chunksFromAfar: UInt32(clamping: costs.chunksFromAfar))
    }
}

extension FileFailure {
    init(_ failure: FetchFailure, isFinal: Bool = false) {
        let hint =
            failure.cause == .busy
            ? "try again" : isFinal ? ReleasedText.noIntactCopy : "restart the nodes that store it, or run `atoll check`"
        self.init(
            failure.cause == .busy ? .overloaded : .unavailable, operation: "read",
            object: failure.chunk.map { "chunk \($0.hex)" } ?? "content", cause: failure.words, hint: hint,
            reason: isFinal && failure.cause != .busy ? .noIntactCopy : nil)
    }
}

extension FetchFailure {
    /// Like `description`, without the chunk's id.
    var words: String {
        let list = tried.map { "\($0.node) \($0.reason)" }.joined(separator: ", ")
        return switch cause {
        case .noSource: "no node is known to hold it"
        case .exhausted: "no node returned an intact copy (\(list))"
        case .deadline: "the fetch timed out (\(list.isEmpty ? "waiting for the first node" : list))"
        case .busy: "too many chunks are being fetched already"
        }
    }
}
