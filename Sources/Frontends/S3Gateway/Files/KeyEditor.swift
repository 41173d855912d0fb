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
    private static let attempts = 32
    private static let collision = S3Error(.invalidArgument, "The key is not a valid path: one name cannot be both a file and a directory.")
    static let behindLink = S3Error(
        .accessDenied, "The key passes through a symbolic link to a directory. Delete the target's own key.", reason: .behindLink)
    /// Marks a directory that was created only to hold keys.
    private static let prefixAttribute = Array("user.atoll.s3.prefix".utf8)

    let tree: Tree

    /// Renames a finished file to its key. A link at the key is replaced, and its target stays.
    func publish(_ temporary: FilePath, as key: ObjectKey, if conditions: Conditions) async throws {
        try await repeating {
            var entry: FileAttributes?
            if conditions.guardsWrite {
                entry = try await tree.stat(key.path, followLinks: false)
                try conditions.checkWrite(over: await tree.object(key)?.record)
            }
            let directory = try await makeDirectories(key.path.parent)
            // A rename would replace a link to a directory, and with it all the keys below.
            guard try await directory.child(key.name, in: tree) == nil else { throw Self.collision }
            let target = directory.path.appending(key.name)
            try await Permissions(tree: tree).apply(to: temporary, at: target)
            try await tree.perform(
                .rename(from: temporary, to: target, noReplace: conditions.guardsWrite && entry == nil), expecting: entry)
        }
    }

    func putDirectory(_ path: FilePath, _ record: ObjectRecord) async throws {
        try await repeating { try await tree.store(record, at: makeDirectories(path).path) }
    }

    /// Removes the key's own name, never the target of a link.
    func delete(_ key: ObjectKey, if conditions: Conditions) async throws {
        try await repeating {
            guard let directory = try await KeyDirectory.at(key.path.parent, in: tree), case let path = directory.path.appending(key.name),
                let entry = try await tree.stat(path, followLinks: false)
            else { return try conditions.checkWrite(over: nil) }
            let present = try await tree.object(key)
            try conditions.checkWrite(over: present?.record)
            if present == nil {
                // A link dangles if its target's key was deleted first. If it stayed, a later PUT of that key would revive it.
                guard entry.type == .symlink, !directory.isBehindLink, try await tree.stat(path) == nil else { return }
            }
            let holdsKeys = key.isDirectory && present != nil ? try await !tree.isEmpty(present?.file.path ?? path) : false
            guard !directory.isBehindLink, !holdsKeys || entry.type == .directory else { throw Self.behindLink }
            if holdsKeys {
                try await tree.ifPresent(.removeXattr(path: entry.path, name: ObjectRecord.attribute))
            } else {
                try await tree.perform(
                    .remove(path: path, recursive: false), expecting: conditions.guardsWrite || key.isDirectory ? entry : nil)
            }
            try await prune(holdsKeys ? key.path : key.path.parent)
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

    /// A prefix ends with its last key. A directory stays if it is a marker, if S3 did not create it, or if its permissions were changed.
    private func prune(_ deepest: FilePath) async throws {
        var path = deepest
        while !path.isRoot, let directory = try await tree.stat(path, followLinks: false), directory.type == .directory,
            try await tree.isEmpty(directory.path), try await tree.storedRecord(of: directory) == nil,
            try await tree.ifPresent(.getXattr(path: directory.path, name: Self.prefixAttribute)) == .bytes(mark(of: directory))
        {
            guard (try? await tree.perform(.remove(path: path, recursive: false), expecting: directory)) != nil else { return }
            path = path.parent
        }
        if !path.isRoot { tree.thinned.paths.withLock { _ = $0.insert(path) } }
    }

    private func mark(of directory: FileAttributes) async throws -> [UInt8] {
        var text = "\(directory.owner) \(directory.group) \(String(directory.mode, radix: 8))"
        for name in [AccessControlList.accessName, AccessControlList.defaultName] where directory.hasACL || directory.hasDefaultACL {
            guard case .bytes(let list)? = try await tree.ifPresent(.getXattr(path: directory.path, name: name)) else { continue }
            text += " " + SHA256.hash(name + list).hex.prefix(16)
        }
        return Array(text.utf8)
    }

    private func makeDirectories(_ path: FilePath) async throws -> KeyDirectory {
        var directory = KeyDirectory.root
        for name in path.components {
            var child = try await directory.child(name, in: tree)
            if child == nil {
                let new = NewObject(.directory, mode: Permissions.directoryMode, owner: 0, group: 0)
                if case .attributes(let made) = try await tree.session.perform(.make(path: directory.path.appending(name), new)).value {
                    try await tree.session.perform(.setXattr(path: made.path, name: Self.prefixAttribute, value: mark(of: made)))
                }
                child = try await directory.child(name, in: tree)
            }
            guard let child else { throw FileFailure(.notFound, operation: "write", object: "\(path)", cause: "it was removed meanwhile") }
            directory = child
        }
        return directory
    }

    private func repeating(_ step: () async throws -> Void) async throws {
        for attempt in 1...Self.attempts {
            do { return try await step() } catch let failure as FileFailure {
                if attempt < Self.attempts, [.notFound, .stale, .exists, .conflict].contains(failure.code) { continue }
                if [.exists, .notDirectory, .isDirectory, .notEmpty].contains(failure.code) { throw Self.collision }
                throw failure
            }
        }
    }
}
