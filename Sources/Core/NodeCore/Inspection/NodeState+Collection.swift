import Consensus
import FileAPI
import Namespace
import Primitives

// Queries by which the host finds the chunks that are in use without a committed reference, for `atoll gc`.
extension NodeState {
    package var timeSinceStart: Duration { node.now - node.clock.startedAt }

    /// The requests in flight that may read or commit chunks which no session references.
    package var chunkRequests: [UInt64] {
        node.requests.order.filter { key in node.requests.peek(key).map { Self.usesChunks($0.kind) } ?? false }
    }

    package func haveEnded(_ keys: [UInt64]) -> Bool { keys.allSatisfy { node.requests.peek($0) == nil } }

    /// The proposals to file systems that await an answer. A commit is still sent, and can succeed, after its session has closed.
    package var proposalsInFlight: [CallID] {
        node.calls.pending.keys(where: { (call: OutgoingCall) -> Bool in
            guard case .propose = call.body else { return false }
            return call.group != GroupID.catalog
        })
    }

    package func haveEnded(proposals: [CallID]) -> Bool { proposals.allSatisfy { !node.calls.pending.contains($0) } }

    private static func usesChunks(_ kind: RequestKind) -> Bool {
        switch kind {
        // A volume commit is covered by its session, and then by `proposalsInFlight`.
        case .operation(_, _, let operation, _): return !operation.mayWaitLong
        case .compound, .clone: return true
        case .open, .catalog, .background: return false
        }
    }

    /// The applied index of every replica here, and the index of each listing from another node.
    package var appliedPositions: [LogPosition] {
        node.groups.map { LogPosition(group: $0.key, index: $0.value.applied) }
            + maintenance.listingPositions
    }

    /// The end of every log here. A proposal whose request timed out can still be committed.
    package var logEnds: [LogPosition] { node.groups.keys.map { LogPosition(group: $0, index: node.groups.raft.lastIndex(of: $0) ?? 0) } }

    /// Groups without a replica here are ignored.
    package func hasApplied(_ positions: [LogPosition]) -> Bool {
        positions.allSatisfy { position in node.groups.with(position.group) { $0.applied >= position.index } ?? true }
    }

    package var sessionChunks: SessionChunks {
        SessionChunks(
            scans: volumes.pinnedTrees(node).map { ChunkScan($0.tree, besides: node.liveTree(of: $0.group)) }
                + fileLeader.removedFileTrees.map { ChunkScan($0.tree, besides: nil) })
    }
}
