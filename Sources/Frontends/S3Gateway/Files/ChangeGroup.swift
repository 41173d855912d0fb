import FileAPI
import FileService
import HTTPAPI
import NodeAPI
import Primitives
import S3Protocol
import Synchronization

/// One change of a bucket. Content and record go into a temporary file, which `publish` renames, so readers see both or neither.
struct Change: Sendable {
    /// Has the record that `fill` returned.
    typealias Outcome = Result<ObjectRecord?, S3Error>

    /// Set if the change does nothing but put a file at this path, unconditionally.
    private(set) var plainTarget: FilePath?
    /// `fill` reads other files of the bucket.
    var readsBucket = false
    /// The temporary file, if one commit creates it and another publishes it.
    var staged: FilePath?
    /// Creates the temporary file at the given path.
    var fill: (@Sendable (Tree, FilePath) async throws -> ObjectRecord)?
    let publish: @Sendable (Tree, _ temporary: FilePath) async throws -> Void
    /// Of the request, because another task may apply the change.
    let pauses = S3Responder.pauses
    let client = Client()

    final class Client: Sendable {
        private let isGone = Atomic(false)

        var hasLeft: Bool { isGone.load(ordering: .relaxed) }
        func leave() { isGone.store(true, ordering: .relaxed) }
    }

    init(publish: @escaping @Sendable (Tree, FilePath) async throws -> Void) { self.publish = publish }

    /// Publishes a file under a key.
    init(to key: ObjectKey, if conditions: Conditions) {
        self.init { tree, temporary in try await KeyEditor(tree: tree).publish(temporary, as: key, if: conditions) }
        plainTarget = conditions.guardsWrite ? nil : key.path
    }

    static let temporaryPrefix = ".upload-"

    static func temporary(in directory: FilePath) -> FilePath { directory.appending(Array((temporaryPrefix + Upload.newID()).utf8)) }
}

/// Applies changes in one session and, on a volume, in one commit. Each change succeeds or fails by itself.
///
/// A volume resolves conflicts by moving or dropping files, which S3 clients would see as lost keys. A group therefore commits only if
/// there is no conflict, and otherwise starts again on the latest version. After two conflicts, unconditional overwrites of
/// existing files commit without the check.
struct ChangeGroup: Sendable {
    private static let retryTime = Duration.seconds(20)

    private struct Filled: Sendable {
        let change: Change
        let temporary: FilePath
        var outcome: Change.Outcome
    }

    let changes: [Change]
    let bucket: FilesystemID
    let service: any NodeService

    /// For a change whose `fill` cannot be repeated.
    func runOnce() async throws -> [Change.Outcome] { try await Tree(bucket, service).closing { try await apply(changes, in: $0) } }

    func run() async -> [Change.Outcome] {
        // A change from before a pause fails alone.
        let refusals = changes.map { change -> Change.Outcome? in
            do { try change.pauses?.check("change", "bucket") } catch { return .failure(S3Error(error)) }
            return nil
        }
        let oldest = zip(changes, refusals).compactMap { $1 == nil ? $0.pauses : nil }.min { $0.start < $1.start }
        return await S3Responder.$pauses.withValue(oldest) { await complete(refusals) }
    }

    /// Applies the changes that have no outcome yet.
    private func complete(_ known: [Change.Outcome?]) async -> [Change.Outcome] {
        var outcomes = known
        var failure = S3Error(.slowDown, "Other clients keep changing the same keys.")
        var conflicts = 0
        let deadline = ContinuousClock.now + Self.retryTime
        while case let pending = changes.indices.filter({ outcomes[$0] == nil && !changes[$0].client.hasLeft }), !pending.isEmpty,
            ContinuousClock.now < deadline
        {
            do {
                try await Tree(bucket, service).closing { tree in
                    // A distant node would never win a busy key. Between two overwrites of a file, the merge does what S3 does.
                    let forced = conflicts < 2 ? [] : try await overwrites(among: pending, in: tree)
                    let chosen = forced.isEmpty ? pending : forced
                    let results = try await apply(chosen.map { changes[$0] }, in: tree, allowingConflicts: !forced.isEmpty)
                    for (index, result) in zip(chosen, results) { outcomes[index] = result }
                }
            } catch let error as FileFailure where error.code == .conflict {
                try? await Task.sleep(for: .milliseconds(Int.random(in: 0...min(200, 10 * conflicts))))
                conflicts += 1
            } catch {
                failure = S3Error(error)
                break
            }
        }
        return outcomes.map { $0 ?? .failure(failure) }
    }

    private func overwrites(among indices: [Int], in tree: Tree) async throws -> [Int] {
        var found: [Int] = []
        for index in indices {
            if let path = changes[index].plainTarget, try await tree.stat(path, followLinks: false)?.type == .file { found.append(index) }
        }
        return found
    }

    private func apply(_ changes: [Change], in tree: Tree, allowingConflicts: Bool = false) async throws -> [Change.Outcome] {
        // Without a leader, a session opens on an old version. A deletion or a condition must not be decided on that.
        if bucket.kind == .volume, changes.contains(where: { $0.plainTarget == nil || $0.readsBucket }) {
            try await tree.session.perform(.reload(.latest, discard: false))
        }
        let filled = await changes.concurrently { await fill($0, in: tree) }
        // A volume session checks conditions and changes names in separate steps, so its changes take turns.
        let outcomes = try await filled.concurrently(width: bucket.kind == .volume ? 1 : 32) { try await publish($0, in: tree) }
        let isChanged = zip(changes, outcomes).contains { if case .success = $1 { true } else { $0.staged != nil && $0.fill == nil } }
        guard bucket.kind == .volume, isChanged else { return outcomes }
        // The others start again without it.
        guard !changes.contains(where: \.client.hasLeft) else {
            throw FileFailure(.conflict, operation: "commit", object: "bucket", cause: "a client has disconnected")
        }
        let bytes = outcomes.reduce(0) { $0 + min((try? $1.get())?.size ?? 0, 1 << 40) }
        try await tree.perform(.commit(CommitOptions(ifUnchanged: !allowingConflicts, message: "S3")), replicating: bytes)
        // The changes are durable, whatever becomes of this.
        try? await KeyEditor(tree: tree).pruneAfterCommit()
        return outcomes
    }

    private func fill(_ change: Change, in tree: Tree) async -> Filled {
        // On a volume, the file is renamed before the commit, so it needs no hidden directory.
        let temporary = change.staged ?? Change.temporary(in: bucket.kind == .volume ? .root : .s3Staging)
        var filled = Filled(change: change, temporary: temporary, outcome: .success(nil))
        guard let fill = change.fill else { return filled }
        do {
            var record = try await fill(tree, temporary)
            record.modified = .now()
            let dated = try await tree.session.perform(
                .setAttributes(path: temporary, changes: AttributeChanges(modified: record.modified)))
            guard case .attributes(let file) = dated.value else { throw S3Error(.internalError, "The node returned no attributes.") }
            try await tree.identify(file, in: &record)
            try await tree.store(record, at: file.path)
            filled.outcome = .success(record)
        } catch {
            filled.outcome = .failure(S3Error(error))
        }
        return filled
    }

    private func publish(_ filled: Filled, in tree: Tree) async throws -> Change.Outcome {
        do {
            let record = try filled.outcome.get()
            try await filled.change.publish(tree, filled.temporary)
            return .success(record)
        } catch {
            if filled.change.fill != nil || filled.change.staged != nil { try await tree.remove(filled.temporary) }
            return .failure(S3Error(error))
        }
    }
}
