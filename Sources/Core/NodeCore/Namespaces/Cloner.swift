import Catalog
import FileAPI
import FileServer
import Membership
import Namespace
import Placement
package import Primitives

/// Makes a new file system, of either kind, with the tree of another one or of one of its versions.
///
/// Only metadata is copied. The source's leader reads the tree, has the clone's nodes fetch the chunks, and uploads the tree to the clone's log.
enum Cloner {
    /// Chunks per call, about 16 MiB. The node has 50 s to fetch them.
    private static var gatheredAtOnce: Int { 64 }

    private static var gathersInFlight: Int { 8 }

    private static func cloneFailure(_ order: CloneOrder, _ code: FileFailure.Code, _ cause: String, _ hint: String = "") -> FileFailure {
        FileFailure(code, operation: "clone", object: order.source.description, cause: cause, hint: hint)
    }

    // MARK: The client's node

    /// Calls the leader of the source, which makes the clone.
    static func request(
        of session: SessionContext, at version: VersionID?, into target: FilesystemID, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        let order = CloneOrder(source: session.filesystem, version: version, target: target, author: node.settings.region.name)
        _ = try node.step(Step(.call), &progress) { node, token in node.call(session.group, .clone(order), token: token) }
        return .done
    }

    // MARK: The leader of the source

    /// A resent `call` may find the clone already made by an earlier leader. The clone's first version records the call for that purpose.
    static func serve(_ order: CloneOrder, call: ServedCall, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        let known = try node.readIndexWithRetry(.catalog, &progress)
        try node.waitApplied(.catalog, known, Step(.applied, 1), &progress)
        guard let source = node.catalogRecord(order.source), source.isActive, let target = node.catalogRecord(order.target), target.isActive
        else {
            throw .failure(cloneFailure(order, .notFound, "it or \(order.target) has been deleted"))
        }
        if progress.clone == nil {
            if target.policy.durability == .all, let away = CommitDurability.unplannedNodes(of: target, node).first {
                throw .failure(cloneFailure(order, .unavailable, "durability all requires every region, and \(away.region) is down"))
            }
            let index = try node.readIndexWithRetry(source.group, &progress)
            try node.waitApplied(source.group, index, Step(.applied), &progress)
            progress.clone = try cloneWork(order, call, source, target, &node, &progress)
            progress.clone?.beginRound(until: node.now + node.settings.garbage.trustedFor)
            progress.clone?.verifiesCopies = node.supports(.verifiedCopies) && leavesCopiesBehind(source, target, node)
        }
        guard var work = progress.clone else { return }
        let session = SessionContext(id: SessionID(0), filesystem: order.target, group: target.group, options: SessionOptions())
        let operation = FileOperation.clone(into: order.target, version: order.version)
        defer { progress.clone = work }
        if case .done? = progress.result(of: work.proposal) { work.beginRound(until: node.now + node.settings.garbage.trustedFor) }
        try gather(&work, order, source, target, &node, &progress)
        if work.envelope == nil {
            try NamespaceProposer.stageParts(&work.publication, session, operation, &node, &progress)
            guard let upload = work.publication.upload else { return }
            let context = CommandContext(time: node.wallTime, credentials: Credentials(user: 0, group: 0))
            let body = FilesCommand.Body.publish(upload, parts: work.parts, work.publication.digest, .tree(work.publication.info), context)
            work.envelope = FilesCommand(stamp: nil, at: node.wallTime, body: body).xdrBytes
        }
        guard let envelope = work.envelope else { return }
        let value = try node.step(work.proposal, &progress) { [appendBy = work.appendBy] node, token in
            node.call(target.group, .propose(envelope: envelope), appendBy: appendBy, token: token)
        }
        guard case .applied(_, let bytes) = value, let result = try? FilesResult(xdr: bytes) else { throw .unexpected(operation) }
        if case .failed(let failure) = result { throw .failure(failure) }
    }

    /// Whether some node can have copies of the source's chunks that it would not keep for the clone. It frees them with the source,
    /// without asking anyone, and they may be the only intact ones.
    private static func leavesCopiesBehind(_ source: FilesystemRecord, _ clone: FilesystemRecord, _ node: NodeServices) -> Bool {
        guard node.settings.mutant != .cloneUnverified else { return false }
        func keepsChunks(of record: FilesystemRecord, _ peer: NodeID, in region: RegionID) -> Bool {
            record.kind == .volume ? record.policy.scope.mayHold(region) : record.plan.contains(peer)
        }
        return node.directory.values.contains { peer in
            let mayBeLeaving = !source.isSettled && peer.region == source.region
            return (mayBeLeaving || keepsChunks(of: source, peer.id, in: peer.region)) && !keepsChunks(of: clone, peer.id, in: peer.region)
        }
    }

    private static func cloneWork(
        _ order: CloneOrder, _ call: ServedCall, _ source: FilesystemRecord, _ target: FilesystemRecord, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> CloneWork {
        guard let files = node.groups.files(of: source.group) else {
            throw .failure(cloneFailure(order, .unavailable, "it is no longer on this node", "try again"))
        }
        let info = CommitInfo(
            session: max(1, SeededGenerator.mix(call.node.rawValue) ^ call.call.rawValue), author: order.author,
            message: "clone of \(source.label)\(order.version.map { " at \($0)" } ?? "")")
        let wanted = ChunkPlacement(plan: target.plan, policy: target.policy, table: node.regionTable())
        let (namespace, time) = (files.namespace, node.wallTime)
        let tree = order.version.flatMap { try? namespace.tree(at: $0) } ?? namespace.tree
        let work = try node.compute(.cloneTree, isLarge: node.isLarge(tree), &progress) { () -> Result<CloneWork, NamespaceError> in
            do throws(NamespaceError) {
                return .success(cloneWork(try namespace.clone(at: order.version, info: info, time: time), info, wanted))
            } catch { return .failure(error) }
        }
        do throws(NamespaceError) { return try work.get() } catch { throw .failure(FileFailure(error, operation: "clone")) }
    }

    private static func cloneWork(_ state: NamespaceState, _ info: CommitInfo, _ wanted: ChunkPlacement) -> CloneWork {
        var writer = XDRWriter()
        var encoder = SnapshotEncoder(state)
        while let piece = encoder.next() { writer.write(opaque: piece) }
        let work = Publication(tree: state.tree, whole: nil, bytes: writer.bytes, digest: SHA256.hash(writer.bytes), info: info)
        var seen: Set<ChunkID> = []
        var chunks: [ChunkReference] = []
        state.forEachReferencedChunk { if seen.insert($0.id).inserted { chunks.append($0) } }
        let batches = Self.batches(of: chunks, to: wanted.destinations)
        // Where a region is enough by itself, both copies are required, so a failed target needs a replacement.
        let sufficient = wanted.regions.filter { wanted.rule.isSatisfied(copiesIn: [$0, $0]) }
        let spares = Self.batches(of: chunks) { chunk in
            sufficient.compactMap { region in wanted.spare(for: chunk, in: region).map { ChunkDestination(node: $0, region: region) } }
        }
        return CloneWork(
            publication: work, parts: work.parts, chunks: chunks, copies: chunks.map { _ in [] }, batches: batches + spares,
            firstSpare: batches.count)
    }

    private static func batches(of chunks: [ChunkReference], to destinations: (ChunkID) -> [ChunkDestination]) -> [(
        node: NodeID, region: RegionID, indices: [Int]
    )] {
        var shares = OrderedTable<NodeID, (region: RegionID, indices: [Int])>()
        for (index, chunk) in chunks.enumerated() {
            for destination in destinations(chunk.id) {
                if shares.update(destination.node, { $0.indices.append(index) }) == nil {
                    shares[destination.node] = (destination.region, [index])
                }
            }
        }
        var batches: [(node: NodeID, region: RegionID, indices: [Int])] = []
        for (node, share) in shares {
            for start in stride(from: 0, to: share.indices.count, by: gatheredAtOnce) {
                batches.append((node, share.region, Array(share.indices[start..<min(start + gatheredAtOnce, share.indices.count)])))
            }
        }
        return batches
    }

    /// Waits until the chunks satisfy the clone's durability rule, before its tree is published. The remaining copies are fetched when that
    /// entry is applied.
    private static func gather(
        _ work: inout CloneWork, _ order: CloneOrder, _ source: FilesystemRecord, _ target: FilesystemRecord, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard !work.batches.isEmpty, !progress.hasBegun(work.proposal) else { return }
        let rule = ChunkPlacement(plan: target.plan, policy: target.policy, table: node.regionTable()).rule
        var underWay = 0
        var firstFailure: String?
        var fullNode: NodeID?
        for (number, batch) in work.batches.enumerated() {
            guard number < work.firstSpare || firstFailure != nil else { break }
            // A check quarantines corrupt copies, so the fetch after it replaces them.
            let check = Step(.place, number, in: .holder, attempt: work.round)
            let isChecking = if case .missing? = progress.result(of: check) { false } else { work.verifiesCopies }
            let place = isChecking ? check : Step(.place, number, attempt: work.round)
            if let ended = progress.result(of: place) {
                guard case .done = ended else {
                    let cause: String = if case .failed(let failure) = ended { failure.cause } else { "no node supplied a chunk" }
                    firstFailure = firstFailure ?? "node \(batch.node): \(cause)"
                    let bytes = batch.indices.reduce(0) { $0 + UInt64(work.chunks[$1].length) }
                    if let disk = node.swim.member(batch.node)?.facts, disk.capacityBytes > 0, disk.freeBytes < bytes {
                        fullNode = batch.node
                    }
                    continue
                }
                if work.counted.insert(number).inserted { for index in batch.indices { work.copies[index].append(batch.region) } }
                continue
            }
            guard underWay < gathersInFlight else { break }
            underWay += 1
            guard !progress.hasBegun(place) else { continue }
            let wanted = batch.indices.map { work.chunks[$0] }
            do throws(Interrupt) {
                _ = try node.callPeer(
                    batch.node, source.group, isChecking ? .content(.chunks(.verify, wanted)) : .bring(wanted), at: place, &progress)
            } catch { if case .failure = error { continue } }
        }
        if underWay > 0, !(work.copies.allSatisfy { rule.isSatisfied(copiesIn: $0) }) { throw .waiting }
        guard work.copies.allSatisfy({ rule.isSatisfied(copiesIn: $0) }) else {
            if let fullNode {
                throw .failure(
                    cloneFailure(order, .noSpace, "node \(fullNode) has no space for its content", "free some space"))
            }
            throw .failure(
                cloneFailure(
                    order, .unavailable, "too few nodes could fetch its content\(firstFailure.map { " (\($0))" } ?? "")",
                    "check that the nodes are up and have space"))
        }
    }
}

/// The source and the target of a clone.
package struct CloneOrder: Hashable, Sendable, XDRCodable {
    package var source: FilesystemID
    /// A version of a volume; nil for the current state.
    package var version: VersionID?
    /// An empty file system that was created for this clone (`FilesystemOptions.origin`).
    package var target: FilesystemID
    /// The requester, for the history.
    package var author: String

    package init(source: FilesystemID, version: VersionID?, target: FilesystemID, author: String) {
        self.source = source
        self.version = version
        self.target = target
        self.author = author
    }
    package func encode(to writer: inout XDRWriter) {
        writer.write(source)
        writer.write(version)
        writer.write(target)
        writer.write(author)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            source: try reader.value(), version: try reader.optional(), target: try reader.value(),
            author: try reader.string(limit: CommitInfo.authorBytes))
    }
}

/// A clone in progress at the source's leader.
struct CloneWork {
    var publication: Publication
    let parts: UInt32
    let chunks: [ChunkReference]
    /// For each chunk, the region of every confirmed copy.
    var copies: [[RegionID]]
    /// The chunks that each node is to fetch, in batches.
    let batches: [(node: NodeID, region: RegionID, indices: [Int])]
    /// The batches from this index on go to spare nodes, and start only after another batch has failed.
    let firstSpare: Int
    var counted: Set<Int> = []
    var envelope: [UInt8]?
    /// Only the grace period keeps the gathered copies until the clone is in the target's log. After this time, they are gathered again.
    private(set) var appendBy: Instant?
    private(set) var round = 0
    /// Whether a copy that a node already has counts only after it was read.
    var verifiesCopies = false

    var proposal: Step { Step(.propose, attempt: round) }

    mutating func beginRound(until end: Instant) {
        guard !batches.isEmpty else { return }
        if appendBy != nil { (round, counted, copies) = (round + 1, [], chunks.map { _ in [] }) }
        appendBy = end
    }
}

extension FilesMachine {
    static func decodeTree(_ bytes: [UInt8]) throws(UndecodableEntry) -> NamespaceState {
        var decoder = SnapshotDecoder()
        do {
            var reader = XDRReader(bytes)
            while reader.remaining > 0 { try decoder.consume(Array(try reader.opaque(limit: SnapshotDecoder.pieceBytes))) }
            return try decoder.finish()
        } catch {
            throw UndecodableEntry(layer: "uploaded tree", cause: "\(error)")
        }
    }

    /// Installs a clone's tree in a file system that is still empty.
    mutating func adoptTree(_ bytes: [UInt8], _ info: CommitInfo, adopting: inout [ChunkReference]) throws(UndecodableEntry) -> FilesResult
    {
        func refuse(_ code: FileFailure.Code, _ cause: String) -> FilesResult {
            .failed(FileFailure(code, operation: "clone", object: filesystem.description, cause: cause))
        }
        guard namespace.version == VersionID(0), namespace.statistics.inodes <= 1 else {
            let isRepeat = info.session != 0 && namespace.history[VersionID(1)]?.info.session == info.session
            return isRepeat ? .done : refuse(.exists, "it is not empty")
        }
        var state = try Self.decodeTree(bytes)
        // The clone keeps the settings that it was created with, except for the salt that the source's pages were built with.
        var settings = namespace.settings
        settings.salt = state.settings.salt
        _ = state.apply(.configure(settings), context: CommandContext(time: state.history.latest.time))
        namespace = state
        var chunks: [ChunkReference] = []
        state.forEachReferencedChunk { chunks.append($0) }
        adopting = chunks
        return .done
    }
}
