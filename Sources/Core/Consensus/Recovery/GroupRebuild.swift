package import Primitives

/// Makes one replica the only voter of a group that has lost its majority. This is outside Raft's guarantees: entries that only the lost
/// members held are gone. The survivors still agree, provided that no message of a lost member reaches one after the positions were taken.
package struct GroupRebuild: Hashable, Sendable {
    package let source: NodeID
    /// The source ignores the order if its log ends elsewhere by then.
    package let last: ReplicaPosition.Mark
    /// No survivor has a higher term.
    package let term: UInt64
    package let learners: [NodeID]

    package init(source: NodeID, last: ReplicaPosition.Mark, term: UInt64, learners: [NodeID]) {
        (self.source, self.last, self.term, self.learners) = (source, last, term, learners)
    }

    /// Nil if the survivors can elect a leader by themselves, or hold nothing. `replicas` are all that the survivors have.
    ///
    /// The source is the most recent log among those that contain every entry which a survivor knows to be committed. The most recent
    /// log alone may lack one (figure 3.7 of the Raft thesis), and that survivor has applied it.
    package init?(replicas: [(node: NodeID, position: ReplicaPosition)], survivors: [NodeID]) {
        let canElect = replicas.contains { _, candidate in
            candidate.mayCampaign
                && Quorum.tally(candidate.configuration) { voter in
                    survivors.contains(voter)
                        && replicas.allSatisfy { $0.node != voter || $0.position.supports(candidate.last) }
                } == .won
        }
        let complete = replicas.filter { _, log in replicas.allSatisfy { log.contains(committed: $0.position.committed) } }
        guard !canElect, let best = complete.max(by: { ($0.position.last, $1.node) < ($1.position.last, $0.node) }),
            best.position.last.index > 0
        else { return nil }
        self.init(
            source: best.node, last: best.position.last, term: replicas.map(\.position.term).max() ?? 0,
            learners: replicas.filter { $0.node != best.node && !$0.position.isTombstone }.map(\.node))
    }
}

extension GroupRebuild: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(source)
        writer.write(last)
        writer.write(term)
        writer.write(learners)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            source: try reader.value(), last: try reader.value(), term: try reader.uint64(),
            learners: try reader.array(limit: RaftConfiguration.memberLimit))
        guard term < 1 << 62 else { throw .badValue(what: "term", value: term) }
    }
}

extension RaftState {
    /// Appends `command` and the new configuration in a term of their own. They are persisted together, and committed by the next election.
    mutating func rebuild(_ order: GroupRebuild, command: [UInt8]?, into effects: inout [RaftEffect]) {
        guard order.source == id, order.last == log.lastMark else { return }
        becomeFollower(term: max(term, order.term) + 1, leader: nil, into: &effects)
        floor = ElectionFloor()
        if let command { log.append(RaftEntry(index: log.lastIndex + 1, term: term, kind: .command, payload: command)) }
        let alone = RaftConfiguration(voters: [id], learners: order.learners)
        let entry = RaftEntry(index: log.lastIndex + 1, term: term, kind: .configuration, payload: alone.xdrBytes)
        log.append(entry)
        adopt(entry, into: &effects)
        armElection(after: .zero)
    }
}
