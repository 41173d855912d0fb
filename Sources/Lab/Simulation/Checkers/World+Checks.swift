import Catalog
import Membership
import Namespace
import NodeCore
import Primitives

// What is looked at on the machines themselves after healing: the agreement of replicas and the presence of content.
// Durability at the moment of an acknowledgement: `World+Durability`.
extension World {
    /// Replicas and views of the members that were held against each other.
    var comparedAtEnd: UInt64 {
        let there = hosts.filter { $0.isUp && !$0.isLeftOut }
        return there.reduce(0) { $0 + UInt64($1.state.view.groups.count) } + UInt64(there.count { !$0.isReplaced })
    }

    /// Replicas of each group on machines that are up: nil where all agree, else what differs.
    func disagreement() -> String? {
        var seen: [GroupID: (digest: Digest, node: Int)] = [:]  // looked up only
        for host in hosts where host.isUp && !host.isLeftOut {
            for group in host.state.view.groups {
                // A sole voter agrees with itself, but applies the tail of its log only after its election.
                if group.voters == [host.id], group.leader == nil, !host.isReplaced { return "\(group.id) has no leader" }
                guard let known = seen[group.id] else {
                    seen[group.id] = (group.digest, host.index)
                    continue
                }
                if known.digest != group.digest { return "\(group.id) differs on n\(known.node + 1) and n\(host.index + 1)" }
            }
        }
        return nil
    }

    /// Members that somebody does not take for alive though they are.
    func missingMembers() -> String? {
        for host in hosts where host.isUp && !host.isReplaced && !host.isLeftOut {
            let members = host.state.view.members
            for other in hosts where other.isUp && !other.isReplaced && !other.isLeftOut {
                if !members.contains(where: { $0.record.id == other.id && $0.record.status == .alive }) {
                    return "n\(host.index + 1) does not see n\(other.index + 1) alive"
                }
            }
        }
        return nil
    }

    /// A replica of the file system on a machine that is up.
    func replica(of place: Int) -> FilesMachine? {
        guard let id = filesystems[place].id else { return nil }
        for host in hosts where host.isUp && !host.isLeftOut {
            if let files = host.state.machine(of: id)?.files { return files }
        }
        return nil
    }

    mutating func checkAtEnd() {
        finishNFSClients()
        finishFiles()
        for place in filesystems.indices {
            guard !filesystems[place].isGone, let files = replica(of: place) else { continue }
            noteSpread(files, place)
            checkContent(files, filesystems[place].name)
            guard filesystems[place].kind == .volume else { continue }
            finishVolume(place, files)
            checkTags(files, place)
            checkExclusiveWriters(of: place, files.namespace.history)
        }
        if residency != nil { statistics.coverage.features.insert(.regions) }
        if residency?.requestTimes.isEmpty == false, residentRecord?.policy.scope.target != residency?.firstScope {
            statistics.coverage.features.insert(.regionChanges)
        }
        if statistics.clones > 0 { statistics.coverage.features.insert(.clones) }
        if options.firstLevel < bestInformedHost?.state.catalog.featureLevel ?? .baseline { statistics.coverage.features.insert(.upgrade) }
    }

    /// Content counts as spread if a machine without a replica stores some.
    private mutating func noteSpread(_ files: FilesMachine, _ place: Int) {
        guard filesystems[place].kind == .volume, let plan = plan(of: place), let named = try? NamedChunks(files.namespace) else { return }
        let others = hosts.filter { !plan.contains($0.id) && plan.regions.contains($0.region) }
        if others.contains(where: { host in named.chunks.contains { host.disk.stored($0) } }) {
            statistics.coverage.features.insert(.spread)
        }
    }

    /// Whether a disk has the chunk and can prove it. A disk whose machine is down is not asked by the storage's own code.
    func isSound(_ chunk: ChunkID, _ node: Int) -> Bool {
        hosts[node].disk.storage == nil ? hosts[node].disk.holds(chunk) : read(chunk, node) == .sound
    }

    /// Every chunk of every file, now and at any version that is kept, lies sound on some disk that the others reach.
    mutating func checkContent(_ files: FilesMachine, _ name: String) {
        let named: NamedChunks
        do throws(NamespaceError) {
            named = try NamedChunks(files.namespace)
        } catch { return violate(.content, "the files of \(name) cannot be gone through: \(error)") }
        statistics.checks.count(.content, UInt64(named.chunks.count))
        let missing = named.chunks.first { chunk in
            !hosts.indices.contains { !hosts[$0].isLeftOut && isSound(chunk, $0) } && !isLegitimatelyLost(chunk)
        }
        if let missing { violate(.content, "\(name) names chunk \(missing), which no disk holds") }
    }
}

/// What files are made of, found as clients find it: by names, from the root on. The collector has its own way (`ChunkScan`), and what
/// that one forgets is swept: so nothing of it may be used here.
struct NamedChunks {
    /// Each once, however many versions have it: a disk is asked for it once.
    private(set) var chunks: [ChunkID] = []
    private var seen: Set<ChunkID> = []  // looked up only

    init() {}

    /// Now and at any version that is kept.
    init(_ state: NamespaceState) throws(NamespaceError) {
        try add(state.tree)
        for version in state.history.versions { try add(version.tree) }
    }

    func contains(_ chunk: ChunkID) -> Bool { seen.contains(chunk) }

    mutating func add(_ tree: NamespaceTree) throws(NamespaceError) {
        var directories = [InodeID.root]
        while let directory = directories.popLast() {
            for entry in try tree.readDirectory(directory, limit: .max).entries {
                if entry.type == .directory { directories.append(entry.inode) }
                guard entry.type == .file else { continue }
                for extent in try tree.extents(of: entry.inode, in: 0..<UInt64.max, isCut: false)
                where seen.insert(extent.chunk.id).inserted { chunks.append(extent.chunk.id) }
            }
        }
    }
}
