package import Primitives

extension SWIMState {
    /// All members that this node knows of, itself and tombstones included, ordered by id.
    package var members: [MemberRecord] {
        var all = peers.map(\.record)
        all.insert(me, at: peers.countBelow(me.id))
        return all
    }

    package func member(_ id: NodeID) -> MemberRecord? {
        id == me.id ? me : index(of: id).map { peers[$0].record }
    }

    package func isPresent(_ id: NodeID) -> Bool { id == me.id || index(of: id).map { peers.statuses[$0].isPresent } ?? false }

    /// Members alive or suspect, this node included.
    package var presentMembers: Int { presentCount }

    /// When this node stopped taking a member for alive. Nil while it is alive.
    package func downSince(_ id: NodeID) -> Instant? { index(of: id).flatMap { peers.statuses[$0] == .alive ? nil : peers[$0].downSince } }

    /// What was measured to a member.
    package func roundTrip(to id: NodeID) -> RoundTripSummary? {
        index(of: id).flatMap { peers[$0].roundTrips.summary }
    }

    /// The round trips that timeouts should allow for, by member. They follow a rise within three samples, and a fall slowly.
    package var roundTripsForTimeouts: [(NodeID, Duration)] {
        var out: [(NodeID, Duration)] = []
        out.reserveCapacity(peers.count)
        for place in peers.indices where !peers.roundTrips[place].isEmpty {
            let micros = max(peers.roundTrips[place].median, peers[place].roundTrips.smoothed)
            out.append((peers.words(place).id, .microseconds(Int64(micros))))
        }
        return out
    }

    /// The members that are neither alive nor suspect, by id.
    package var absentMembers: [NodeID] { peers.indices.filter { !peers.statuses[$0].isPresent }.map { peers.words($0).id } }

    /// The best guess at the round trip to a member: measured to it, measured between the regions, by coordinates.
    package func estimatedRoundTrip(to id: NodeID) -> Duration? {
        guard id != me.id else { return .zero }
        guard let index = index(of: id) else { return nil }
        if !peers.roundTrips[index].isEmpty { return .microseconds(Int64(peers.roundTrips[index].median)) }
        return estimateNanoseconds(from: me.region, coordinate, to: index).map { .nanoseconds($0) }
    }

    /// Lifeguard's score: 0 is healthy, higher means that this node itself seems slow.
    package var localHealth: Int { health.score }

    /// Regions none of whose members is reachable, in order.
    package var unreachableRegions: [RegionID] { cuts.map(\.region) }

    /// The round trip between two regions: measured in that direction, else in the other, else by the
    /// coordinates of up to three members of each (their median).
    package func rtt(from: RegionID, to: RegionID) -> Duration? {
        if let measured = regionTable.medianNanoseconds(between: from, and: to) { return .nanoseconds(measured) }
        let starts = places(in: from)
        let ends = places(in: to)
        var distances: [Double] = []
        for (id, start) in starts {
            for (other, end) in ends where other != id { distances.append(start.distance(to: end)) }
        }
        guard !distances.isEmpty else { return nil }
        distances.sort()
        return .microseconds(Int64(distances[(distances.count - 1) / 2] * 1_000))
    }

    private func places(in region: RegionID) -> [(NodeID, NetworkCoordinate)] {
        var found: [(NodeID, NetworkCoordinate)] = []
        if region == me.region, coordinate.error < 1 { found.append((me.id, coordinate)) }
        for index in peers.indices where peers.words(index).region == region && peers.statuses[index].isPresent && found.count < 3 {
            if let place = peers.coordinates[index], place.error < 1 { found.append((peers.words(index).id, place)) }
        }
        return found
    }

    /// Where members may be found that this node does not know yet.
    package var seedsToAsk: [Endpoint] { seeds }
}
