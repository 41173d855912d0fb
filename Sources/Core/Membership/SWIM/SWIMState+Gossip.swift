import Primitives

// Packets, and the news in them (SWIM §4.1; deviation 8).
extension SWIMState {
    /// Each node passes a piece of news of members on this many times; a measurement, of which more are on their way and
    /// an exchange brings what was missed, log2(n + 1) times.
    var retransmissions: Int {
        settings.retransmitFactor * Int(Logarithm.base2(Double(presentCount + 1)).rounded(.up))
    }

    /// Sends a packet: `first` goes in whatever else does, then news as the limit allows. An answer is written in the version of the
    /// question (`wire`): its sender may have gone back to an older program, and nobody knows yet.
    mutating func send(
        _ body: SWIMPacket.Body, to endpoint: Endpoint, receiver: NodeID, first: [MemberUpdate] = [], wire: UInt32? = nil,
        _ effects: inout [SWIMEffect]
    ) {
        let newest = index(of: receiver).map { peers.words($0).wire }
        var packet = SWIMPacket(
            wire: wire ?? settings.wire(for: newest), sender: me.id, run: me.run, incarnation: me.incarnation,
            knowsReceiver: newest != nil, body: body, updates: first)
        if !dissemination.isEmpty {
            let budget = settings.packetLimit - packet.encodedBytes
            let news = dissemination.take(
                budget: budget, room: SWIMPacket.updatesMax - first.count, limit: retransmissions,
                linkWeight: settings.retransmitFactor, already: first)
            packet.updates = first.isEmpty ? news : first + news
        }
        effects.append(.send(to: endpoint, packet))
    }

    mutating func receive(_ packet: SWIMPacket, from: Endpoint, _ now: Instant, _ effects: inout [SWIMEffect]) {
        guard packet.sender != me.id else {
            if packet.run != me.run {
                claimedByOther(run: packet.run, incarnation: packet.incarnation, at: from, isDirect: true, now, &effects)
            }
            return
        }
        if let index = index(of: packet.sender) {
            peers.noteHeard(index, at: now)
            // Back from the dead, or thought dead by mistake; or it does not know us: tell each other everything.
            if peers.statuses[index] == .dead || !packet.knowsReceiver { contact(index, now, &effects) }
            // It restarted with a lower incarnation, after its clock stepped back, and must refute the departure of its earlier run.
            // An exchange would not carry that incarnation.
            if peers.statuses[index] == .left, case .ping = packet.body, packet.incarnation < peers[index].record.incarnation {
                let departure = MemberUpdate.left(packet.sender, incarnation: peers[index].record.incarnation)
                send(.gossip, to: from, receiver: packet.sender, first: [departure], wire: packet.wire, &effects)
            }
        }
        var place = 0
        while let news = firstNews(packet.updates, from: place) {
            apply(packet.updates[news], now, &effects)
            place = news + 1
        }
        switch packet.body {
        case .ping: pinged(packet, from: from, now, &effects)
        case .ack: acked(packet, now, &effects)
        case .pingRequest: asked(packet, from: from, now, &effects)
        case .nack: nacked(packet)
        case .gossip: break
        }
        armGossip(now, &effects)
    }

    /// The first piece that may be news. Most is known already: that is passed over here, in a loop that neither copies nor counts
    /// references, so that the processor looks for several at once.
    private func firstNews(_ updates: [MemberUpdate], from start: Int) -> Int? {
        let updates = updates.span
        for place in start..<updates.count {
            switch updates[place] {
            case .alive(let words): if !peers.areKnown(words, of: words.incarnation) { return place }
            case .link(let fact): if regionTable.isNews(fact) { return place }
            case .suspect, .dead, .left: return place
            }
        }
        return nil
    }

    /// Makes sure that pending news goes out soon.
    mutating func armGossip(_ now: Instant, _ effects: inout [SWIMEffect]) {
        guard gossipTimer == nil, !dissemination.isEmpty else { return }
        gossipTimer = arm(.gossip, at: now + settings.gossipDelay, &effects)
    }

    mutating func spread(_ update: MemberUpdate, _ now: Instant, _ effects: inout [SWIMEffect]) {
        dissemination.enqueue(update)
        armGossip(now, &effects)
    }

    mutating func gossip(_ now: Instant, _ effects: inout [SWIMEffect]) {
        gossipTimer = nil
        var told: [NodeID] = []
        told.reserveCapacity(settings.gossipFanout)
        while told.count < settings.gossipFanout, !dissemination.isEmpty, let index = nextInRing(now), !told.contains(peers.words(index).id)
        {
            told.append(peers.words(index).id)
            guard let endpoint = peers.words(index).gossip else { continue }
            send(.gossip, to: endpoint, receiver: peers.words(index).id, first: accusation(of: index).map { [$0] } ?? [], &effects)
        }
        if phase == .leaving, !dissemination.isPending(.member(me.id)) {
            finishLeaving(&effects)
            return
        }
        if !dissemination.isEmpty { gossipTimer = arm(.gossip, at: now + gossipPause, &effects) }
    }

    /// A leaving node is in a hurry.
    private var gossipPause: Duration { phase == .leaving ? min(.milliseconds(50), settings.gossipInterval) : settings.gossipInterval }

    /// The next member to tell: alive, suspect, or dead for less than ten seconds (it may be wrongly so).
    private mutating func nextInRing(_ now: Instant) -> Int? {
        var isFresh = false
        while true {
            while ringPlace < ring.count {
                let id = ring[ringPlace]
                ringPlace += 1
                if let index = index(of: id), isTold(index, now) { return index }
            }
            guard !isFresh else { return nil }
            isFresh = true
            ring = peers.indices.filter { isTold($0, now) }.map { peers.words($0).id }
            ringPlace = 0
            // Fisher and Yates, by our own generator.
            for last in stride(from: ring.count - 1, to: 0, by: -1) { ring.swapAt(last, generator.below(last + 1)) }
        }
    }

    private func isTold(_ index: Int, _ now: Instant) -> Bool {
        switch peers.statuses[index] {
        case .alive, .suspect: true
        case .dead: now.nanoseconds - peers[index].statusSince.nanoseconds < 10_000_000_000
        case .left: false
        }
    }

    /// What a member should hear of itself.
    func accusation(of index: Int) -> MemberUpdate? {
        guard peers.statuses[index] != .alive else { return nil }
        let record = peers[index].record
        switch record.status {
        case .suspect:
            guard settings.guards.buddySystem else { return nil }
            return .suspect(record.id, incarnation: record.incarnation, accuser: peers[index].suspicion?.accusers.first ?? me.id)
        case .dead: return .dead(record.id, incarnation: record.incarnation, accuser: me.id)
        case .alive, .left: return nil
        }
    }
}
