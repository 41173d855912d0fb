import FileAPI
import FileService
import Primitives
import S3Protocol
import Synchronization

/// The directories in which a session has deleted keys, but not all of them.
final class ThinnedDirectories: Sendable {
    fileprivate let paths = Mutex<Set<FilePath>>([])
}

/// Creates and removes keys, with the directories above them.
///
/// On a network file system, other clients may create or remove the same names meanwhile, so a step that loses such a race is repeated.
struct KeyEditor {
    private static let attempts = 16
    private static let collision = S3Error(.invalidArgument, "The key is not a valid path: one name cannot be both a file and a directory.")

    let tree: Tree

    /// Renames a finished file to its key.
    func publish(_ temporary: FilePath, as key: ObjectKey, if conditions: Conditions) async throws {
        try await repeating { isRepeat in
            var present: S3Object?
            if conditions.guardsWrite {
                present = try await tree.object(key)
                try conditions.checkWrite(over: present?.record)
            }
            if isRepeat { try await makeDirectories(key.path.parent) }
            let rename = FileOperation.rename(from: temporary, to: key.path, noReplace: conditions.guardsWrite && present == nil)
            try await tree.perform(rename, expecting: present?.file)
        }
    }

    func putDirectory(_ path: FilePath, _ record: ObjectRecord) async throws {
        try await repeating { _ in
            try await makeDirectories(path)
            try await tree.store(record, at: path)
        }
    }

    func delete(_ key: ObjectKey, if conditions: Conditions) async throws {
        try await repeating { _ in
            let present = try await tree.object(key)
            try conditions.checkWrite(over: present?.record)
            guard let present else { return }
            if key.isDirectory {
                try await tree.ifPresent(.removeXattr(path: present.file.path, name: ObjectRecord.attribute))
            } else {
                try await tree.perform(.remove(path: key.path, recursive: false), expecting: conditions.guardsWrite ? present.file : nil)
            }
            try await prune(key.isDirectory ? key.path : key.path.parent)
        }
    }

    /// Two nodes can each delete one of a directory's last two keys. Only the later commit shows that the directory is empty.
    func pruneAfterCommit() async throws {
        for _ in 0..<8 {
            let paths = tree.thinned.paths.withLock { exchange(&$0, with: []) }
            guard !paths.isEmpty else { return }
            for path in paths.sorted().reversed() { try await prune(path) }
            guard case .session(let status) = try await tree.session.perform(.sessionStatus).value, status.staged > 0 else { return }
            try await tree.session.perform(.commit(CommitOptions(ifUnchanged: true, message: "S3")))
        }
    }

    /// A prefix ends with its last key, unless it was created as an object.
    private func prune(_ deepest: FilePath) async throws {
        var path = deepest
        while !path.isRoot, let directory = try await tree.stat(path, followLinks: false), directory.type == .directory,
            try await tree.isEmpty(directory.path), try await tree.storedRecord(of: directory) == nil
        {
            guard (try? await tree.perform(.remove(path: path, recursive: false), expecting: directory)) != nil else { return }
            path = path.parent
        }
        if !path.isRoot { tree.thinned.paths.withLock { _ = $0.insert(path) } }
    }

    private func makeDirectories(_ path: FilePath) async throws {
        if !path.isRoot { try await tree.session.perform(.makeDirectory(path: path, mode: 0o755, parents: true)) }
    }

    private func repeating(_ step: (_ isRepeat: Bool) async throws -> Void) async throws {
        for attempt in 1...Self.attempts {
            do { return try await step(attempt > 1) } catch let failure as FileFailure {
                if attempt < Self.attempts, [.notFound, .stale, .exists, .conflict].contains(failure.code) { continue }
                if [.exists, .notDirectory, .isDirectory, .notEmpty].contains(failure.code) { throw Self.collision }
                throw failure
            }
        }
    }
}
