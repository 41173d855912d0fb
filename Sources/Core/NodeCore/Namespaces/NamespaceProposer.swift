import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

/// Reads and changes a file system's replicated namespace for a session, through its log. It works for both kinds.
enum NamespaceProposer {
    /// The change that an allocation needs; nil if the file is long enough.
    static func growth(
        of inode: InodeID, _ offset: UInt64, _ length: UInt64, extend: Bool, in state: NamespaceState?, for operation: FileOperation? = nil
    ) throws(Interrupt) -> NamespaceOperation? {
        guard let state else {
            throw .failure(
                FileFailure(.stale, operation: "allocate", object: "\(inode)", cause: "its file system is no longer on this node"))
        }
        do throws(NamespaceError) {
            return try state.allocating(inode, offset: offset, length: length, extend: extend)
        } catch {
            let failure = FileFailure(error, operation: "allocate")
            throw .failure(operation.map { failure.about($0) } ?? failure)
        }
    }

    static func configureQuota(
        _ change: QuotaChange, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        try followLeader(session.group, &node, &progress)
        let settings = change.applied(to: try latest(session, operation, node).settings)
        var fields: NamespaceSettings.Fields = []
        if change.bytes != nil { fields.insert(.maximumBytes) }
        if change.files != nil { fields.insert(.maximumInodes) }
        let applied = try propose(.configureFields(settings, fields: fields), session, operation, Step(.propose, 1), &node, &progress)
        try node.waitApplied(session.group, applied.index, Step(.applied, 1), &progress)
        return .done
    }

    /// Applies everything that was committed when this step began, and records that time as the replica's freshness.
    static func followLeader(_ group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) {
        let asked = progress.session.beginLeaderQuery(now: node.now)
        let index = try node.readIndexWithRetry(group, &progress)
        countReadIndex(group, node, &progress)
        try node.waitApplied(group, index, Step(.applied), &progress)
        _ = node.groups.update(group) { $0.freshAsOf = max($0.freshAsOf ?? asked, asked) }
    }

    /// A read index that a leader in another region confirmed cost one round trip.
    private static func countReadIndex(_ group: GroupID, _ node: NodeServices, _ progress: inout RequestProgress) {
        guard progress.chargeOnce(.readIndex), let leader = node.groups[group]?.leader, node.isWideArea(leader) else { return }
        progress.cost.wideAreaRoundTrips += 1
        progress.cost.wideAreaBytes += 128
    }

    /// Proposes `change` once, and waits until the local replica has applied it.
    static func apply(
        _ change: NamespaceOperation, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let applied = try propose(change, session, operation, Step(.propose, 1), &node, &progress)
        try node.waitApplied(session.group, applied.index, Step(.applied, 1), &progress)
    }

    /// The newest state of the volume that this node has applied.
    static func latest(_ session: SessionContext, _ operation: FileOperation, _ node: NodeServices) throws(Interrupt) -> NamespaceState {
        guard let files = node.groups.files(of: session.group) else {
            throw .refusal(.unavailable, operation, "this node holds no replica of it")
        }
        return files.namespace
    }

    /// Proposes one change of a file system's tree. Returns its result and its log index.
    static func propose(
        _ change: NamespaceOperation, _ session: SessionContext, _ operation: FileOperation, _ place: Step, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (result: FilesResult, index: UInt64) {
        if !progress.hasBegun(place), let failure = node.tooManyProposals(session.group, operation.name, operation.object) {
            throw .failure(failure)
        }
        let value = try node.step(place, &progress) { node, token in
            let stamp = node.makeStamp(session.group)
            node.proposers.track(stamp, of: session.group, until: token)
            let command = NamespaceCommand(change, context: node.commandContext(session))
            let envelope = FilesCommand(stamp: stamp, at: node.wallTime, body: .namespace(command)).xdrBytes
            node.call(session.group, .propose(envelope: envelope), token: token)
        }
        guard case .applied(let index, let bytes) = value, let result = try? FilesResult(xdr: bytes) else { throw .unexpected(operation) }
        if case .failed(let failure) = result {
            node.renewIfForgotten(session.group, failure)
            throw .failure(failure.about(operation))
        }
        return (result, index)
    }

    /// The parts of one change in flight. More would only queue for the same link.
    private static var partsInFlight: Int { 4 }

    /// Appends all parts to the log. After a failure they are dropped, and nothing is published.
    static func stageParts(
        _ work: inout Publication, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard work.whole == nil else { return }
        if work.upload == nil {
            let limit = if case .clone = operation { CommitUploads.treePartLimit } else { CommitUploads.partLimit }
            if work.parts > limit {
                throw .failure(
                    FileFailure(
                        .tooLarge, operation: operation.name, object: session.filesystem.description,
                        cause: "the changes total \(work.bytes.count) bytes; the limit is \(CommitUploads.partLimit) MiB",
                        hint: "commit in smaller steps"))
            }
            work.upload = UploadID(node: node.settings.id, session: session.id, number: node.identifiers.makeUploadNumber())

        }
        guard let upload = work.upload else { return }
        var underWay = 0
        for number in 0..<work.parts {
            let place = Step(.propose, Int(number), in: .uploadPart)
            if let ended = progress.result(of: place) {
                try requireStaged(ended, session, operation, &node)
                continue
            }
            guard underWay < partsInFlight else { break }
            underWay += 1
            guard !progress.hasBegun(place) else { continue }
            if let failure = node.tooManyProposals(session.group, operation.name, operation.object) { throw .failure(failure) }
            let bytes = work.part(number)
            do throws(Interrupt) {
                _ = try node.step(place, &progress) { node, token in
                    let stamp = node.makeStamp(session.group)
                    node.proposers.track(stamp, of: session.group, until: token)
                    let body = FilesCommand.Body.stagePart(upload, part: number, bytes)
                    node.call(
                        session.group, .propose(envelope: FilesCommand(stamp: stamp, at: node.wallTime, body: body).xdrBytes), token: token)
                }
            } catch {
                guard case .waiting = error else { throw error }
            }
        }
        if underWay > 0 { throw .waiting }
        work.bytes = []
    }

    private static func requireStaged(_ ended: StepValue, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices)
        throws(Interrupt)
    {
        if case .failed(let failure) = ended { throw .failure(failure) }
        guard case .applied(_, let bytes) = ended, let result = try? FilesResult(xdr: bytes) else { throw .unexpected(operation) }
        if case .failed(let failure) = result {
            node.renewIfForgotten(session.group, failure)
            throw .failure(failure.about(operation))
        }
    }
}
