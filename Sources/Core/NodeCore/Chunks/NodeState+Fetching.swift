import Catalog
import FileAPI
import Membership
import Placement
import Primitives

// Reading content: from what is here, and where something is missing or has decayed, from whoever
// has it. Fetches of all requests go through one machine: one flight for each chunk, batches, hedges
// and other sources are its business (`ChunkFetches`).

extension NodeState {
    /// Bytes of a file as a buffer; chunks that are not here are fetched first, all of them together,
    /// and waits for another region are counted.
    mutating func readBytes(
        _ extents: [Extent], under: [UInt8], offset: UInt64, length: UInt32, of group: GroupID, number: Int,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> Payload {
        var attempt = 0
        while true {
            let place = Step(.read, number, attempt: attempt)
            let value = try step(place, &progress) { node, token in
                node.deferred.append(.readExtents(extents, under: under, offset: offset, length: length, token))
            }
            switch value {
            case .bytes(let payload): return payload
            case .missing(let chunks), .unreachable(let chunks, _):
                let references = chunks.compactMap { id in extents.first { $0.chunk.id == id }?.chunk }
                do throws(Interrupt) { try fetch(references, of: group, number: number, attempt: attempt, &progress) } catch {
                    guard case .failure(let failure) = error, case .unreachable(_, let reason) = value else { throw error }
                    throw .failure(
                        FileFailure(
                            failure.code, operation: failure.operation, object: failure.object,
                            cause: "\(reason); no other node supplied it",
                            hint: "check the object store; cached data is still readable"))
                }
                attempt += 1
                guard attempt < (isSpread(group) ? 8 : 4) else {
                    throw .failure(
                        FileFailure(
                            .ioError, operation: "read", object: "chunk \(chunks[0].hex)", cause: "it disappeared after it was fetched"))
                }
            default: preconditionFailure("a read ended as \(value)")
            }
        }
    }

    /// Waits until these chunks are here. `isBackground`: no reader does. For a reader, chunks that belong elsewhere are only cached.
    mutating func fetch(
        _ chunks: [ChunkReference], of group: GroupID, number: Int, attempt: Int = 0, isBackground: Bool = false,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let place = Step(.fetch, number, attempt: attempt)
        if !progress.hasBegun(place) {
            guard scope(of: group).mayHold(settings.region) else { throw .failure(refusalOfRegion(group, "read")) }
            if attempt == 0, !isBackground || number == 0 {
                try awaitGateways(chunks, of: group, number: number, isBackground: isBackground, &progress)
            }
        }
        // Concurrent reads that exceed the caches evict each other's chunks. A surplus copy stays until it is collected.
        let mayCache = !isBackground && attempt < 3 || progress.background.isGateway
        _ = try step(place, &progress) { node, token in
            let wants = node.wants(chunks, of: group, mayCache: mayCache, isBackground: isBackground)
            // The request that asks is being run; what ends at once ends after it.
            let request = FetchEvent.request(
                ChunkWaiterID(token.rawValue), wants, deadline: node.requests.current.deadline, isBackground: isBackground)
            node.fetcher.noteWaiter(token, of: group)
            node.driveFetches(request) { state, token, value, _ in state.requests.resolveLater(token, value) }
        }
    }

    /// The region has been excluded. A slow transfer would otherwise store the volume's bytes after they have been collected.
    mutating func cancelFetches(of group: GroupID) {
        for token in fetcher.takeWaiters(of: group) {
            driveFetches(.cancel(ChunkWaiterID(token.rawValue)))
            resolve(token, .failed(refusalOfRegion(group, "read")))
        }
    }

    /// Where each chunk may be had: nodes that placement wants it on, nearest first, then the other
    /// replicas of the file system, which may have kept what they read, and the nodes beside them: all
    /// members in the end, each once.
    private func wants(_ chunks: [ChunkReference], of group: GroupID, mayCache: Bool, isBackground: Bool) -> [FetchWant] {
        guard let record = catalog.filesystem(of: group) else { return chunks.map { FetchWant(chunk: $0, sources: []) } }
        var table = regionTable()
        let here = settings.region
        for region in table.regions where region != here {
            // Nobody has measured throughput: 4 MiB each round trip is what a few flows of bulk transfer carry.
            let roundTrip = table.roundTrip(here, region)
            let rate = UInt64(4 << 20) * 1_000_000 / UInt64(max(1, roundTrip.inNanoseconds / 1_000))
            table.setLink(here, region, RegionLink(roundTrip: roundTrip, bytesPerSecond: min(rate, 125_000_000)))
        }
        let placement = ChunkPlacement(plan: record.plan, policy: record.policy, table: table)
        let plan = FetchPlan(reader: settings.id, placement: placement, table: table)
        var others: [FetchSource] = []
        for region in table.nearestFirst(from: here) where record.policy.scope.mayHold(region) {
            // One that drains, or had a replica under an earlier plan, may still hold it.
            let replicas = record.plan.replicas.filter { $0.region == region }.map(\.node)
            let rest = table.nodes(in: region).map(\.id).filter { !replicas.contains($0) }
            for node in replicas + rest where node != settings.id {
                others.append(FetchSource(node: node, link: table.link(here, region), isWideArea: region != here))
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
            var want = FetchWant(chunk: chunk, sources: sources)
            guard placement.isSpread else { return want }
            if mayCache, !placement.isTarget(settings.id, of: chunk.id) { want.cachedFor = group }
            want.hedgesAcrossRegions = isStored && !isBackground
            return want
        }
    }

    // MARK: The machine

    /// Hands an event to the fetches. Requests that end by it go on.
    mutating func driveFetches(_ event: FetchEvent) {
        driveFetches(event) { state, token, value, costs in
            state.resolve(token, value, cost: OperationCost(costs), wait: state.endedWait(costs))
        }
    }

    private mutating func driveFetches(_ event: FetchEvent, end: (inout NodeState, WaitToken, StepValue, FetchCosts) -> Void) {
        for effect in fetcher.handle(event, now: now) {
            switch effect {
            case .fetch(let id, let node, let chunks, let isBackground):
                let token = requests.makeToken()
                fetcher.beginTransfer(id, token: token)
                var cached = CacheOrder()
                cached.chunks = chunks.compactMap { chunk in fetcher.fetches.cachedFor(chunk.id).map { (chunk.id, $0) } }
                cached.isNear = !isWideArea(node)
                deferred.append(.fetchChunks(chunks, from: node, token, isBackground: isBackground, cached))
            case .cancel(let id):
                guard let token = fetcher.cancelTransfer(id) else { continue }
                deferred.append(.chunks(.cancelFetch(token)))
            case .done(let waiter, let costs):
                counters.chunksFetchedFromAfar += UInt64(costs.chunksFromAfar)
                end(&self, WaitToken(waiter.rawValue), .done, costs)
            case .failed(let waiter, let failure):
                end(&self, WaitToken(waiter.rawValue), .failed(FileFailure(failure, isFinal: isFinal(failure))), FetchCosts())
            }
        }
    }

    /// Whether all nodes are up, and each source has replied that it lacks the chunk.
    private func isFinal(_ failure: FetchFailure) -> Bool {
        guard failure.cause == .noSource || failure.cause == .exhausted, failure.tried.allSatisfy(\.lacksCopy)
        else { return false }
        let table = regionTable()
        return table.regions.allSatisfy { region in table.nodes(in: region).allSatisfy { table.isAlive($0.id) } }
    }

    /// A part of a transfer is here. One that was cancelled may go on bringing something.
    mutating func chunksArrived(_ token: WaitToken, _ chunks: [FetchedChunk]) {
        guard let id = fetcher.transfer(token) else {
            driveFetches(.present(chunks.map(\.id)))
            return
        }
        driveFetches(.arrived(id, chunks))
    }

    /// A transfer is over; what it was asked for and is not missing is here.
    mutating func fetchEnded(_ token: WaitToken, missing: [ChunkID]) {
        guard let id = fetcher.endTransfer(token) else { return }
        let lacking = Set(missing)
        let here = fetcher.fetches.pending(id).filter { !lacking.contains($0) }
        if !here.isEmpty { driveFetches(.arrived(id, here.map { FetchedChunk($0, sentBytes: 0) })) }
        if !missing.isEmpty { driveFetches(.missing(id, missing, reason: "it returned no intact copy")) }
        driveFetches(.ended(id, failure: nil))
    }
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
            failure.cause == .busy ? "try again" : isFinal ? Wording.noIntactCopy : "restart the nodes that store it, or run `atoll check`"
        self.init(
            failure.cause == .busy ? .overloaded : .unavailable, operation: "read",
            object: failure.chunk.map { "chunk \($0.hex)" } ?? "content", cause: failure.words, hint: hint)
    }
}

extension FetchFailure {
    /// As `description`, without the name of the chunk.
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
