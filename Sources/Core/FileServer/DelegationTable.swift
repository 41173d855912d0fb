package import FileAPI
package import Primitives

/// The delegations of one network file system. Part of the replicated state: what would break one is refused by the log itself,
/// whoever leads (docs/internals/nfs-server.md#delegations). A client has one of a file at most, and a file either some for reading or
/// one for writing.
package struct DelegationTable: Hashable, Sendable {
    /// Delegations of one file system.
    package static let capacity = NFSClientLimits.delegations

    /// By file, then client.
    private var held: [HeldDelegation] = []
    /// How many each client has; none with 0.
    private var counts: [UInt64: Int] = [:]
    /// How many are for writing.
    package private(set) var writers = 0

    package init() {}

    package var isEmpty: Bool { held.isEmpty }
    package var count: Int { held.count }
    package var all: [HeldDelegation] { held }

    /// The first place that is not before this one.
    private func position(_ inode: InodeID, _ client: UInt64) -> Int {
        var (low, high) = (0, held.count)
        while low < high {
            let middle = (low + high) / 2
            if held[middle].place < (inode, client) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Whether a change of the file would break one. That which one of `own` has for writing is not broken by that client itself.
    package func isHeld(_ inode: InodeID, except own: [UInt64] = []) -> Bool {
        let place = position(inode, 0)
        return place < held.count && held[place].inode == inode && !held[place].isWritten(by: own)
    }

    /// Whether a client that is none of `own` may have changed the file and locked it without having told.
    package func isWritten(_ inode: InodeID, except own: [UInt64] = []) -> Bool {
        guard writers > 0 else { return false }
        return holders(of: inode).contains { $0.writes && !own.contains($0.name.client) }
    }

    /// Whether a registered client has any.
    package func isHolder(_ client: UInt64) -> Bool { counts[client] != nil }

    package func holders(of inode: InodeID) -> ArraySlice<HeldDelegation> { held[position(inode, 0)...].prefix { $0.inode == inode } }

    /// Whether no other client has one that this one would stand against.
    package func allows(_ delegation: HeldDelegation) -> Bool {
        holders(of: delegation.inode).allSatisfy { $0.name.client == delegation.name.client || !$0.writes && !delegation.writes }
    }

    /// Grants a delegation, in the place of an earlier one of the same client; false where another client's is in the way, the table is
    /// full, or the client has been given a later one: that request was late, and nobody waits for it.
    package mutating func grant(_ delegation: HeldDelegation) -> Bool {
        guard allows(delegation) else { return false }
        let place = position(delegation.inode, delegation.name.client)
        if place < held.count, held[place].place == delegation.place {
            guard held[place].name.number <= delegation.name.number else { return false }
            if held[place].writes { writers -= 1 }
            held[place] = delegation
        } else {
            guard held.count < Self.capacity else { return false }
            held.insert(delegation, at: place)
            counts[delegation.name.client, default: 0] += 1
        }
        if delegation.writes { writers += 1 }
        return true
    }

    /// Ends it if it is still that one.
    package mutating func giveBack(_ inode: InodeID, _ name: NFSDelegationName) {
        let place = position(inode, name.client)
        guard place < held.count, held[place].inode == inode, held[place].name == name else { return }
        if held.remove(at: place).writes { writers -= 1 }
        let left = counts[name.client]! - 1
        counts[name.client] = left == 0 ? nil : left
    }

    /// Ends all of a registered client.
    package mutating func releaseAll(of client: UInt64) {
        guard counts.removeValue(forKey: client) != nil else { return }
        held.removeAll { $0.name.client == client }
        writers = held.count(where: \.writes)
    }

    package func checkInvariants() {
        precondition(held.count <= Self.capacity, "\(held.count) delegations")
        precondition(counts == Self.counts(of: held), "delegations are counted wrongly")
        precondition(writers == held.count(where: \.writes), "delegations for writing are counted wrongly")
        precondition(zip(held, held.dropFirst()).allSatisfy { $0.place < $1.place }, "delegations are out of order")
        precondition(
            zip(held, held.dropFirst()).allSatisfy { $0.inode != $1.inode || !$0.writes && !$1.writes },
            "a file that is delegated for writing is delegated to others too")
    }
}

/// It stands at the end of what it is in: the files that are delegated for writing follow where there are some, so that who does not know
/// such delegations reads a table without them.
extension DelegationTable: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(held)
        if writers > 0 { writer.write(held.filter(\.writes).map(\.inode)) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        held = try reader.array(HeldDelegation.self, limit: Self.capacity)
        for (a, b) in zip(held, held.dropFirst()) where a.place >= b.place {
            throw .badValue(what: "file of a delegation", value: b.inode.rawValue)
        }
        counts = Self.counts(of: held)
        guard reader.remaining > 0 else { return }
        let written = try reader.array(InodeID.self, limit: Self.capacity)
        guard !written.isEmpty else { throw .badValue(what: "count of files delegated for writing", value: 0) }
        for (number, inode) in written.enumerated() {
            guard holders(of: inode).count == 1, number == 0 || written[number - 1] < inode else {
                throw .badValue(what: "file delegated for writing", value: inode.rawValue)
            }
            held[position(inode, 0)].writes = true
        }
        writers = written.count
    }

    private static func counts(of held: [HeldDelegation]) -> [UInt64: Int] {
        var counts: [UInt64: Int] = [:]
        for delegation in held { counts[delegation.name.client, default: 0] += 1 }
        return counts
    }
}

extension HeldDelegation {
    fileprivate var place: (InodeID, UInt64) { (inode, name.client) }
    fileprivate func isWritten(by clients: [UInt64]) -> Bool { writes && clients.contains(name.client) }
}
