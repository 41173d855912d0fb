import FileAPI
import FileService
import HTTPAPI
import NIOCore
import NodeAPI
import Primitives
import S3Protocol

/// A file or directory as an object.
struct S3Object: Sendable {
    let file: FileAttributes
    let record: ObjectRecord
}

extension FileAttributes {
    /// Names this very file, even if its path is given to another.
    var path: FilePath { FilePath(base: inode, components: []) }
}

/// A session on a bucket's file system, at its latest state.
struct Tree: Sendable {
    static let windowBytes = 1 << 20
    static let timeout = Duration.seconds(30)

    let bucket: FilesystemID
    let session: ServerSession
    let thinned = ThinnedDirectories()
    private let service: any NodeService

    init(_ bucket: FilesystemID, _ service: any NodeService, readOnly: Bool = false, expecting: FileVersion? = nil) async throws {
        var options = SessionOptions(readOnly: readOnly, attributeCache: .zero)
        (options.expectedFile, options.asksOnce) = (expecting, true)
        (self.bucket, self.service) = (bucket, service)
        let opened = try await service.session(on: bucket, options: options, within: Self.timeout)
        session = S3Responder.pauses?.guarding(opened) ?? opened
    }

    func close() async { await session.close() }

    func closing<Value>(after body: (Tree) async throws -> Value) async throws -> Value {
        try await session.closing { _ in try await body(self) }
    }

    /// For an operation that waits until `bytes` of content are replicated.
    @discardableResult func perform(_ operation: FileOperation, replicating bytes: UInt64) async throws -> FileValue {
        var patient = session
        patient.within = Self.timeout + .seconds(min(bytes >> 20, 3_600))
        return try await patient.perform(operation).value
    }

    /// Renames or removes only if `file` is unchanged. A volume checks that when it commits.
    func perform(_ operation: FileOperation, expecting file: FileAttributes?) async throws {
        guard bucket.kind == .nfs, let file else { return _ = try await session.perform(operation) }
        _ = try await Tree(bucket, service, expecting: FileVersion(file)).closing { try await $0.session.perform(operation) }
    }

    /// Nil if the path or the attribute does not exist.
    @discardableResult func ifPresent(_ operation: FileOperation) async throws -> FileValue? {
        do throws(FileFailure) { return try await session.perform(operation).value } catch {
            guard [.notFound, .notDirectory, .tooManySymlinks, .stale, .noData].contains(error.code) else { throw error }
            return nil
        }
    }

    // MARK: Names

    func stat(_ path: FilePath, followLinks: Bool = true) async throws -> FileAttributes? {
        guard case .attributes(let file)? = try await ifPresent(.stat(path: path, followLinks: followLinks)) else { return nil }
        return file
    }

    func storedRecord(of file: FileAttributes) async throws -> [UInt8]? {
        guard case .bytes(let bytes)? = try await ifPresent(.getXattr(path: file.path, name: ObjectRecord.attribute)) else { return nil }
        return bytes
    }

    /// A directory is an object if it was created as one, or is empty. Otherwise it is only a prefix of other keys.
    /// A listing skips the fingerprint of files that have not changed since about the time of their upload.
    func object(at path: FilePath, isDirectory: Bool = false, isListing: Bool = false) async throws -> S3Object? {
        for _ in 0..<8 {
            guard let file = try await stat(path, followLinks: !isDirectory), file.type == (isDirectory ? .directory : .file) else {
                return nil
            }
            let stored = try await storedRecord(of: file)
            if stored == nil, isDirectory, try await !isEmpty(file.path) { return nil }
            // The record also looks absent if the file was replaced between the two calls.
            if stored == nil, bucket.kind == .nfs, try await stat(path)?.inode != file.inode { continue }
            var record = ObjectRecord(file, stored: stored)
            if !isDirectory, record.fingerprint != nil, !isListing || file.changed.seconds - file.modified.seconds > 2 {
                guard let found = try await fingerprint(of: file)?.text else { continue }
                if found != record.fingerprint {
                    (record.etag, record.algorithm, record.checksum) = (ObjectRecord(file, stored: nil).etag, nil, nil)
                }
            }
            // The time has changed, as by `touch`. If the bytes have not, what describes them still holds.
            if !isDirectory, !isListing, record.fingerprint == nil, case let earlier = ObjectRecord(file, stored: stored, atAnyTime: true),
                earlier.fingerprint != nil, !earlier.headers.isEmpty || !earlier.tags.stored.isEmpty
            {
                var present = record
                try await identify(file, in: &present)
                guard present.fingerprint != nil else { continue }
                if (present.fingerprint, present.laterExtents) == (earlier.fingerprint, earlier.laterExtents) {
                    (record.headers, record.tags) = (earlier.headers, earlier.tags)
                }
            }
            return S3Object(file: file, record: record)
        }
        throw S3Error(.slowDown, "The object keeps being replaced.")
    }

    func object(_ key: ObjectKey) async throws -> S3Object? {
        guard let directory = try await KeyDirectory.at(key.isDirectory ? key.path : key.path.parent, in: self) else { return nil }
        return try await object(at: key.isDirectory ? directory.path : directory.path.appending(key.name), isDirectory: key.isDirectory)
    }

    func existingObject(_ text: String) async throws -> S3Object {
        guard let key = try? ObjectKey(text), let object = try await object(key) else { throw S3Error.noSuchKey }
        return object
    }

    func isEmpty(_ directory: FilePath) async throws -> Bool {
        guard case .entries(let entries, _)? = try await ifPresent(.list(path: directory, cookie: 0, limit: 1)) else { return false }
        return entries.isEmpty
    }

    /// Whether nothing is left but links, and directories that are not markers, as after deleting every key that a listing returned.
    /// Without files, no link leads to one.
    func holdsNoData() async throws -> Bool {
        guard let root = try await stat(.root) else { return false }
        var (pending, seen) = ([root], [FileAttributes]())
        while let directory = pending.popLast() {
            seen.append(directory)
            for entry in try await entries(of: directory.path) where entry.attributes.type != .symlink {
                guard entry.attributes.type == .directory, try await storedRecord(of: entry.attributes) == nil else { return false }
                pending.append(entry.attributes)
            }
        }
        // A file may have been moved to a directory that the walk had passed.
        return try await seen.concurrently { try await stat($0.path)?.changeID == $0.changeID }.allSatisfy { $0 }
    }

    /// In no useful order. Empty if the directory does not exist.
    func entries<Value>(of directory: FilePath, _ keep: (FileEntry) -> Value?) async throws -> [Value] {
        var found: [Value] = []
        var cookie: UInt64? = 0
        while let after = cookie,
            case .entries(let page, let next)? = try await ifPresent(.list(path: directory, cookie: after, limit: 4_096))
        {
            found += page.compactMap(keep)
            cookie = next
        }
        return found
    }

    /// Nil unless this node has a current replica. The session must have no staged changes.
    func state(of directory: FileAttributes) async throws -> (any DirectoryState)? {
        var version: VersionID?
        if bucket.kind == .volume {
            guard case .session(let status) = try await session.perform(.sessionStatus).value else { return nil }
            version = status.version
        }
        return await (service as? any DirectoryService)?.state(of: directory, in: bucket, at: version)
    }

    func entries(of directory: FilePath) async throws -> [FileEntry] { try await entries(of: directory) { $0 } }

    /// Idempotent.
    func remove(_ path: FilePath, recursive: Bool = false) async throws { try await ifPresent(.remove(path: path, recursive: recursive)) }

    func store(_ record: ObjectRecord, at path: FilePath) async throws {
        try await session.perform(.setXattr(path: path, name: ObjectRecord.attribute, value: record.encoded))
    }

    // MARK: Content

    /// Identifies about the first 64 MiB of a file by its chunks, or by its bytes if they are inline. Nil if the file is gone.
    private func fingerprint(of file: FileAttributes) async throws -> (text: String, end: UInt64)? {
        guard case .extents(let found)? = try await ifPresent(.extents(path: file.path, offset: 0, limit: 256)) else { return nil }
        var bytes = found.extents.flatMap(\.xdrBytes)
        if bytes.isEmpty, found.size > 0 {
            guard case .opened(let handle, _)? = try await ifPresent(.open(path: file.path, mode: .read)) else { return nil }
            bytes = Array(buffer: try await session.read(handle, offset: 0, length: 4_096).data)
            try await session.perform(.close(handle: handle, abandon: false))
        }
        return (String(SHA256.hash(bytes).hex.prefix(16)), found.end)
    }

    /// Sets the record's two digests of the content. Both are nil if the file is gone.
    func identify(_ file: FileAttributes, in record: inout ObjectRecord) async throws {
        (record.fingerprint, record.laterExtents) = (nil, nil)
        guard let first = try await fingerprint(of: file) else { return }
        var (offset, later) = (first.end, Digest?.none)
        while offset < file.size {
            let page = try await ifPresent(.extents(path: file.path, offset: offset, limit: FileExtents.limit))
            guard case .extents(let found)? = page, found.end > offset else { return }
            (offset, later) = (found.end, SHA256.hash(Array((later?.hex ?? "").utf8) + found.extents.flatMap(\.xdrBytes)))
        }
        (record.fingerprint, record.laterExtents) = (first.text, later.map { String($0.hex.prefix(16)) })
    }

    /// Creates a file, with its parents, from what `produce` emits. Nothing is created if that throws.
    func write(_ path: FilePath, from produce: (Emit) async throws -> ObjectRecord) async throws -> ObjectRecord {
        let mode = try await Permissions(tree: self).prepareStaging()
        let handle = try await session.open(path, .replace(mode: mode, refuseExisting: false)).handle
        var offset: UInt64 = 0
        // One write at a time keeps them in order, and overlaps with producing the next window.
        var writing: Task<Void, any Error>?
        do {
            let record = try await produce { window in
                try await writing?.value
                writing = Task { [offset] in _ = try await session.perform(.write(handle: handle, offset: offset), payload: window) }
                offset += UInt64(window.readableBytes)
            }
            try await writing?.value
            try await perform(.close(handle: handle, abandon: false), replicating: offset)
            return record
        } catch {
            _ = await writing?.result
            _ = try? await session.perform(.close(handle: handle, abandon: true))
            throw error
        }
    }

    /// Creates a file that shares the chunks of the sources, in order.
    func concatenate(_ sources: [FileAttributes], to path: FilePath) async throws {
        _ = try await write(path) { _ in ObjectRecord() }
        var end: UInt64 = 0
        let placed: [(file: FileAttributes, start: UInt64)] = sources.map { file in
            defer { end += file.size }
            return (file, end)
        }
        try await placed.concurrently { source in
            var done: UInt64 = 0
            while done < source.file.size {
                let range = RangeCopy(source: done, target: source.start + done, length: source.file.size - done)
                let outcome = try await session.perform(.copyRange(from: source.file.path, to: path, range))
                guard case .copied(let length) = outcome.value, length > 0 else { throw Self.changed }
                done += length
            }
            try await verify(source.file)
        }
    }

    /// Fails if the file is no longer in this version.
    func verify(_ file: FileAttributes) async throws { try await verify(VersionGuard(file, in: session)) }

    func verify(_ version: VersionGuard) async throws {
        // A volume's session reads a snapshot.
        guard bucket.kind == .nfs else { return }
        do { try await version.verify() } catch let failure as FileFailure {
            if [.conflict, .stale].contains(failure.code) { throw Self.changed }
            throw failure
        }
    }

    static let changed = S3Error(.serviceUnavailable, "The file changed during the request. Retry it.")
}
