import Consensus
import Primitives

/// Checks Raft's state machine safety: all replicas of a group apply the same entry at each index.
struct EntryAgreement {
    enum Verdict: Equatable {
        case agrees
        /// The entry is older than the window, and was not compared.
        case forgotten
        case differs(String)
    }

    private struct Position: Hashable {
        let group: GroupID
        let index: UInt64
    }

    private struct Record {
        let term: UInt64
        let kind: RaftEntry.Kind
        let digest: Digest
        /// The machine that applied it first.
        let node: Int
    }

    /// The number of each group's newest entries that are remembered.
    private let window: UInt64
    private var records: [Position: Record] = [:]  // looked up only
    private var newestIndices: [GroupID: UInt64] = [:]  // looked up only
    private var newestVoters: [GroupID: (index: UInt64, nodes: [NodeID])] = [:]  // looked up only
    private(set) var hasDiverged = false

    init(window: UInt64 = 65_536) { self.window = window }

    /// The voters of the newest configuration that any replica has applied. If it is joint, the incoming ones.
    func voters(of group: GroupID) -> [NodeID]? { newestVoters[group]?.nodes }

    mutating func note(_ entry: RaftEntry, of group: GroupID, on node: Int) -> Verdict {
        let newest = newestIndices[group] ?? 0
        guard entry.index + window > newest else { return .forgotten }
        let (position, digest) = (Position(group: group, index: entry.index), SHA256.hash(entry.payload))
        if let known = records[position] {
            if known.term == entry.term, known.kind == entry.kind, known.digest == digest { return .agrees }
            hasDiverged = true
            let theirs = "a different \(known.kind) entry of term \(known.term)"
            return .differs("\(group): n\(node + 1) applies \(entry), but n\(known.node + 1) applied \(theirs) at that index")
        }
        records[position] = Record(term: entry.term, kind: entry.kind, digest: digest, node: node)
        guard entry.index > newest else { return .agrees }
        newestIndices[group] = entry.index
        if entry.index > window { records[Position(group: group, index: entry.index - window)] = nil }
        if entry.kind == .configuration, let configuration = try? RaftConfiguration(xdr: entry.payload) {
            newestVoters[group] = (index: entry.index, nodes: configuration.voters)
        }
        return .agrees
    }

    /// A rebuild may replace the entries after `index`.
    mutating func forget(_ group: GroupID, after index: UInt64) {
        guard let newest = newestIndices[group], newest > index else { return }
        for later in (index + 1)...newest { records[Position(group: group, index: later)] = nil }
        newestIndices[group] = index
        if let known = newestVoters[group], known.index > index { newestVoters[group] = nil }
    }
}
