import Catalog
import Namespace
import NodeCore
import Primitives

/// What a file system names, by the newest state that any replica was seen to have. It never goes back, as replicas do that start again.
struct NewestNames {
    private(set) var applied: UInt64 = 0
    private var state: NamespaceState?
    /// Of the versions in `walked`, so that a sweep costs a walk over the new ones only. Some of them may be kept no more.
    private var ofVersions = NamedChunks()
    private var walked: Set<VersionID> = []  // looked up only

    mutating func advance(to state: NamespaceState, applied: UInt64) { (self.state, self.applied) = (state, applied) }

    mutating func named(among chunks: [ChunkID]) throws(NamespaceError) -> [ChunkID] {
        guard let state else { return [] }
        if chunks.contains(where: ofVersions.contains) { (ofVersions, walked) = (NamedChunks(), []) }
        for version in state.history.versions where walked.insert(version.id).inserted { try ofVersions.add(version.tree) }
        var live = NamedChunks()
        try live.add(state.tree)
        return chunks.filter { live.contains($0) || ofVersions.contains($0) }
    }
}

// No chunk is swept that a file names: asked at the sweep itself, since repair soon hides the loss of a copy.
extension World {
    /// A copy that a sweep was asked to take though the file system at `place` names it.
    typealias NamedCopy = (chunk: ChunkID, place: Int)

    /// A machine begins to list what it might sweep. What its replicas hold now its next round can not have missed.
    func noteRound(_ node: Int) {
        let host = hosts[node]
        host.namesOfLastRound = host.namesOfThisRound
        host.namesOfThisRound = [:]
        host.sweepsBegan = (host.sweepsBegan.this, now)
        for place in filesystems.indices { host.namesOfThisRound[place] = namespace(of: place, on: node) }
        if let place = residency?.place, host.namesOfThisRound[place] == nil {
            host.namesOfThisRound[place] = replica(of: place)?.namespace
        }
    }

    /// Before a sweep: those of its chunks that lie on this disk and are named.
    mutating func namedCopies(among chunks: [ChunkID], _ node: Int) -> [NamedCopy] {
        var found: [NamedCopy] = []
        for place in filesystems.indices {
            guard let id = filesystems[place].id else { continue }
            var names = newestNames.removeValue(forKey: place) ?? NewestNames()
            for host in hosts where host.isUp {
                let applied = host.ask { $0.applied(of: id) }
                if applied > names.applied, let state = namespace(of: place, on: host.index) { names.advance(to: state, applied: applied) }
            }
            do throws(NamespaceError) {
                for chunk in try names.named(among: chunks) where liesDurably(chunk, node) { found.append((chunk, place)) }
            } catch { violate(.content, "the files of \(filesystems[place].name) cannot be gone through: \(error)") }
            newestNames[place] = names
        }
        return found
    }

    /// After it. A machine may let go of a named chunk where it has no replica, or where the name is newer than its round: the commit
    /// did not count on that copy. Even then it is not the last one, unless a fault of the world took others.
    mutating func checkSwept(_ copies: [NamedCopy], _ node: Int) {
        for (chunk, place) in copies where !liesDurably(chunk, node) {
            let what = "chunk \(chunk), which \(filesystems[place].name) names"
            if filesystems[place].kind == .volume {
                if residency?.place == place, isSettledTarget(node, of: chunk), hasKnown(chunk, place, node) {
                    return violate(.content, "n\(node + 1) swept \(what), although it belongs there")
                }
                // A surplus copy may go, but not one that the durability rule needs.
                if takenCopies[chunk] == nil, isDurable(chunk, place, alsoOn: node), !isDurable(chunk, place) {
                    return violate(.content, "n\(node + 1) swept \(what), and too few regions have it now")
                }
            } else if hasKnown(chunk, place, node) {
                return violate(.content, "n\(node + 1) swept \(what) in the replica there")
            }
            guard !hosts.indices.contains(where: { liesDurably(chunk, $0) }) else { continue }
            guard wasTakenUnnoticed(chunk, place, node) else { return violate(.content, "n\(node + 1) swept the last copy of \(what)") }
            // The other excuses are too wide to make a loss legitimate.
            let isVerified = filesystems[place].kind == .volume && hasKnown(chunk, place, node)
            if isVerified { freedLastCopies.insert(chunk) }
        }
    }

    /// Whether a fault took another copy too late for the node to notice. It must have had the others read and verified: in this round,
    /// or, if its region has lost the volume, during the change of regions.
    private func wasTakenUnnoticed(_ chunk: ChunkID, _ place: Int, _ node: Int) -> Bool {
        guard let taken = takenCopies[chunk] else { return false }
        guard filesystems[place].kind == .volume, hasKnown(chunk, place, node) else { return true }
        var since = hosts[node].sweepsBegan.last
        if let residency, residency.place == place, !residency.scopes.allSatisfy({ $0.admits(hosts[node].region) }) {
            since = min(since, residency.requestTimes.first ?? 0)
        }
        return taken.contains { $0.at >= since }
    }

    private func hasKnown(_ chunk: ChunkID, _ place: Int, _ node: Int) -> Bool {
        [hosts[node].namesOfLastRound[place], hosts[node].namesOfThisRound[place]].allSatisfy { state in
            state.flatMap { try? NamedChunks($0) }?.contains(chunk) ?? false
        }
    }

    private func namespace(of place: Int, on node: Int) -> NamespaceState? {
        guard let id = filesystems[place].id else { return nil }
        return hosts[node].ask { $0.machine(of: id)?.files?.namespace }
    }
}
