import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

/// The progress of a `batch` request.
struct ServedBatch {
    /// The command for the schedule's next entry, or why there is none.
    typealias Plan = Result<NamespaceOperation, FileFailure>

    /// One for each change.
    let contents: [FileContent]
    var schedule: BatchSchedule
    var plan: Plan?
}

// Batches of changes and of reads at the leader of a network file system (docs/formats/wire.md#compound).
extension FileLeader {
    /// From this many inodes on, batches store even the smallest files in chunks, because inline content stays in every replica's memory.
    private static let inlineInodeLimit: UInt64 = 4_096

    /// Applies changes until one fails or the stamps are used up. Every outcome comes from the log: a resent compound may meet a tree
    /// that its first execution has already changed, so a failure that the leader merely foresees proves nothing.
    mutating func serveBatch(
        _ portion: BatchPortion, _ number: Int, _ session: ServedSession, _ payload: Payload?, _ node: inout NodeServices,
        _ mover: inout ContentMover, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        guard let first = session.stamp, first.sequence <= .max - UInt64(portion.stamps),
            portion.length == 0 || Int(portion.offset) + portion.length <= Int(payload?.length ?? 0)
        else { throw .failure(FileFailure(.invalid, operation: "batch", object: "compound", cause: "its stamp or its data is missing")) }
        var batch: ServedBatch
        if let begun = progress.compound.batch {
            batch = begun
        } else {
            let contents = try storeContents(of: portion, session, payload, &node, &mover, &progress)
            try node.prefetch(files: portion.changes.count, of: try served(session, node) { $0 }, request: number, &progress) {
                $0.readLeaves(of: portion.changes.flatMap(\.action.paths))
            }
            batch = ServedBatch(contents: contents, schedule: BatchSchedule(portion.changes))
        }
        defer { progress.compound.keep(batch) }
        var failure: FileFailure?
        while failure == nil, batch.schedule.used < Int(portion.stamps), let range = batch.schedule.next {
            var stamped = session
            stamped.stamp = ClientStamp(
                client: first.client, sequence: first.sequence + UInt64(batch.schedule.used), acknowledged: first.acknowledged,
                opened: first.opened, sparesRecentClients: first.sparesRecentClients)
            let plan = batch.plan ?? planEntry(portion.changes[range], batch.contents[range], session, node)
            batch.plan = plan
            let refusal = try proposeEntry(plan, batch.schedule.used, number, stamped, &node, &progress)
            batch.plan = nil
            guard let refusal else {
                batch.schedule.noteApplied()
                continue
            }
            batch.schedule.noteRefused()
            guard range.count == 1 else { continue }
            // Another client created one of the directories after the entry was planned.
            if case .operation(.makeDirectory(_, _, true)) = portion.changes[range.lowerBound].action, refusal.logged == .exists {
                continue
            }
            failure = refusal.reason
        }
        return .bytes(BatchResult(applied: UInt32(batch.schedule.applied), failure: failure).xdrBytes)
    }

    /// Stores the payload as one stage, waits for the copies of its chunks, and cuts it into the content of each change.
    private func storeContents(
        of portion: BatchPortion, _ session: ServedSession, _ payload: Payload?, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> [FileContent] {
        guard portion.length > 0, let payload else { return portion.changes.map { _ in .inline([]) } }
        if progress.compound.batchInlineLimit == nil {
            let inodes = try served(session, node) { (tree) throws(FileFailure) in tree.statistics.inodes }
            let mayInline = inodes + UInt64(portion.changes.count) < Self.inlineInodeLimit
            progress.compound.beginStoringBatch(inlineLimit: mayInline ? Int(node.settings.inlineLimit) : 0)
        }
        let limit = progress.compound.batchInlineLimit ?? 0
        var packed = try mover.storeContent(
            of: portion.changes, payload, offset: UInt64(portion.offset), inlineLimit: limit, &node, &progress)
        let contents = portion.changes.map { FileContent(packed.next(length: $0.action.length)) }
        let extents = contents.flatMap(\.extents)
        if !extents.isEmpty { try placeServed(extents, "batch", session, &node, &mover, &progress) }
        return contents
    }

    private func planEntry(
        _ changes: ArraySlice<ChangeBatch.Change>, _ contents: ArraySlice<FileContent>, _ session: ServedSession, _ node: NodeServices
    ) -> ServedBatch.Plan {
        guard let machine = node.groups.with(session.group, { $0.boxedMachine }), let state = machine.value.files?.namespace else {
            return .failure(FileFailure(.stale, operation: "use", object: "group \(session.group)", cause: "it is no longer on this node"))
        }
        do throws(FileFailure) {
            return .success(try state.entry(for: changes, contents: contents, context: node.commandContext(session.context)))
        } catch {
            return .failure(error)
        }
    }

    /// Gets the log's verdict on one stamp; nil if its entry was applied, by this leader or an earlier one. A command that cannot be
    /// planned or appended is replaced by one that fails, which also keeps a delayed proposal with the same stamp from taking effect.
    private mutating func proposeEntry(
        _ plan: ServedBatch.Plan, _ entry: Int, _ number: Int, _ session: ServedSession, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (logged: FileFailure.Code, reason: FileFailure)? {
        var foreseen: FileFailure?
        var command = NamespaceOperation.refusal
        switch plan {
        case .success(let planned): command = planned
        case .failure(let failure): foreseen = failure
        }
        var attempt = 2 * entry
        while true {
            do throws(Interrupt) {
                _ = try change(command, number, attempt: attempt, session, &node, &progress)
                return nil
            } catch {
                guard case .failure(let failure) = error, failure.code != .unavailable, !failure.has(.proposerForgotten) else {
                    throw error
                }
                if progress.cameFromLog(Step(.propose, number, attempt: attempt)) {
                    guard failure.code == .conflict else { return (failure.code, failure) }
                    let unknown = FileFailure(
                        .conflict, operation: "batch", object: "change", cause: "an earlier leader refused it", hint: "try again")
                    return (failure.code, foreseen ?? unknown)
                }
                guard foreseen == nil else { throw error }
                foreseen = failure
                command = .refusal
                attempt += 1
            }
        }
    }

    /// All files are taken from one state of the tree. The result holds their slices, and their bytes are attached to the answer.
    func serveReadFiles(
        _ paths: [FilePath], _ number: Int, _ session: ServedSession, _ node: inout NodeServices, _ mover: inout ContentMover,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        let read: PackedRead
        if let chosen = progress.compound.packedRead {
            read = chosen
        } else {
            try node.prefetch(files: paths.count, of: try served(session, node) { $0 }, request: number, &progress) {
                $0.readLeaves(of: paths)
            }
            read = try served(session, node) { (tree) throws(FileFailure) in PackedRead(paths, in: tree) }
            progress.compound.keep(read)
        }
        if read.length > 0 {
            progress.attachment = try mover.readBytes(
                read.extents, under: read.under, offset: 0, length: read.length, of: session.group, number: number, &node, &progress)
        }
        var writer = XDRWriter()
        for slice in read.slices { writer.write(slice) }
        return .bytes(writer.bytes)
    }
}

extension RequestProgress {
    /// Whether the last try of a proposal was answered by the log, not refused on its way there.
    fileprivate func cameFromLog(_ proposal: Step) -> Bool {
        var last = proposal
        while hasBegun(last.afterRecall) { last = last.afterRecall }
        if case .applied? = result(of: last) { return true }
        return false
    }
}
