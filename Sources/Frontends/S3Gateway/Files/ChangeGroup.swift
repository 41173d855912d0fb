import FileAPI
import FileService
import HTTPAPI
import NodeAPI
import Primitives
import S3Protocol

/// One change of a bucket. Content and record go into a temporary file, which `publish` renames, so readers see both or neither.
struct Change: Sendable {
    /// Has the record that `fill` returned.
    typealias Outcome = Result<ObjectRecord?, S3Error>

    /// It must not be committed if another commit has changed the same files.
    var isConditional = false
    /// Creates the temporary file at the given path.
    var fill: (@Sendable (Tree, FilePath) async throws -> ObjectRecord)?
    let publish: @Sendable (Tree, _ temporary: FilePath) async throws -> Void

    init(publish: @escaping @Sendable (Tree, FilePath) async throws -> Void) { self.publish = publish }

    /// Publishes a file under a key.
    init(to key: ObjectKey, if conditions: Conditions) {
        self.init { tree, temporary in try await KeyEditor(tree: tree).publish(temporary, as: key, if: conditions) }
        isConditional = conditions.guardsWrite
    }
}

/// Applies changes in one session and, on a volume, in one commit. Each change succeeds or fails by itself.
struct ChangeGroup: Sendable {
    private struct Filled: Sendable {
        let change: Change
        let temporary: FilePath
        var outcome: Change.Outcome
    }

    let changes: [Change]
    let bucket: FilesystemID
    let service: any NodeService

    /// After a conflict with another commit, starts again on the latest version, up to `attempts` times in all.
    func run(attempts: Int) async -> [Change.Outcome] {
        do { return try await Tree(bucket, service).closing(after: apply) } catch {
            let failure = S3Error(error)
            guard failure.code == .conditionalRequestConflict else { return changes.map { _ in .failure(failure) } }
            if attempts > 1 { return await run(attempts: attempts - 1) }
            // The unconditional changes must not fail because of the others.
            let plain = changes.filter { !$0.isConditional }
            var rest: ArraySlice<Change.Outcome> = []
            if (1..<changes.count).contains(plain.count) {
                rest = await Self(changes: plain, bucket: bucket, service: service).run(attempts: 1)[...]
            }
            return changes.map { ($0.isConditional ? nil : rest.popFirst()) ?? .failure(failure) }
        }
    }

    private func apply(in tree: Tree) async throws -> [Change.Outcome] {
        let filled = try await changes.concurrently { await fill($0, in: tree) }
        // A volume session checks conditions and changes names in separate steps, so its changes take turns.
        let outcomes = try await filled.concurrently(width: bucket.kind == .volume ? 1 : 32) { try await publish($0, in: tree) }
        guard bucket.kind == .volume else { return outcomes }
        let accepted = zip(changes, outcomes).filter { if case .success = $1 { true } else { false } }
        guard !accepted.isEmpty else { return outcomes }
        let options = CommitOptions(ifUnchanged: accepted.contains { $0.0.isConditional }, message: "S3")
        let bytes = outcomes.reduce(0) { $0 + min((try? $1.get())?.size ?? 0, 1 << 40) }
        if case .receipt(let receipt) = try await tree.perform(.commit(options), replicating: bytes), receipt.changes == 0 {
            // An isolated node opens sessions on an old version. It must not confirm the deletion of a key that it has yet to see.
            try await tree.session.perform(.reload(.latest, discard: true))
        }
        return outcomes
    }

    private func fill(_ change: Change, in tree: Tree) async -> Filled {
        // A volume's temporary file is never committed, so it needs no hidden directory.
        let temporary = (bucket.kind == .volume ? FilePath.root : .s3Staging).appending(Array(".upload-\(Upload.newID())".utf8))
        var filled = Filled(change: change, temporary: temporary, outcome: .success(nil))
        guard let fill = change.fill else { return filled }
        do {
            var record = try await fill(tree, temporary)
            record.modified = .now()
            try await tree.store(record, at: temporary)
            try await tree.session.perform(.setAttributes(path: temporary, changes: AttributeChanges(modified: record.modified)))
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
            if filled.change.fill != nil { try await tree.remove(filled.temporary) }
            return .failure(S3Error(error))
        }
    }
}
