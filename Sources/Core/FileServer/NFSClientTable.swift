package import FileAPI
package import Primitives

/// The clients of NFS servers that have state in one network file system: a part of its replicated state, so that a server that
/// has started again, or another one, knows who may reclaim what (RFC 8881 §8.4.2.1). Ordered by number.
package struct NFSClientTable: Hashable, Sendable {
    /// Clients of one file system.
    package static let capacity = NFSClientLimits.clients

    package private(set) var entries: [NFSClientEntry] = []
    private var next = NFSClientLimits.firstNumber

    package init() {}

    private func place(_ number: UInt64) -> Int? {
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].number < number { low = middle + 1 } else { high = middle }
        }
        return low < entries.count && entries[low].number == number ? low : nil
    }

    /// Whether a client has denied others their opens since it was registered.
    package var hasDeniers: Bool { entries.contains { $0.identity.denies } }

    package func entry(_ number: UInt64) -> NFSClientEntry? { place(number).map { entries[$0] } }

    package func entry(_ number: UInt64, of node: NodeID) -> NFSClientEntry? {
        guard let place = place(number), entries[place].node == node else { return nil }
        return entries[place]
    }

    /// Registrations whose delegations for writing are the client's own: as long as it reclaims, what it had before too.
    package func own(_ number: UInt64) -> [UInt64] {
        guard let place = place(number), entries[place].identity.mayReclaim else { return [number] }
        return [number] + predecessors(of: entries[place]).map(\.number)
    }

    /// The same client as it was before, whose locks it may take over: registered earlier, not within the same start of the same
    /// server, and the client has not started anew since.
    package func predecessors(of entry: NFSClientEntry) -> [NFSClientEntry] {
        entries.filter {
            $0.number < entry.number && $0.identity.isSame(entry.identity) && $0.identity.verifier == entry.identity.verifier
                && ($0.node != entry.node || $0.identity.start != entry.identity.start)
        }
    }

    /// Whether what the client has with this one of its earlier registrations is over once it has reclaimed: it was with an earlier start of
    /// the same node, or with a node that the client has left. With another node it may be a client of the same name.
    private func isOver(_ earlier: NFSClientEntry, for entry: NFSClientEntry) -> Bool {
        earlier.node == entry.node || entry.identity.former != 0 && earlier.identity.clientID == entry.identity.former
    }

    /// Registers a client, or finds its registration where the request comes again; nil where the table is full. `ended`: others that
    /// this ends, with their locks.
    package mutating func register(_ identity: NFSClientIdentity, of node: NodeID, at time: WallTime) -> (
        registration: NFSRegistration, ended: [NFSClientEntry]
    )? {
        let place: Int
        if let known = entries.firstIndex(where: { $0.node == node && $0.identity.clientID == identity.clientID }) {
            entries[known].identity.denies = entries[known].identity.denies || identity.denies
            entries[known].identity.mayReclaim = entries[known].identity.mayReclaim && identity.mayReclaim
            place = known
        } else {
            guard entries.count < Self.capacity else { return nil }
            entries.append(NFSClientEntry(number: next, node: node, identity: identity, registered: time))
            next += 1
            place = entries.count - 1
        }
        let entry = entries[place]
        let former = Set(predecessors(of: entry).map(\.number))
        // An earlier establishment that is no predecessor has ended: the client has started anew, or the server has given it up.
        let ended = entries.filter {
            $0.number < entry.number && isOver($0, for: entry) && $0.identity.isSame(identity)
                && (!identity.mayReclaim || !former.contains($0.number))
        }
        drop(ended)
        let others = entries.filter { $0.node == node && $0.identity.start != identity.start && !former.contains($0.number) }
        let registration = NFSRegistration(
            number: entry.number, isKnown: identity.mayReclaim && !former.isEmpty, othersMissing: !others.isEmpty,
            othersDeny: others.contains { $0.identity.denies })
        return (registration, ended)
    }

    /// Its earlier registrations with servers that it has left, or that have started anew.
    package func past(of entry: NFSClientEntry) -> [NFSClientEntry] { predecessors(of: entry).filter { isOver($0, for: entry) } }

    /// The client has reclaimed what it wanted (RECLAIM_COMPLETE): what is left of its earlier registrations ends.
    package mutating func complete(_ entry: NFSClientEntry) -> [NFSClientEntry] {
        let ended = past(of: entry)
        if let place = place(entry.number) { entries[place].identity.mayReclaim = false }
        drop(ended)
        return ended
    }

    package mutating func end(_ number: UInt64) { entries.removeAll { $0.number == number } }

    private mutating func drop(_ ended: [NFSClientEntry]) {
        for entry in ended { end(entry.number) }
    }
}

extension NFSClientTable: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(next)
        writer.write(entries)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        next = try reader.uint64()
        guard next >= NFSClientLimits.firstNumber else { throw .badValue(what: "next number of an NFS client", value: next) }
        var last = NFSClientLimits.firstNumber - 1
        for entry in try reader.array(NFSClientEntry.self, limit: Self.capacity) {
            guard entry.number > last, entry.number < next else { throw .badValue(what: "number of an NFS client", value: entry.number) }
            last = entry.number
            entries.append(entry)
        }
    }
}

extension NFSClientIdentity {
    fileprivate var start: UInt64 { clientID >> 32 }
    fileprivate func isSame(_ other: Self) -> Bool { owner == other.owner && flavor == other.flavor && user == other.user }
}
