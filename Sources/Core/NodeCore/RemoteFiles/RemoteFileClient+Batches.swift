import Catalog
import FileAPI
import FileServer
import Primitives

/// The progress of a batch at the client's node.
struct SentBatch {
    /// The changes that earlier compounds have applied, and the number of those compounds.
    var applied = 0
    var compounds = 0
    /// The changes that are being sent.
    var portion: BatchPortion
}

// Batches of changes and of reads on a network file system, at the client's node. The leader resolves the paths, so a batch costs one
// round trip however many directories it touches.
extension RemoteFileClient {
    /// A batch cannot be conditional on one file's version.
    func acceptsBatches(_ session: SessionContext) -> Bool { session.options.expectedFile == nil }

    private func requireBatches(_ session: SessionContext, _ operation: FileOperation) throws(Interrupt) {
        guard !acceptsBatches(session) else { return }
        throw .refusal(.notSupported, operation, "the session expects one version of a file", hint: "use a session without that condition")
    }

    mutating func applyBatch(
        _ batch: ChangeBatch, _ payload: Payload?, _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        var sent: SentBatch
        if let begun = progress.remote.batch {
            sent = begun
        } else {
            try requireBatches(session, operation)
            if let failure = batch.refusal(ofPayload: Int(payload?.length ?? 0)) ?? batch.refusalByNetworkFileSystem {
                throw .failure(failure)
            }
            sent = SentBatch(portion: BatchPortion(batch, from: 0))
        }
        defer { progress.remote.keep(sent) }
        while sent.applied < batch.changes.count {
            let place = Step(.call, attempt: sent.compounds)
            if !progress.hasBegun(place), !node.proposers.hasRoom(for: sent.portion.stamps, in: session.group) {
                let failure = FileFailure(
                    .overloaded, operation: operation.name, object: operation.object,
                    cause: "too many changes from this node are already in flight", hint: "try again")
                guard sent.applied > 0 else { throw .failure(failure) }
                return .batch(BatchResult(applied: UInt32(sent.applied), failure: failure))
            }
            let result = try send(sent.portion, place, payload, session, operation, &node, &progress)
            sent.applied += Int(result.applied)
            sent.compounds += 1
            if let failure = result.failure {
                return .batch(BatchResult(applied: UInt32(sent.applied), failure: failure.about(batch.changes[sent.applied].action)))
            }
            sent.portion = BatchPortion(batch, from: sent.applied)
        }
        return .batch(BatchResult(applied: UInt32(sent.applied)))
    }

    private mutating func send(
        _ portion: BatchPortion, _ place: Step, _ payload: Payload?, _ session: SessionContext, _ operation: FileOperation,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> BatchResult {
        let content = portion.length > 0 ? payload : nil
        // Before the compound is sent, in case no answer comes, and again with the answer.
        forgetCaches(of: session, &node)
        let answer = try compoundOrFail(place, [.batch(portion)], session, operation, payload: content, change: true, &node, &progress)
        guard case .bytes(let bytes)? = answer.results.last, let result = try? BatchResult(xdr: bytes),
            Int(result.applied) + (result.failure == nil ? 0 : 1) <= portion.changes.count
        else { throw .unexpected(operation) }
        return result
    }

    /// The session does not learn which inodes a batch changes, so it forgets all of them.
    private mutating func forgetCaches(of session: SessionContext, _ node: inout NodeServices) {
        updateCaches(session.id, node) { caches, _ in caches = NFSCaches(lifetime: session.options.attributeCache) }
        node.deferred.dropEvicted { readCache.drop(session.id, dropped: &$0) }
    }

    mutating func readFiles(
        _ paths: [FilePath], _ session: SessionContext, _ operation: FileOperation, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileValue {
        try requireBatches(session, operation)
        // Paths beyond the size of a message get no slice.
        var size = 0
        let asked = paths.prefix { path in
            size += path.encodedSize
            return size <= ChangeBatch.encodedLimit
        }
        let answer = try compoundOrFail(Step(.call), [.readFiles(Array(asked))], session, operation, &node, &progress)
        progress.attachment = answer.data
        guard case .bytes(let bytes) = answer.results[0] else { throw .unexpected(operation) }
        var reader = XDRReader(bytes)
        var slices = [FileSlice?](repeating: nil, count: paths.count)
        do throws(XDRError) {
            for position in asked.indices { slices[position] = try reader.optional() }
        } catch {
            throw .unexpected(operation)
        }
        return .slices(slices)
    }
}

extension ChangeBatch {
    fileprivate var refusalByNetworkFileSystem: FileFailure? {
        for change in changes {
            guard change.action.suitsNetworkFileSystems else {
                return FileFailure(
                    .notSupported, operation: "batch", object: "request", cause: "only volumes support make and fill", hint: "use put")
            }
            guard change.encodedSize <= Self.encodedLimit else {
                return FileFailure(
                    .tooLarge, operation: "batch", object: "request", cause: "a change exceeds \(Self.encodedLimit) bytes",
                    hint: "shorten its names and values")
            }
        }
        return nil
    }
}

extension FileFailure {
    /// The failure in the terms of the change that the client asked for.
    fileprivate func about(_ action: ChangeBatch.Action) -> FileFailure {
        switch action {
        case .operation(let operation): about(operation)
        case .put(let path, _, _, _, _): FileFailure(code, operation: "put", object: path.description, cause: cause, hint: hint)
        case .make, .fill: self
        }
    }
}
