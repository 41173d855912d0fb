import Consensus
import FileAPI
import Namespace
package import Primitives

// Queries by which the host finds the chunks that are in use without a committed reference, for `atoll gc`.

extension NodeState {
    package var lastCollection: CollectionOutcome? { upkeep.lastOutcome }

    package var timeSinceStart: Duration { now - clock.startedAt }

    /// The requests in flight that may read or commit chunks which no session references.
    package var chunkRequests: [UInt64] {
        requests.order.filter { key in requests.peek(key).map { Self.usesChunks($0.kind) } ?? false }
    }

    package func haveEnded(_ keys: [UInt64]) -> Bool { keys.allSatisfy { requests.peek($0) == nil } }

    /// The proposals to file systems that await an answer. A commit is still sent, and can succeed, after its session has closed.
    package var proposalsInFlight: [CallID] {
        calls.pending.keys(where: { (call: OutgoingCall) -> Bool in
            guard case .propose = call.body else { return false }
            return call.group != GroupID.catalog
        })
    }

    package func haveEnded(proposals: [CallID]) -> Bool { proposals.allSatisfy { !calls.pending.contains($0) } }

    /// The volumes for which a session holds the contents of the NFS server's journal.
    package var journaledVolumes: [FilesystemID] { sessions.values.filter { $0.volume?.journal != nil }.map(\.filesystem) }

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
        groups.map { LogPosition(group: $0.key, index: $0.value.applied) }
            + upkeep.remote.positions.map { LogPosition(group: $0.key, index: $0.value) }
    }

    /// The end of every log here. A proposal whose request timed out can still be committed.
    package var logEnds: [LogPosition] { groups.keys.map { LogPosition(group: $0, index: raft.lastIndex(of: $0) ?? 0) } }

    /// Groups without a replica here are ignored.
    package func hasApplied(_ positions: [LogPosition]) -> Bool {
        positions.allSatisfy { position in groups.with(position.group) { $0.applied >= position.index } ?? true }
    }

    package var sessionChunks: SessionChunks {
        var chunks = SessionChunks()
        for (_, session) in sessions {
            guard session.volume != nil, !session.isDeleted else { continue }
            let current = groups[session.group]?.machine.files?.namespace.tree
            for tree in session.trees { chunks.scans.append(ChunkScan(tree, besides: current)) }
        }
        for (_, tree) in server.openFiles.trees { chunks.scans.append(ChunkScan(tree, besides: nil)) }
        return chunks
    }
}
