import Catalog
import Consensus
import FileAPI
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

    /// A program of the previous release cannot decode a failure with a reason code.
    mutating func checkReadable(_ message: Message, from: Int, _ node: Int) {
        guard hosts[node].level < .failureReasons, message.hasReasonCodes else { return }
        violate(.format, "n\(from + 1) sends n\(node + 1) what its older program cannot read: \(message)".shortened)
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

extension Message {
    fileprivate var hasReasonCodes: Bool {
        switch self {
        case .answer(_, .failed(let failure)), .tellingAnswer(_, .failed(let failure), _): failure.encodesReason
        case .answer(_, .compound(let results)), .tellingAnswer(_, .compound(let results), _):
            results.contains { if case .failed(let failure) = $0 { failure.encodesReason } else { false } }
        case .relayed(let relayed): if case .message(let inner) = relayed.content { inner.hasReasonCodes } else { false }
        default: false
        }
    }
}
