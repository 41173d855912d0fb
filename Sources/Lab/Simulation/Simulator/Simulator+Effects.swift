import Consensus
import FileServer
import Membership
import NodeCore
import Primitives

// What nodes want done. A new case of `Effect` is handled here, and nowhere else; a new case of
// `Event` gets its number in `Trace`.
extension Simulator {
    mutating func interpret(_ effect: Effect, of node: Int) {
        if world.residency != nil { world.checkResidency(of: effect, from: node) }
        switch effect {
        case .send(let to, let lane, let message, let attachment): world.send(message, attachment, lane, node, to)
        case .gossip(let to, let packet): world.sendDatagram(packet, node, to)
        case .sync(let id, let endpoint, _, let payload): world.beginSync(id, endpoint, payload, node)
        case .answerSync(let token, let payload): world.answerSync(token, payload, node)
        case .join(let endpoint, let request): world.beginJoin(endpoint, request, node)
        case .answerJoin(let token, let reply): world.answerJoin(token, reply, node)
        case .peer(let record): world.follow(record, node)
        case .startTimer(let key, let generation, let at): startTimer(key, generation, at, node)
        case .cancelTimer(let key): world.hosts[node].timers.cancel(key)
        case .persist(let token, let writes): world.persist(token, writes, node)
        case .saveSnapshot(let group, let metadata, let machine): world.saveSnapshot(group, metadata, machine, node)
        case .sendSnapshot(let group, let to, let metadata): world.sendSnapshot(group, metadata, node, World.index(of: to))
        case .saveImage(let group, let image, let token): world.saveImage(image, of: group, token, node)
        case .sendImage(let group, let to, let image): world.sendImage(image, of: group, node, World.index(of: to))
        case .removeGroup(let group, let state): world.remove(group, leaving: state, node)
        case .stageWrite(let stage, let offset, let buffer, _, let token): world.stageWrite(stage, offset, buffer, token, node)
        case .stageBatch(let stage, let buffer, _, let token): world.stageWrite(stage, PackedContent.stageOffset, buffer, token, node)
        case .storeStage(let stage, let inPlace, let limit, _, let token): world.storeStage(stage, inPlace, limit, token, node)
        case .dropStage(let stage): world.hosts[node].stages[stage] = nil
        case .readExtents(let extents, let under, let offset, let length, let token):
            world.readExtents(extents, under, offset, length, token, node)
        case .makeBuffer(let bytes, let token):
            let payload = world.hosts[node].insert(Content(bytes))
            world.complete(.bytesRead(token, payload), node, after: 1_000)
        case .sliceBuffer(let buffer, let offset, let length, let token):
            guard let whole = world.hosts[node].buffers[buffer] else { preconditionFailure("a slice of \(buffer), which was dropped") }
            let payload = world.hosts[node].insert(whole.slice(UInt64(offset), UInt64(length)))
            world.complete(.bytesRead(token, payload), node, after: 1_000)
        case .pushChunks(let chunks, let to, let token, let group): world.pushChunks(chunks, node, World.index(of: to), token, group)
        case .fetchChunks(let chunks, let from, let token, _, let cached):
            world.hosts[node].cacheOrders[token] = cached.chunks.isEmpty ? nil : cached
            world.fetchChunks(chunks, node, World.index(of: from), token)
        case .chunks(let work): world.perform(work, node)
        case .dropBuffer(let buffer): world.hosts[node].buffers[buffer] = nil
        case .compute(let job):
            if let (group, history) = job.discarded { historyChecker.versionsDropped(from: history, of: group, on: node, &world) }
            if let result = job.run() { world.complete(.computed(result), node, after: 20_000_000) }
        case .reply(let request, let reply): replied(request, reply, node)
        case .publish(let notice): noticed(notice, node)
        }
    }

    private mutating func noticed(_ notice: NodeNotice, _ node: Int) {
        world.trace.line(world.now, "n\(node + 1) \(notice)")
        switch notice {
        case .roleChanged(let group, let role, let term, _):
            guard role == "leader" else {
                if role != "follower" { world.failovers.campaigns(node, in: group, at: world.now) { world.hosts[$0].lostAt } }
                return
            }
            world.statistics.checks.count(.election)
            world.unrestUntil = max(world.unrestUntil, world.now)
            raftChecker.checkElection(of: node, in: group, term: term, &world)
            // A machine that was paused may win an election that is long over.
            guard world.operations?.rebuilt.contains(group) == true || term >= world.failovers.newestTerms[group] ?? 0 else { return }
            world.failovers.newestTerms[group] = term
            world.leaderElected(group, node)
        case .groupHalted(let halt): world.violate(halt.hasDiverged ? .convergence : .format, "n\(node + 1) halts \(halt.group): \(halt)")
        case .fault(let text): world.trace.line(world.now, "n\(node + 1) fault: \(text)")
        case .contentLost(let id, let name, let chunks, let files):
            world.trace.line(world.now, "n\(node + 1) no node gives \(chunks) chunks of \(files) files of \(name)")
            world.checkReportedLoss(of: id, on: node)
        case .groupRemoved(let group): raftChecker.checkDeletion(of: group, on: node, &world)
        case .left: world.after(1_000_000, .hasLeft(node: node, life: world.hosts[node].life))
        case .member, .region, .groupStarted, .joined, .joinDelayed, .handedOver, .movePaused, .emptyingTrash, .spaceNeeded,
            .relay, .flappingLink, .disk, .slowDisk, .droppedUndoHistory:
            break
        }
    }

    private mutating func replied(_ request: RequestID, _ reply: Reply, _ node: Int) {
        world.trace.fold(reply.code ^ request.rawValue << 8)
        world.trace.line(world.now, "n\(node + 1) answers \(request): \(reply)".shortened)
        if let change = world.catalogRequests[World.CatalogRequest(node: node, request: request)] {
            return world.catalogReplied(change, reply, node, request)
        }
        world.statistics.checks.count(.answers)
        guard let index = world.hosts[node].requests.removeValue(forKey: request) else {
            return world.violate(.answers, "n\(node + 1) answers \(request) again, or what nobody asked: \(reply)".shortened)
        }
        let buffer: BufferID? = if case .outcome(_, let data) = reply { data } else { nil }
        let data = buffer.flatMap { world.hosts[node].buffers.removeValue(forKey: $0) }
        if index == Self.singleCall { return lastAnswer = (reply, data ?? Content()) }
        if index == NFSServerPool.nfsFront { return nfsServers.nfsFrontAnswered(request, reply, data, node, &world) }
        if index == CutoverRehearsal.caller {
            rehearsal?.answered(request, reply, node, &world)
            return
        }
        if index >= MountPool.first { return mountPool.mountAnswered(index - MountPool.first, request, reply, data, node, &world) }
        if index < 0 { return cellPool.cellAnswered(-1 - index, reply, data, request, node, &world) }
        clientPool.clientAnswered(index, request, reply, data, node, &world)
    }
}
