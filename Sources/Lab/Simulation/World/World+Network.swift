import Consensus
import Membership
import NodeCore
import Primitives
import Workloads

// Connections and datagrams between machines.
extension World {
    func link(_ from: Int, _ to: Int) -> Int { from * hosts.count + to }
    /// As `Path.all` has them.
    func pathIndex(_ from: Int, _ to: Int) -> Int { pathBetween[link(from, to)] }

    /// Bytes from one region to another, or within one, by their places in the map.
    func bytesSent(_ from: Int, _ to: Int) -> UInt64 {
        linkBytes[from * regionCount + to] + (from == to ? linkBytes[regionCount * regionCount + from] : 0)
    }

    /// No packet gets through in that direction.
    func isCut(_ from: Int, _ to: Int) -> Bool { cuts[from * hosts.count + to] > 0 }
    /// Whether `a` can have a connection to `b`, which needs both directions.
    func isOpenPath(_ a: Int, _ b: Int) -> Bool { !isCut(a, b) && !isCut(b, a) && !hosts[b].hasClosedPorts }

    // MARK: Messages

    mutating func send(_ message: Message, _ attachment: BufferID?, _ lane: Lane, _ from: Int, _ node: NodeID) {
        let to = Self.index(of: node)
        guard hosts.indices.contains(to) else { return }
        var message = message
        if options.encodes {
            guard let decoded = try? Message(xdr: message.xdrBytes) else {
                return violate(.format, "n\(from + 1) sends what cannot be read: \(message)".shortened)
            }
            message = decoded
        }
        if let mutant { message = mutant.altered(message) }
        checkReadable(message, from: from, to)
        let content = attachment.flatMap { hosts[from].buffers[$0] }
        let bytes = message.approximateBytes + Int64(content?.length ?? 0)
        statistics.messages += 1
        transmit(
            from, to, bytes: bytes, isBulk: lane == .bulk,
            .message(from: from, to: to, epoch: connections[link(from, to)].epoch, message, attachment: content))
    }

    /// Puts something on a connection, if there is one; false where there is none.
    @discardableResult
    mutating func transmit(_ from: Int, _ to: Int, bytes: Int64, isBulk: Bool, _ action: Action) -> Bool {
        let place = link(from, to)
        guard connections[place].state == .open else { return false }
        if connections[place].stalledSince != nil || !isOpenPath(from, to) {
            if connections[place].stalledSince == nil {
                connections[place].stalledSince = now
                after(200_000_000, .retransmit(from: from, to: to, epoch: connections[place].epoch, attempt: 1))
            }
            guard connections[place].stalled.count < Connection.stalledMax else { return false }
            connections[place].stalled.append((bytes, isBulk, action))
            return true
        }
        let path = pathIndex(from, to)
        linkBytes[path] += UInt64(bytes)
        let isPush = if case .chunksArrived(_, _, _, _, _, _, true) = action { true } else { false }
        let arrival =
            isBulk
            ? connections[place].sendBulk(
                bytes, &paths[path], isLocal: hosts[from].place == hosts[to].place, isPush: isPush, now: now, weather, &chance)
            : connections[place].control.send(bytes, &paths[path], now: now, weather, &chance)
        if isBulk, arrival > connections[place].lastBulkArrival { connections[place].lastBulkArrival = arrival }
        heap.push(action, at: arrival)
        return true
    }

    /// TCP tries again until an unanswered ping closes the connection, which takes the transport 3 to 6 s.
    mutating func retransmit(_ from: Int, _ to: Int, _ epoch: UInt32, _ attempt: Int) {
        let place = link(from, to)
        guard connections[place].epoch == epoch, connections[place].state == .open, let since = connections[place].stalledSince else {
            return
        }
        if isOpenPath(from, to) {
            let waiting = connections[place].stalled
            connections[place].stalled = []
            connections[place].stalledSince = nil
            for item in waiting { transmit(from, to, bytes: item.bytes, isBulk: item.isBulk, item.action) }
        } else if now - since > 3_000_000_000 + Int64(chance.below(3_000)) * 1_000_000 {
            lose(from, to)
        } else {
            after(200_000_000 << Int64(min(attempt, 2)), .retransmit(from: from, to: to, epoch: epoch, attempt: attempt + 1))
        }
    }

    // MARK: Connections

    /// The host wants a connection to a member, or no longer.
    mutating func follow(_ record: MemberRecord, _ node: Int) {
        let to = Self.index(of: record.id)
        guard hosts.indices.contains(to), to != node else { return }
        let place = link(node, to)
        connections[place].isWanted = record.status.isPresent
        if record.status == .alive, connections[place].state == .closed {
            connections[place].state = .dialling
            after(0, .dial(from: node, to: to))
        }
    }

    mutating func dial(_ from: Int, _ to: Int) {
        let place = link(from, to)
        guard hosts[from].isUp, connections[place].state == .dialling else { return }
        guard connections[place].isWanted else { return connections[place].state = .closed }
        if hosts[to].isUp, isOpenPath(from, to), speaks(from, to) {
            after(paths[pathIndex(from, to)].hello, .opened(from: from, to: to))
        } else {
            // The transport reports each attempt that fails. Across a cut, that is how a node that has restarted learns of it.
            if hosts[to].isUp, !isOpenPath(from, to) { complete(.peerLost(hosts[to].id), from, after: 0) }
            after(Int64(500 + chance.below(500)) * 1_000_000, .dial(from: from, to: to))
        }
    }

    mutating func opened(_ from: Int, _ to: Int) {
        let place = link(from, to)
        guard hosts[from].isUp, connections[place].state == .dialling else { return }
        guard hosts[to].isUp, isOpenPath(from, to), speaks(from, to) else { return after(500_000_000, .dial(from: from, to: to)) }
        connections[place].open()
        complete(.peerConnected(hosts[to].id), from, after: 0)
        complete(.peerAccepted(hosts[from].id), to, after: 0)
    }

    /// A connection is gone; who made it hears of it and dials again.
    mutating func lose(_ from: Int, _ to: Int) {
        let place = link(from, to)
        guard connections[place].state == .open else { return }
        connections[place].close()
        for node in [from, to] where hosts[node].isUp { failTransfers(of: node, with: node == from ? to : from) }
        guard hosts[from].isUp else { return }
        complete(.peerLost(hosts[to].id), from, after: 0)
        if connections[place].isWanted {
            connections[place].state = .dialling
            after(Int64(50 + chance.below(950)) * 1_000_000, .dial(from: from, to: to))
        }
    }

    /// A process is gone: its own connections at once, those of others when they notice.
    mutating func dropConnections(of node: Int, isSudden: Bool) {
        for other in hosts.indices where other != node {
            let mine = link(node, other)
            connections[mine].close()
            connections[mine].isWanted = false
            let theirs = link(other, node)
            guard connections[theirs].state == .open else { continue }
            // A process that ends resets its connections; a machine that ends lets pings go unanswered.
            let notice = isSudden ? Int64(3_000 + chance.below(4_000)) * 1_000_000 : paths[pathIndex(node, other)].delay + 1_000_000
            after(notice, .lost(from: other, to: node, epoch: connections[theirs].epoch))
        }
    }

    // MARK: Datagrams

    mutating func sendDatagram(_ packet: Boxed<SWIMPacket>, _ from: Int, _ endpoint: Endpoint) {
        let to = Int(endpoint.port) - 1
        guard hosts.indices.contains(to) else { return }
        statistics.datagrams += 1
        let path = pathIndex(from, to)
        linkBytes[path] += UInt64(packet.value.encodedBytes + GossipMeter.overhead)
        guard !isCut(from, to), !hosts[to].hasClosedPorts else { return }
        let loss = paths[path].loss(weather)
        if loss > 0, chance.below(10_000) < loss { return }
        let copies = weather.duplication > 0 && chance.below(10_000) < weather.duplication ? 2 : 1
        for _ in 0..<copies {
            var delay = paths[path].travel(weather, &chance)
            if weather.reordering > 0, chance.below(10_000) < weather.reordering {
                delay += Int64(chance.below(Int(paths[path].roundTrip) + 1_000_000))
            }
            after(delay, .gossip(from: from, to: to, packet))
        }
    }

    // MARK: Exchanges of membership

    mutating func beginSync(_ id: SyncID, _ endpoint: Endpoint, _ payload: SyncPayload, _ node: Int) {
        let to = Int(endpoint.port) - 1
        guard hosts.indices.contains(to), isOpenPath(node, to), hosts[to].isUp else {
            let isRefused = hosts.indices.contains(to) && isOpenPath(node, to)
            return complete(.syncFailed(id), node, after: isRefused ? paths[pathIndex(node, to)].roundTrip : 5_000_000_000)
        }
        guard speaks(node, to) else { return complete(.syncFailed(id), node, after: paths[pathIndex(node, to)].hello) }
        let bytes = Int64(300 * payload.members.count)
        let path = pathIndex(node, to)
        let travel = paths[path].roundTrip * 2 + paths[path].take(bytes, from: now, now: now) - now + paths[path].travel(weather, &chance)
        after(travel, .syncRequest(from: node, life: hosts[node].life, id, to: to, payload))
    }

    mutating func answerSync(_ token: SyncToken, _ payload: SyncPayload, _ node: Int) {
        guard let (asker, life, id) = hosts[node].syncs.removeValue(forKey: token) else { return }
        guard isOpenPath(asker, node) else { return after(5_000_000_000, .event(node: asker, life: life, .syncFailed(id))) }
        after(paths[pathIndex(node, asker)].travel(weather, &chance), .event(node: asker, life: life, .syncReply(id, payload)))
    }

    // MARK: Requests to join, or to confirm membership

    mutating func beginJoin(_ endpoint: Endpoint, _ request: JoinRequest, _ node: Int) {
        let to = Int(endpoint.port) - 1
        guard hosts.indices.contains(to), isOpenPath(node, to), hosts[to].isUp else {
            return complete(.joinReply(nil), node, after: 5_000_000_000)
        }
        guard speaks(node, to) else { return complete(.joinReply(nil), node, after: paths[pathIndex(node, to)].hello) }
        let path = pathIndex(node, to)
        let travel = paths[path].roundTrip * 2 + paths[path].travel(weather, &chance)
        after(travel, .joinRequest(from: node, life: hosts[node].life, to: to, request))
    }

    /// Whoever asked this machine hears that nobody answers, as a connection that breaks says.
    mutating func failJoins(at node: Int) {
        for token in hosts[node].joins.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let (asker, life) = hosts[node].joins.removeValue(forKey: token) else { continue }
            after(5_000_000_000, .event(node: asker, life: life, .joinReply(nil)))
        }
    }

    mutating func answerJoin(_ token: SyncToken, _ reply: JoinReply, _ node: Int) {
        guard let (asker, life) = hosts[node].joins.removeValue(forKey: token) else { return }
        guard isOpenPath(asker, node) else { return after(5_000_000_000, .event(node: asker, life: life, .joinReply(nil))) }
        after(paths[pathIndex(node, asker)].travel(weather, &chance), .event(node: asker, life: life, .joinReply(reply)))
    }

    mutating func setCuts(_ from: [Int], _ to: [Int], by step: Int) {
        for a in from {
            for b in to where a != b {
                let place = link(a, b)
                if step > 0 { cuts[place] += 1 } else if cuts[place] > 0 { cuts[place] -= 1 }
            }
        }
    }

    mutating func change(_ a: RegionID, _ b: RegionID, _ body: (inout Path) -> Void) {
        let regions = options.map.regions
        guard let first = regions.firstIndex(where: { $0.id == a }), let second = regions.firstIndex(where: { $0.id == b }) else { return }
        body(&paths[first * regionCount + second])
        body(&paths[first != second ? second * regionCount + first : regionCount * regionCount + first])
    }
}
