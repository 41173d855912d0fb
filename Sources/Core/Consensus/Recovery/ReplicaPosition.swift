package import Primitives

/// How far one replica's log goes. It is enough to choose the replica from which a group that has lost its majority is rebuilt.
package struct ReplicaPosition: Hashable, Sendable {
    /// An entry's index and term.
    package struct Mark: Hashable, Comparable, Sendable {
        package let index: UInt64
        package let term: UInt64

        package init(index: UInt64, term: UInt64) { (self.index, self.term) = (index, term) }

        /// The order of logs in an election.
        package static func < (a: Mark, b: Mark) -> Bool { (a.term, a.index) < (b.term, b.index) }
    }

    package let term: UInt64
    package let configuration: RaftConfiguration
    package let mayCampaign: Bool
    package let committed: Mark
    /// The last entry of each term after `committed`, ascending.
    package let tail: [Mark]
    /// Set only while the log is below it. It is not part of the position's own encoding, which older versions must be able to read.
    package var floor: ElectionFloor?

    package init(term: UInt64, configuration: RaftConfiguration, mayCampaign: Bool, committed: Mark, tail: [Mark]) {
        (self.term, self.configuration, self.mayCampaign, self.committed, self.tail) = (term, configuration, mayCampaign, committed, tail)
    }

    /// The position of a deleted replica, which has only a term, and the floor with which it would vote if it returned.
    package init(tombstone: HardState) {
        self.init(term: tombstone.term, configuration: .empty, mayCampaign: false, committed: Mark(index: 0, term: 0), tail: [])
        floor = tombstone.floor.map { ElectionFloor(inherited: $0) }
    }

    package var last: Mark { tail.last ?? committed }

    var isTombstone: Bool { term > 0 && last.index == 0 && configuration == .empty }

    /// Whether the replica would vote for a log that ends there. A rebuild is safe only if no election can succeed, so this is exact.
    func supports(_ candidate: Mark) -> Bool { last <= candidate && floor?.admits(candidate) != false }

    /// Whether the log has an entry that some replica knows to be committed.
    func contains(committed entry: Mark) -> Bool {
        entry.index <= committed.index || tail.first { $0.index >= entry.index }?.term == entry.term
    }
}

extension ReplicaPosition.Mark: XDRCodable {
    package func encode(to writer: inout XDRWriter) { for field in [index, term] { writer.write(field) } }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(index: try reader.uint64(), term: try reader.uint64()) }
}

extension ReplicaPosition: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(term)
        writer.write(configuration)
        writer.write(mayCampaign)
        writer.write(committed)
        writer.write(tail)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            term: try reader.uint64(), configuration: try reader.value(), mayCampaign: try reader.bool(), committed: try reader.value(),
            tail: try reader.array())
    }
}

extension RaftState {
    var position: ReplicaPosition {
        var tail: [ReplicaPosition.Mark] = []
        for entry in log.entries where entry.index > commitIndex {
            if tail.last?.term == entry.term { tail.removeLast() }
            tail.append(ReplicaPosition.Mark(index: entry.index, term: entry.term))
        }
        var position = ReplicaPosition(
            term: term, configuration: configuration, mayCampaign: mayCampaign, committed: committedMark, tail: tail)
        if isBelowFloor { position.floor = floor }
        return position
    }
}

extension MultiRaft {
    package func position(of group: GroupID) -> ReplicaPosition? { slot(of: group).map { states[$0].position } }

    /// The payload of the newest command that is still in the log.
    package func lastCommand(of group: GroupID) -> [UInt8]? {
        slot(of: group).flatMap { states[$0].log.entries.last { $0.kind == .command }?.payload }
    }
}
