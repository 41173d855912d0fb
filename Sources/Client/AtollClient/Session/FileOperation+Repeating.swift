import FileAPI
import Primitives
import Synchronization

// Network file systems below feature level 12, which keep no receipts: the outcome of a name change whose reply was lost is decided by the
// inodes that the names now have. If another client has changed them too, the outcome is unknown and the operation fails.

extension SessionEndpoint {
    /// The operation's result if it has been applied, and nil if it has not.
    func settled(_ operation: FileOperation, _ object: InodeID?, _ link: Link, _ end: ContinuousClock.Instant?) async throws(FileFailure)
        -> FileValue?
    {
        switch operation {
        case .remove(let path, _):
            guard let now = try await look(path, link, end) else { return .done }
            guard object == nil || now.inode == object else { throw unknownOutcome(operation) }
            return nil
        case .rename(let from, let to, _), .exchange(let from, let to):
            guard let object else { return nil }
            if try await look(to, link, end)?.inode == object { return .done }
            guard try await look(from, link, end)?.inode == object else { throw unknownOutcome(operation) }
            return nil
        case .link(let existing, let new):
            guard existing.components.isEmpty, let now = try await look(new, link, end), now.inode == existing.base else { return nil }
            return .attributes(now)
        case .make(let path, let new):
            guard let now = try await look(path, link, end), now.type == new.form.type, now.owner == new.owner else { return nil }
            guard case .symlink(let target) = new.form else { return nil }
            guard case .link(target) = try await call(.readLink(path: path), nil, link, end).outcome.value else { return nil }
            return .attributes(now)
        default: return nil
        }
    }

    private func unknownOutcome(_ operation: FileOperation) -> FileFailure {
        let failure = FileFailure(
            .ioError, operation: operation.name, object: operation.object,
            cause: "its reply was lost, and another client has changed the same name", hint: "check whether it was applied")
        delegate.log("warning: \(failure)")
        return failure
    }

    /// Nil where there is nothing.
    func look(_ path: FilePath, _ link: Link, _ end: ContinuousClock.Instant?) async throws(FileFailure) -> FileAttributes? {
        do throws(FileFailure) {
            let value = try await call(.stat(path: path, followLinks: false), nil, link, end).outcome.value
            guard case .attributes(let found) = value else { return nil }
            return found
        } catch {
            guard error.code == .notFound || error.code == .stale && path.components.isEmpty else { throw error }
            return nil
        }
    }
}

extension NewObject.Form {
    var type: FileType {
        switch self {
        case .file: .file
        case .directory: .directory
        case .symlink: .symlink
        case .node(let type, _): type
        }
    }
}
