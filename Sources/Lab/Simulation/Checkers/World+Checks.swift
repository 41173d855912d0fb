import Catalog
import FileAPI
import FileServer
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

    mutating func noteFeatures() {
        if residency != nil { statistics.coverage.features.insert(.regions) }
        if residency?.requestTimes.isEmpty == false, residentRecord?.policy.scope.target != residency?.firstScope {
            statistics.coverage.features.insert(.regionChanges)
        }
        if statistics.clones > 0 { statistics.coverage.features.insert(.clones) }
        if options.firstLevel < bestInformedHost?.state.catalog.featureLevel ?? .baseline { statistics.coverage.features.insert(.upgrade) }
    }

    /// Content counts as spread if a machine without a replica stores some.
    mutating func noteSpread(_ files: FilesMachine, _ place: Int) {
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

    /// Of the machines that are up, what the one has that has applied most.
    func newestReplica(of place: Int) -> FilesMachine? {
        guard let id = filesystems[place].id, let newest = newestHost(of: id) else { return nil }
        return hosts[newest].state.machine(of: id)?.files
    }

    /// Of a volume so many versions before the newest, spread over those that are kept and of which the checker knows what they
    /// held; none where there is no such version.
    func olderVersions(of place: Int, _ count: Int) -> [UInt64] {
        guard filesystems[place].kind == .volume, let files = newestReplica(of: place) else { return [] }
        let known = max(1, histories.volumes[place]?.checker.oldest ?? 0)
        let older = files.namespace.history.versions.map { $0.id.rawValue }.filter { $0 >= known }.dropLast()
        return older.isEmpty ? [] : (0..<count).map { older[older.count * (2 * $0 + 1) / (2 * count)] }
    }

    func newestHost(of id: FilesystemID) -> Int? {
        // A network file system has no versions, and one that stays cut off is behind.
        var newest: (place: Int, applied: UInt64)?
        for place in hosts.indices where hosts[place].isUp {
            let applied = hosts[place].ask { $0.applied(of: id) }
            if applied > newest?.applied ?? 0 { newest = (place, applied) }
        }
        return newest?.place
    }

    /// The files of `d` in a tree and what they hold, put together from the model's own contents.
    func values(in tree: NamespaceTree) -> [Int: UInt64] {
        var out: [Int: UInt64] = [:]
        guard let directory = try? tree.walk(Client.directory, followLast: true),
            let page = try? tree.list(directory.inode, after: 0, limit: 10_000)
        else { return out }
        for entry in page.entries {
            guard let file = Int(String(decoding: entry.name.dropFirst(), as: UTF8.self)) else { continue }
            out[file] = content(of: entry.attributes, in: tree).flatMap { histories.value(of: $0) } ?? .max
        }
        return out
    }

    func content(of file: FileAttributes, in tree: NamespaceTree) -> Content? {
        switch try? tree.content(of: file.inode, offset: 0, length: UInt32(clamping: file.size)) {
        case .inline(let bytes, _)?: return Content(bytes)
        case .extents(let extents, let under, let length, _)?:
            var whole = Content(tag: Content.zeroTag, length: UInt64(length)).overlaid(Content(under), at: 0)
            for extent in extents {
                guard let piece = contents[extent.chunk.id] else { return nil }
                whole = whole.overlaid(piece.slice(UInt64(extent.chunkOffset), extent.length), at: extent.offset)
            }
            return whole
        default: return nil
        }
    }

    /// What is in chunks that no disk has had for a while is forgotten: nothing that was on its way then is so still.
    mutating func forgetContents() {
        guard now >= contentLook.next else { return }
        contentLook.next = now + max(options.garbageGrace.inNanoseconds, 1_800_000_000_000)
        var gone: Set<ChunkID> = []  // looked up only
        var known: [ChunkID] = []
        for id in contentLook.order {
            if hosts.contains(where: { $0.disk.stored(id) }) {
                known.append(id)
            } else if contentLook.gone.contains(id) {
                contents[id] = nil
                takenCopies[id] = nil
            } else {
                known.append(id)
                gone.insert(id)
            }
        }
        contentLook.order = known
        contentLook.gone = gone
    }

    /// Whether a client has ended what it began, or is where nobody helps it.
    func isDone(_ client: Client) -> Bool { client.isDone || hosts[client.node].isLeftOut }
    func isDone(_ client: NFSClient) -> Bool { client.isDone || hosts[client.node].isLeftOut }

    /// Records a copy of the file system as a read of every file, including those that the copy lacks.
    mutating func recordReads(of files: [Int: UInt64], in place: Int, began: Int64, ended: Int64) {
        for file in Set(files.keys).union(histories.files(of: place)).sorted() {
            statistics.checks.count(.linearizability)
            histories.register(place, file, RegisterOperation(kind: .read, value: files[file], began: began, ended: ended))
        }
    }

    /// Each group of a network file system as its clone has it: all of it is from one moment.
    mutating func tellNames(of filesystem: Int, in tree: NamespaceTree, _ client: Int, _ began: Int64, _ ended: Int64) {
        for group in names.groups where group.filesystem == filesystem {
            let views = views(of: group, in: tree, client, began, ended)
            guard !views.isEmpty else { continue }
            statistics.checks.count(.linearizability)
            names.add(NamesOperation(client: client, call: .together(views), answer: .done, began: began, ended: ended), group)
        }
    }

    /// What a client would see of a group that looked at all of it.
    func views(of group: NamesGroup, in tree: NamespaceTree, _ client: Int, _ began: Int64, _ ended: Int64) -> [NamesOperation] {
        guard let top = try? tree.walk(group.path, followLast: true), let page = try? tree.list(top.inode, after: 0, limit: 100) else {
            return []
        }
        var out: [NamesOperation] = []
        func tell(_ call: NamesOperation.Call, _ answer: NamesOperation.Answer) {
            out.append(NamesOperation(client: client, call: call, answer: answer, began: began, ended: ended))
        }
        tell(.list, .names(Self.numbers(page.entries, isTop: true)))
        var seen = page.entries
        for entry in page.entries where entry.attributes.type == .directory {
            guard let inside = try? tree.list(entry.attributes.inode, after: 0, limit: 100) else { continue }
            tell(.listDirectory(entry.attributes.inode.rawValue), .names(Self.numbers(inside.entries, isTop: false)))
            seen += inside.entries
        }
        for entry in seen where entry.attributes.type == .file {
            guard let content = content(of: entry.attributes, in: tree) else { continue }
            tell(.read(entry.attributes.inode.rawValue, length: .max / 2), .bytes(content))
        }
        return out
    }

    static func numbers(_ entries: [FileEntry], isTop: Bool) -> [UInt64] {
        let wanted = isTop ? NamesGroup.fileNames + NamesGroup.directoryNames : ["e"]
        var out = wanted.map { name in entries.first { $0.name.elementsEqual(name.utf8) }?.attributes.inode.rawValue ?? 0 }
        // What nobody made.
        if entries.contains(where: { entry in !wanted.contains { entry.name.elementsEqual($0.utf8) } }) { out.append(.max) }
        return out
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

/// Which chunks' contents are remembered, in the order in which they came, and which of them no disk had at the last look.
struct ContentLook {
    var order: [ChunkID] = []
    var gone: Set<ChunkID> = []  // looked up only
    var next: Int64 = 0
}
