import FileAPI
import Primitives

/// One volume in memory, without merging: a commit replaces the whole tree.
struct FakeVolume {
    struct File {
        var inode: InodeID
        var isDirectory = false
        var bytes: [UInt8] = []
    }

    struct Session {
        var version: Int
        var files: [FilePath: File]
        var staged: UInt64 = 0
        var handles: [HandleID: InodeID] = [:]
    }

    static let id = FilesystemID(kind: .volume, high: 1, low: 2)

    private(set) var versions: [(message: String, files: [FilePath: File])] = [("", [.root: File(inode: .root, isDirectory: true)])]
    private var counter: UInt64 = 100
    /// Writes are acknowledged but not stored. A flush reports that; a close drops the handle and fails with a retryable error.
    var losesWrites = false
    /// Reads return no bytes from this offset on, as if another client had truncated the file.
    var readableBytes = Int.max
    /// The nodes report that they cannot reach the leader.
    var isCutOff = false

    /// The paths of the latest version, without the root.
    var committed: [String] { versions.last!.files.keys.filter { !$0.isRoot }.sorted().map(\.description) }

    mutating func next() -> UInt64 {
        counter += 1
        return counter
    }

    func session(at version: VersionID?) -> Session {
        let index = version.map { Int($0.rawValue) } ?? versions.count - 1
        return Session(version: index, files: versions[index].files)
    }

    mutating func perform(_ operation: FileOperation, _ payload: [UInt8], in session: inout Session) throws -> (FileValue, [UInt8]?) {
        switch operation {
        case .stat(let path, _): return (.attributes(try session.attributes(path)), nil)
        case .list(let path, let cookie, let limit):
            let all = session.files.keys.filter { !$0.isRoot && $0.parent == path }.sorted(by: >)
            let page = try all.dropFirst(Int(cookie)).prefix(min(2, Int(limit))).map {
                FileEntry(name: $0.name!, attributes: try session.attributes($0))
            }
            return (.entries(page, nextCookie: Int(cookie) + page.count < all.count ? cookie + UInt64(page.count) : nil), nil)
        case .open(let path, _): return (try open(path, in: &session), nil)
        case .read(let handle, let offset, let length):
            let content = session.files[try session.path(of: handle)]!.bytes.prefix(readableBytes)
            let bytes = Array(content.dropFirst(Int(offset)).prefix(Int(length)))
            return (.data(length: UInt32(bytes.count), endOfFile: false), bytes)
        case .write where losesWrites: return (.written(length: UInt32(payload.count)), nil)
        case .flush:
            guard !losesWrites else { throw Self.failure(.ioError) }
            return (.done, nil)
        case .close(let handle, let abandon):
            guard session.handles.removeValue(forKey: handle) != nil else { throw Self.failure(.badHandle) }
            guard abandon || !losesWrites else { throw Self.failure(.overloaded) }
            return (.done, nil)
        case .commit(let options): return (.receipt(commit(options.message, &session)), nil)
        case .reload(_, let discard):
            guard discard || session.staged == 0 else { throw Self.failure(.conflict) }
            session = self.session(at: nil)
            return (status(session), nil)
        case .sessionStatus: return (status(session), nil)
        case .history:
            let all = versions.enumerated().map { index, version in
                VersionSummary(
                    version: VersionID(UInt64(index)), time: WallTime(nanoseconds: 0), region: "here", message: version.message,
                    digest: SHA256.hash([1]), changes: 1)
            }
            return (.history(all.reversed()), nil)
        default:
            let value = try change(operation, payload, in: &session)
            session.staged += 1
            return (value, nil)
        }
    }

    private mutating func change(_ operation: FileOperation, _ payload: [UInt8], in session: inout Session) throws -> FileValue {
        switch operation {
        case .make(let path, _):
            _ = try session.attributes(path.parent)
            session.files[path] = File(inode: provisional())
            return try open(path, in: &session)
        case .write(let handle, let offset):
            let path = try session.path(of: handle)
            let before = session.files[path]!.bytes.prefix(Int(offset))
            session.files[path]!.bytes = Array(before) + payload
            return .written(length: UInt32(payload.count))
        case .makeDirectory(var path, _, _):
            while session.files[path] == nil {
                session.files[path] = File(inode: provisional(), isDirectory: true)
                path = path.parent
            }
        case .remove(let path, _):
            guard session.files.removeValue(forKey: path) != nil else { throw Self.failure(.notFound) }
        case .rename(let from, let to, let noReplace):
            guard !noReplace || session.files[to] == nil else { throw Self.failure(.exists) }
            guard let file = session.files.removeValue(forKey: from) else { throw Self.failure(.notFound) }
            session.files[to] = file
        default: throw Self.failure(.notSupported)
        }
        return .done
    }

    /// As on a real node, a new object has a number that only its session knows.
    private mutating func provisional() -> InodeID { InodeID(1 << 62 + next()) }

    private mutating func open(_ path: FilePath, in session: inout Session) throws -> FileValue {
        let (handle, attributes) = (HandleID(next()), try session.attributes(path))
        session.handles[handle] = attributes.inode
        return .opened(handle, attributes)
    }

    private mutating func commit(_ message: String, _ session: inout Session) -> CommitReceipt {
        let changes = exchange(&session.staged, with: 0)
        if changes > 0 {
            let files = session.files.mapValues { file in
                File(inode: InodeID(file.inode.rawValue & ~(1 << 62)), isDirectory: file.isDirectory, bytes: file.bytes)
            }
            versions.append((message, files))
            session.version = versions.count - 1
        }
        return CommitReceipt(
            version: VersionID(UInt64(versions.count - 1)), digest: SHA256.hash([1]), conflicts: [], completeRegions: [], changes: changes)
    }

    private func status(_ session: Session) -> FileValue {
        var status = SessionStatus(
            session: SessionID(1), filesystem: Self.id, version: VersionID(UInt64(session.version)),
            latest: VersionID(UInt64(versions.count - 1)), staged: session.staged, openFiles: UInt32(session.handles.count),
            readOnly: false)
        status.mayBeStale = isCutOff
        return .session(status)
    }

    static func failure(_ code: FileFailure.Code) -> FileFailure { FileFailure(code, operation: "test", object: "fake", cause: code.word) }
}

extension FakeVolume.Session {
    fileprivate func path(of handle: HandleID) throws -> FilePath {
        guard let inode = handles[handle] else { throw FakeVolume.failure(.badHandle) }
        return try resolve(FilePath(base: inode, components: []))
    }

    private func resolve(_ path: FilePath) throws -> FilePath {
        guard let base = files.first(where: { $0.value.inode == path.base })?.key else { throw FakeVolume.failure(.stale) }
        return FilePath(components: base.components + path.components)
    }

    fileprivate func attributes(_ path: FilePath) throws -> FileAttributes {
        guard let file = files[try resolve(path)] else { throw FakeVolume.failure(.notFound) }
        let time = WallTime(nanoseconds: 1_500_000_000)
        return FileAttributes(
            inode: file.inode, type: file.isDirectory ? .directory : .file, mode: 0o644, links: 1, owner: 0, group: 0,
            size: UInt64(file.bytes.count), accessed: time, modified: time, changed: time, changeID: 1)
    }
}
