import Catalog
import NodeCore
import Primitives

/// A copy of a chunk that lay durably on a disk until a fault of the world took it. No cluster can know of that at once, so
/// that for a while the copy counts as if it were there.
struct TakenCopy {
    let node: Int
    let at: Int64
    /// The bytes are there, and wrong: nobody knows until somebody reads them.
    let isDecay: Bool
}

// Durability at the moment of an acknowledgement, asked of the disks as they are then.
extension World {
    /// The chunks of acknowledged values are durable where the kind of file system promises: on a majority of the primary
    /// region's replicas, or in regions with a majority of the voters. While replicas move, what was begun under the plan
    /// before may be kept by that one. A chunk that no disk has is as much a fault as one on too few, with one explanation:
    /// a fault of the world itself took it (`TakenCopy`). Nothing else may: what a crash, a sweep or a store loses is lost.
    /// Copies that were corrupted before `verifiedAfter` are no explanation: the operation had to read and replace them.
    mutating func checkDurable(_ tags: [UInt64], _ place: Int, verifiedAfter: Int64 = .min, _ what: @autoclosure () -> String) {
        guard let present = notePlan(of: place) else { return }
        let earlier = knownPlans[place]?.dropLast().map(\.voters) ?? []
        for tag in tags {
            for id in chunks(of: tag) {
                statistics.checks.count(.durability)
                let holders = hosts.indices.filter { liesDurably(id, $0) || isExcused(id, $0, corruptSince: verifiedAfter) }
                if isMajority(holders, of: present, place) || earlier.contains(where: { isMajority(holders, of: $0, place) }) { continue }
                func names(_ nodes: [Int]) -> String { nodes.map { "n\($0 + 1)" }.joined(separator: ", ") }
                let found = holders.isEmpty ? "no disk" : "\(names(holders)) only"
                return violate(
                    .durability,
                    "\(what()) of \(filesystems[place].name) was acknowledged with a chunk on \(found); it belongs on \(names(present))")
            }
        }
    }

    /// Records the newest plan, and returns its voters.
    @discardableResult
    mutating func notePlan(of place: Int) -> [Int]? {
        guard let present = plan(of: place)?.voters.map({ Self.index(of: $0.node) }) else { return nil }
        let earlier = knownPlans[place]?.filter { $0.voters != present && $0.seen >= now - Self.plansKept } ?? []
        knownPlans[place] = earlier + [(present, now)]
        return present
    }

    /// By the newest plan.
    func isDurable(_ chunk: ChunkID, _ place: Int, alsoOn extra: Int? = nil) -> Bool {
        guard let plan = plan(of: place) else { return true }
        // A new plan takes effect only once its regions have the content.
        let isMoving = residency?.place == place && residentRecord?.policy.scope.isChanging == true
        let holders = hosts.indices.filter { $0 == extra || liesDurably(chunk, $0) }
        return ([plan] + (isMoving ? residency?.earlierPlans ?? [] : [])).contains {
            isMajority(holders, of: $0.voters.map { Self.index(of: $0.node) }, place)
        }
    }

    private static var plansKept: Int64 { 30_000_000_000 }

    private func isMajority(_ holders: [Int], of voters: [Int], _ place: Int) -> Bool {
        let covered =
            filesystems[place].kind == .nfs
            ? voters.count { holders.contains($0) }
            : voters.count { voter in holders.contains { hosts[$0].region == hosts[voter].region } }
        return covered > voters.count / 2
    }

    func plan(of place: Int) -> ReplicaPlan? {
        guard let id = filesystems[place].id else { return nil }
        // The newest that anybody up knows: one that is down has an old one.
        var newest: (place: Int, revision: UInt64)?
        for place in hosts.indices where hosts[place].isUp {
            guard let revision = hosts[place].ask({ $0.planRevision(of: id) }), revision > newest?.revision ?? 0 else { continue }
            newest = (place, revision)
        }
        return newest.flatMap { hosts[$0.place].ask { $0.catalogRecord(id)?.plan } }
    }

    /// The names of a value's chunks; empty for what is kept inline.
    private func chunks(of tag: UInt64) -> [ChunkID] {
        let content = histories.content(tag)
        guard content.length > 4_096 else { return [] }
        return stride(from: 0, to: content.length, by: Int(options.chunkBytes)).map { start in
            content.slice(start, min(options.chunkBytes, content.length - start)).chunkID
        }
    }

    // MARK: Copies

    /// On the disk of this machine, up or down, and there still if power failed now.
    func liesDurably(_ chunk: ChunkID, _ node: Int) -> Bool {
        hosts[node].disk.storage?.liesDurably(chunk) ?? hosts[node].disk.holds(chunk)
    }

    private func isExcused(_ chunk: ChunkID, _ node: Int, corruptSince: Int64) -> Bool {
        takenCopies[chunk]?.contains { $0.node == node && $0.at >= ($0.isDecay ? corruptSince : now - copiesTrusted) } ?? false
    }

    /// How long nodes rely on copies without offering them again (`ContentMover.pinInterval`), plus the longest duration of a commit.
    private var copiesTrusted: Int64 { options.garbageGrace.inNanoseconds / 4 + 40_000_000_000 }

    /// A fault is about to take this copy.
    mutating func noteTaken(_ chunk: ChunkID, _ node: Int, isDecay: Bool) {
        let lay = liesDurably(chunk, node)
        let before = takenCopies[chunk]?.first { $0.node == node }
        // A disk that is taken away takes what had decayed on it, too.
        guard lay || before?.isDecay == true else { return }
        takenCopies[chunk, default: []].removeAll { $0.node == node }
        takenCopies[chunk, default: []].append(TakenCopy(node: node, at: now, isDecay: isDecay))
    }
}
