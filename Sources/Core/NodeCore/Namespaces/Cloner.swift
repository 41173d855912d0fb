import Catalog
import FileAPI
import FileServer
import Membership
import Namespace
import Placement
package import Primitives

/// Makes a new file system, of either kind, with the tree of another one or of one of its versions.
///
/// Only metadata is copied. The source's leader reads the tree, has the clone's nodes fetch the chunks, and proposes the tree to the clone's
/// log. A small tree is uploaded in log entries. A large one is an image (`CloneImageExchange`), and shares its pages with the source.
enum Cloner {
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
            progress.clone?.verifiesCopies = leavesCopiesBehind(source, target, node)
        }
        guard var work = progress.clone else { return }
        let operation = FileOperation.clone(into: order.target, version: order.version)
        defer { progress.clone = work }
        if case .done? = progress.result(of: work.proposal) { work.beginRound(until: node.now + node.settings.garbage.trustedFor) }
        if !progress.hasBegun(work.proposal) { try gatherAll(&work, order, source, target, &node, &progress) }
        if work.envelope == nil {
            let body = try command(&work, target, operation, &node, &progress)
            work.envelope = FilesCommand(stamp: nil, at: node.wallTime, body: body).xdrBytes
        }
        guard let envelope = work.envelope else { return }
        let value = try node.step(work.proposal, &progress) { [appendBy = work.appendBy] node, token in
            node.call(target.group, .propose(envelope: envelope), appendBy: appendBy, token: token)
        }
        guard case .applied(_, let bytes) = value, let result = try? FilesResult(xdr: bytes) else { throw .unexpected(operation) }
        if case .failed(let failure) = result { throw .failure(failure) }
    }

    private static func command(
        _ work: inout CloneWork, _ target: FilesystemRecord, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FilesCommand.Body {
        let info = work.publication.info
        if let image = work.image {
            return .adoptImage(CloneImageName(digest: image.digest, request: info.session, files: work.publication.tree.statistics.inodes))
        }
        let session = SessionContext(id: SessionID(0), filesystem: target.id, group: target.group, options: SessionOptions())
        try NamespaceProposer.stageParts(&work.publication, session, operation, &node, &progress)
        guard let upload = work.publication.upload else { throw .unexpected(operation) }
        let context = CommandContext(time: node.wallTime, credentials: Credentials(user: 0, group: 0))
        return .publish(upload, parts: work.parts, work.publication.digest, .tree(info), context)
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
        let imaged: FilesystemID? = node.isLarge(tree) ? target.id : nil
        let work = try node.compute(.cloneTree, isLarge: node.isLarge(tree), &progress) { () -> Result<CloneWork, NamespaceError> in
            do throws(NamespaceError) {
                return .success(CloneWork(try namespace.clone(at: order.version, info: info, time: time), info, wanted, imageOf: imaged))
            } catch { return .failure(error) }
        }
        do throws(NamespaceError) { return try work.get() } catch { throw .failure(FileFailure(error, operation: "clone")) }
    }

    /// Waits until the chunks satisfy the clone's durability rule, before its tree is published. The remaining copies are fetched when that
    /// entry is applied.
    private static func gatherAll(
        _ work: inout CloneWork, _ order: CloneOrder, _ source: FilesystemRecord, _ target: FilesystemRecord, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        while true {
            let (part, wanted) = (work.chunks, work.placement)
            let next = Step(.compute, part.firstBatch, in: .holder, attempt: work.round)
            if !progress.hasBegun(next) { try gather(&work, order, source, target, &node, &progress) }
            guard let rest = part.rest else { return }
            // Calls for copies beyond the rule stay in flight.
            guard progress.hasBegun(next) || progress.pendingSteps.count <= 8 * gathersInFlight else { throw .waiting }
            work.chunks = try node.compute(next, isLarge: true, &progress) {
                CloneChunks(rest, wanted, firstBatch: part.firstBatch + part.batches.count)
            }
            progress.forgetEndedSteps { $0 == next || $0.place == .place }
        }
    }

    private static func gather(
        _ work: inout CloneWork, _ order: CloneOrder, _ source: FilesystemRecord, _ target: FilesystemRecord, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard !work.chunks.batches.isEmpty else { return }
        let rule = ChunkPlacement(plan: target.plan, policy: target.policy, table: node.regionTable()).rule
        let (chunks, first) = (work.chunks.chunks, work.chunks.firstBatch)
        var underWay = 0
        var firstFailure: String?
        var fullNode: NodeID?
        for (number, batch) in work.chunks.batches.enumerated() {
            guard number < work.chunks.firstSpare || firstFailure != nil else { break }
            // A check quarantines corrupt copies, so the fetch after it replaces them.
            let check = Step(.place, first + number, in: .holder, attempt: work.round)
            let isChecking = if case .missing? = progress.result(of: check) { false } else { work.verifiesCopies }
            let place = isChecking ? check : Step(.place, first + number, attempt: work.round)
            if let ended = progress.result(of: place) {
                guard case .done = ended else {
                    let cause: String = if case .failed(let failure) = ended { failure.cause } else { "no node supplied a chunk" }
                    firstFailure = firstFailure ?? "node \(batch.node): \(cause)"
                    let bytes = batch.indices.reduce(0) { $0 + UInt64(chunks[$1].length) }
                    if let disk = node.swim.member(batch.node)?.facts, disk.capacityBytes > 0, disk.freeBytes < bytes {
                        fullNode = batch.node
                    }
                    continue
                }
                work.chunks.confirm(number)
                continue
            }
            guard underWay < gathersInFlight else { break }
            underWay += 1
            guard !progress.hasBegun(place) else { continue }
            let wanted = batch.indices.map { chunks[$0] }
            do throws(Interrupt) {
                _ = try node.callPeer(
                    batch.node, source.group, isChecking ? .content(.chunks(.verify, wanted)) : .bring(wanted), at: place, &progress)
            } catch { if case .failure = error { continue } }
        }
        guard work.chunks.satisfies(rule) else {
            if underWay > 0 { throw .waiting }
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
    /// Has no bytes if there is an image.
    var publication: Publication
    let parts: UInt32
    let image: GroupMachine?
    let placement: ChunkPlacement
    private let firstChunks: CloneChunks
    var chunks: CloneChunks
    var envelope: [UInt8]?
    /// Only the grace period keeps the gathered copies until the clone is in the target's log. After this time, they are gathered again.
    private(set) var appendBy: Instant?
    private(set) var round = 0
    /// Whether a copy that a node already has counts only after it was read.
    var verifiesCopies = false

    /// With `target`, the tree becomes an image of that file system; otherwise it is encoded for an upload.
    init(_ state: NamespaceState, _ info: CommitInfo, _ placement: ChunkPlacement, imageOf target: FilesystemID?) {
        var writer = XDRWriter()
        if target == nil {
            var encoder = SnapshotEncoder(state)
            while let piece = encoder.next() { writer.write(opaque: piece) }
        }
        publication = Publication(tree: state.tree, whole: nil, bytes: writer.bytes, digest: SHA256.hash(writer.bytes), info: info)
        parts = publication.parts
        image = target.map { GroupMachine(state, of: $0) }
        self.placement = placement
        firstChunks = CloneChunks(ChunkScan(state.tree, besides: nil), placement)
        chunks = firstChunks
    }

    var proposal: Step { Step(.propose, attempt: round) }

    mutating func beginRound(until end: Instant) {
        guard !firstChunks.batches.isEmpty else { return }
        if appendBy != nil { (round, chunks) = (round + 1, firstChunks) }
        appendBy = end
    }
}
