import FileAPI
import FileService
import Primitives
import S3Protocol

/// Gives an object the owner, group, mode and ACL that a write through a mount would leave. It is built in another directory, and a
/// rename inherits nothing.
struct Permissions {
    /// As `mkdir` with the usual umask, which a default ACL overrides.
    static let directoryMode = NewMode.word(0o777, umask: 0o022)

    private struct Wanted {
        var owner: UInt32 = 0
        var group: UInt32 = 0
        var mode: UInt32 = 0o644
        var list: AccessControlList?
    }

    let tree: Tree

    /// Keeps unpublished content from other users, and returns the mode for a temporary file.
    ///
    /// On a volume, the final mode and the rename are in one commit. On a network file system they are separate steps, so the staging
    /// directory itself must be closed.
    func prepareStaging() async throws -> UInt32 {
        guard tree.bucket.kind == .nfs else { return 0o600 }
        let staging = try await tree.stat(.s3Staging, followLinks: false)
        guard staging?.type ?? .directory == .directory else { throw S3Error(.invalidRequest, "/.atoll-s3 is not a directory. Remove it.") }
        if staging == nil {
            do { try await tree.session.perform(.makeDirectory(path: .s3Staging, mode: 0o700, parents: false)) } catch {
                guard error.code == .exists else { throw error }
            }
        }
        if staging?.mode != 0o700 || staging?.owner != 0 {
            try await tree.session.perform(.setAttributes(path: .s3Staging, changes: AttributeChanges(mode: 0o700, owner: 0)))
        }
        return 0o644
    }

    /// Prepares `temporary` for its rename to `target`. It takes the permissions of the file that it replaces, or inherits them.
    func apply(to temporary: FilePath, at target: FilePath) async throws {
        let wanted = try await permissions(at: target)
        // If it is missing, the rename fails.
        guard let file = try await tree.stat(temporary) else { return }
        if let list = wanted.list {
            try await tree.session.perform(.setXattr(path: file.path, name: AccessControlList.accessName, value: list.xattr))
        } else if file.hasACL {
            try await tree.session.perform(.removeXattr(path: file.path, name: AccessControlList.accessName))
        } else if (file.owner, file.group, file.mode) == (wanted.owner, wanted.group, wanted.mode) {
            return
        }
        let changes = AttributeChanges(mode: wanted.mode, owner: wanted.owner, group: wanted.group)
        try await tree.session.perform(.setAttributes(path: file.path, changes: changes))
    }

    private func permissions(at target: FilePath) async throws -> Wanted {
        if let old = try await tree.stat(target, followLinks: false), old.type == .file {
            let list = old.hasACL ? try await list(AccessControlList.accessName, of: old) : nil
            return Wanted(owner: old.owner, group: old.group, mode: old.mode & 0o777, list: list)
        }
        guard let directory = try await tree.stat(target.parent) else { throw Self.changed }
        var wanted = Wanted(group: directory.mode & 0o2000 == 0 ? 0 : directory.group)
        if directory.hasDefaultACL {
            let list = try await list(AccessControlList.defaultName, of: directory)
            (wanted.mode, wanted.list) = (0o666 & list.mode, list)
        }
        return wanted
    }

    private func list(_ name: [UInt8], of file: FileAttributes) async throws -> AccessControlList {
        guard case .bytes(let bytes)? = try await tree.ifPresent(.getXattr(path: file.path, name: name)) else { throw Self.changed }
        return try AccessControlList(xattr: bytes)
    }

    private static let changed = FileFailure(.stale, operation: "write", object: "object", cause: "its directory or permissions changed")
}
