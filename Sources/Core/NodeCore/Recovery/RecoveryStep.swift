package import Consensus
package import Primitives

/// One request of `atoll node recover` to a surviving node, which answers each with its `RecoveryReport`.
package enum RecoveryStep: Hashable, Sendable {
    case inspect
    /// Ignores these nodes for ever.
    case fence([NodeID])
    case rebuild(GroupID, GroupRebuild)
}

extension RecoveryStep: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .inspect: writer.write(UInt32(1))
        case .fence(let nodes):
            writer.write(UInt32(2))
            writer.write(nodes)
        case .rebuild(let group, let order):
            writer.write(UInt32(3))
            writer.write(group)
            writer.write(order)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .inspect
        case 2: self = .fence(try reader.array(limit: 4_096))
        case 3: self = .rebuild(try reader.value(), try reader.value())
        case let other: throw .badValue(what: "step of a recovery", value: UInt64(other))
        }
    }
}

/// The replicas of one node.
package struct RecoveryReport: Sendable {
    package struct Replica: Sendable {
        package let group: GroupID
        /// Nil if the replica is on the disk, but has halted or has not started.
        package fileprivate(set) var position: ReplicaPosition?
        /// The time of its newest command, if it knows that.
        package let lastChange: WallTime?
    }

    package let node: NodeID
    package let replicas: [Replica]
}

extension RecoveryReport.Replica: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(group)
        writer.write(position)
        writer.write(lastChange)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(group: try reader.value(), position: try reader.optional(), lastChange: try reader.optional())
    }
}

extension RecoveryReport: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(node)
        writer.write(replicas)
        // An older command cannot read a report with floors. Without them it would wait for an election that cannot succeed.
        guard replicas.contains(where: { $0.position?.floor != nil }) else { return }
        for replica in replicas { writer.write(replica.position?.floor) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let node: NodeID = try reader.value()
        var replicas: [Replica] = try reader.array()
        if reader.remaining > 0 {
            for place in replicas.indices {
                let floor: ElectionFloor? = try reader.optional()
                replicas[place].position?.floor = floor
            }
        }
        self.init(node: node, replicas: replicas)
    }
}
