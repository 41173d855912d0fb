import Catalog
import Consensus
import Membership
import NodeCore
import Primitives

/// What is installed on a machine, as far as others notice: the versions of the wire that it speaks.
struct Program: Hashable {
    var versions: ClosedRange<Int>
    /// It crashes on entries that it receives.
    var isPoisoned = false

    init(_ versions: ClosedRange<Int>, isPoisoned: Bool = false) {
        self.versions = versions
        self.isPoisoned = isPoisoned
    }

    /// The newest version that this build speaks. Newer ones are of programs that could come to be: on connections they send the same
    /// messages, and datagrams that those alone read which speak that version.
    static let wire = Int(Message.wireVersion)
    static let current = Program(Int(Wire.versions.lowerBound)...wire)
    /// Takes the place of a program that others do not understand when all is mended: it speaks every version that random worlds draw.
    static let bridge = Program(current.versions.lowerBound...wire + 1)

    /// As `Hello.objection` of the transport: two speak to each other where their ranges meet.
    func understands(_ other: Program) -> Bool { versions.overlaps(other.versions) }
}

// Programs that are replaced while the cluster runs (docs/reference/scenarios.md, `upgrade`).
extension World {
    /// Whether a connection may be made; a refusal stands in the trace once each time, in the words of the live node.
    mutating func speaks(_ from: Int, _ to: Int) -> Bool {
        let (mine, other) = (hosts[from].program, hosts[to].program)
        if mine.understands(other) { return true }
        statistics.refusedConnections += 1
        trace.line(
            now,
            "n\(from + 1) refuses n\(to + 1): it speaks wire versions \(other.versions.lowerBound) to \(other.versions.upperBound), n\(from + 1) speaks \(mine.versions.lowerBound) to \(mine.versions.upperBound)"
        )
        return false
    }

    /// Whether the receiver's program reads a message; what it can not read it drops, as the live node does (`PeerReceiver`). The sender
    /// must not send it, unless it has not heard yet that the other went back to an older program.
    mutating func reads(_ message: Message, from: Int, _ node: Int) -> Bool {
        let version = message.firstVersion
        if version > Wire.versions.lowerBound { statistics.newerMessages += 1 }
        guard version > hosts[node].program.versions.upperBound else { return true }
        statistics.unreadMessages += 1
        let known = hosts[from].state.view.members.first { $0.record.id == hosts[node].id }?.record.facts.wireVersion
        if known.map({ $0 < version }) ?? true {
            violate(.format, "n\(from + 1) sends n\(node + 1) what its older program can not read: \(message)".shortened)
        }
        return false
    }

    /// Whether the program reads a datagram: as `SWIMPacket` does, it refuses those of versions that it does not speak.
    mutating func reads(_ packet: Boxed<SWIMPacket>, _ node: Int) -> Bool {
        let wire = Int(packet.value.wire)
        if wire > Program.wire { statistics.newerDatagrams += 1 }
        if hosts[node].program.versions.contains(wire) { return true }
        statistics.unreadDatagrams += 1
        return false
    }

}
