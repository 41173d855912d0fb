package import FileAPI
package import Primitives

/// The opens of NFS clients in one network file system, as long as one of them denies others theirs. Part of the replicated state. Opens
/// of one node are not held against each other here: their server knows sooner which have ended.
///
/// A reservation is immutable: a downgrade adds the smaller one before it releases the larger. Reordered requests can then reserve too
/// much, but never too little.
/// A reservation recalls conflicting delegations, and those of a silent client expire as its locks do.
package struct ShareTable: Hashable, Sendable {
    /// Reservations of one file system.
    package static let capacity = NFSClientLimits.reservations

    private struct Held: Hashable {
        let client: UInt64
        let reservation: ShareReservation
        var place: (InodeID, UInt64, UInt64) { (reservation.inode, client, reservation.number) }
    }

    /// By file, client and number.
    private var held: [Held] = []
    /// Registrations all of whose opens are here, ascending.
    private var told: [UInt64] = []

    package init() {}

    package var isEmpty: Bool { held.isEmpty && told.isEmpty }
    package var count: Int { held.count }

    /// The first place that is not before this one.
    private func position(_ place: (InodeID, UInt64, UInt64)) -> Int {
        var (low, high) = (0, held.count)
        while low < high {
            let middle = (low + high) / 2
            if held[middle].place < place { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private func holders(of inode: InodeID) -> ArraySlice<Held> {
        held[position((inode, 0, 0))...].prefix { $0.reservation.inode == inode }
    }

    /// Whether an open of the file denies anything.
    package func isDenied(_ inode: InodeID) -> Bool { holders(of: inode).contains { $0.reservation.deny != 0 } }

    /// Registrations that may have opens which are not here.
    package func untold(among clients: NFSClientTable) -> [NFSClientEntry] {
        let known = Set(told)
        return clients.entries.filter { !known.contains($0.number) }
    }

    /// The first client of another node for which the request fails.
    package func obstacle(to request: ShareRequest, of node: NodeID, among clients: NFSClientTable) -> NFSClientEntry? {
        func holder(against wanted: ShareReservation, except own: [NFSClientEntry]) -> NFSClientEntry? {
            holders(of: wanted.inode).lazy.filter { $0.reservation.standsAgainst(wanted) }.compactMap { clients.entry($0.client) }
                .first { $0.node != node && !own.contains($0) }
        }
        switch request {
        case .requireTold: return untold(among: clients).first { $0.node != node }
        case .test(let wanted): return holder(against: wanted, except: [])
        case .reserve(let client, let wanted, let reclaim):
            return holder(against: wanted, except: reclaim ? clients.entry(client).map(clients.predecessors) ?? [] : [])
        case .tell, .stopTelling, .release: return nil
        }
    }

    /// Why the request fails; nil where it can be carried out.
    package func refusal(of request: ShareRequest, of node: NodeID, among clients: NFSClientTable) -> FileFailure? {
        func refuse(_ code: FileFailure.Code, _ cause: String, _ hint: String) -> FileFailure {
            FileFailure(code, operation: "open", object: "share reservation", cause: cause, hint: hint)
        }
        if let other = obstacle(to: request, of: node, among: clients) {
            guard request == .requireTold else {
                return refuse(.wouldBlock, "a client of node \(other.node) has the file open", "try again when it has closed it")
            }
            return refuse(.busy, "node \(other.node) has not told yet what its clients have open", "try again")
        }
        let (client, more): (UInt64, Int)
        switch request {
        case .requireTold, .test, .release: return nil
        case .tell(let number, let all): (client, more) = (number, all.count - held.count { $0.client == number })
        case .reserve(let number, _, _): (client, more) = (number, 1)
        case .stopTelling: return clients.hasDeniers ? refuse(.busy, "a client denies others their opens", "go on telling") : nil
        }
        guard clients.entry(client, of: node) != nil else {
            return refuse(.badHandle, "the client is not registered any more", "open the files again")
        }
        guard held.count + more <= Self.capacity else {
            return refuse(.overloaded, "\(Self.capacity) opens are reserved in this file system", "close some")
        }
        return nil
    }

    /// Carries out what has no `refusal`.
    package mutating func apply(_ request: ShareRequest) {
        switch request {
        case .tell(let client, let all):
            // What was reserved after the server made its list stays.
            let both = (held + all.map { Held(client: client, reservation: $0) }).sorted { $0.place < $1.place }
            held = both.indices.filter { $0 == 0 || both[$0 - 1].place != both[$0].place }.map { both[$0] }
            if !told.contains(client) { told = (told + [client]).sorted() }
        case .stopTelling(let client): releaseAll(of: client)
        case .reserve(let client, let reservation, _):
            let new = Held(client: client, reservation: reservation)
            if !contains(new) { held.insert(new, at: position(new.place)) }
        case .release(let client, let inode, let numbers):
            for number in numbers {
                let place = position((inode, client, number))
                if place < held.count, held[place].place == (inode, client, number) { held.remove(at: place) }
            }
        case .requireTold, .test: break
        }
    }

    private func contains(_ one: Held) -> Bool {
        let place = position(one.place)
        return place < held.count && held[place].place == one.place
    }

    /// Ends all of a registered client.
    package mutating func releaseAll(of client: UInt64) {
        held.removeAll { $0.client == client }
        told.removeAll { $0 == client }
    }
}

extension ShareTable: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(numbers: told)
        writer.write(UInt32(held.count))
        for one in held {
            writer.write(one.client)
            writer.write(one.reservation)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        told = try reader.numbers(limit: NFSClientTable.capacity)
        for (a, b) in zip(told, told.dropFirst()) where a >= b { throw .badValue(what: "client that has told its opens", value: b) }
        for _ in 0..<(try reader.count(limit: Self.capacity, minimumSize: 32)) {
            let one = Held(client: try reader.uint64(), reservation: try reader.value())
            if let last = held.last, last.place >= one.place {
                throw .badValue(what: "file of a share reservation", value: one.reservation.inode.rawValue)
            }
            held.append(one)
        }
    }
}

extension ShareReservation {
    fileprivate func standsAgainst(_ other: Self) -> Bool { access & other.deny != 0 || deny & other.access != 0 }
}
