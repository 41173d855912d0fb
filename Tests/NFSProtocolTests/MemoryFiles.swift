import FileAPI
import FileServer
import NFSProtocol
import Namespace
import Primitives

/// What is behind the server in these tests: file systems in memory, by the same rules as the real ones (Namespace), with content
/// beside. What is written is in the file when it is synced.
struct MemoryFiles {
    struct Share {
        var namespace: NamespaceState
        var content: [InodeID: [UInt8]] = [:]
        var locks = LockTable()
        var clients = NFSClientTable()
        /// When each client was heard of last.
        var heard: [UInt64: Instant] = [:]
        var delegations = DelegationTable()
        var reservations = ShareTable()
        /// Files that others want back, and when that was told.
        var wanted: [InodeID: UInt64] = [:]
        var tellings: UInt64 = 0

        init(quota: UInt64? = nil) {
            namespace = NamespaceState(
                settings: NamespaceSettings(salt: 1, maximumBytes: quota), time: WallTime(nanoseconds: 0), rootMode: 0o777)
        }
    }

    struct Handle {
        var user: SeamUser
        var filesystem: ExportID { user.filesystem }
        var inode: InodeID
        var node: NodeID
        var writes: [(offset: UInt64, bytes: [UInt8])] = []
    }

    var shares: [(name: String, id: ExportID)] = []
    /// Of those that are not in `main`.
    var environments: [ExportID: String] = [:]
    var files: [ExportID: Share] = [:]
    var handles: [HandleID: Handle] = [:]
    var nextHandle: UInt64 = 1
    var time: Int64 = 0
    /// The node that the server is of, and the time there.
    var node = NodeID(1)
    var now = Instant.zero
    /// The next operation of that name fails so.
    var failNext: [String: FileFailure.Code] = [:]
    /// The next one of that name is done, and its answer lost.
    var loseNext: String?
    /// File systems whose every operation fails, and does nothing.
    var refused: [ExportID: FileFailure.Code] = [:]
    var performed: [String] = []
    /// By whose rights a change is made, while it is checked.
    private var acting: ActingUser?
    /// The registration for which something is done.
    private var asker: UInt64?

    /// What the disks still take, by name; nobody tells it of others.
    var disks: [ExportID: UInt64] = [:]

    mutating func add(_ name: String, quota: UInt64? = nil) {
        let id = ExportID(FilesystemID(kind: .nfs, high: 7, low: UInt64(shares.count) + 1))
        shares.append((name, id))
        files[id] = Share(quota: quota)
    }

    /// A version of a volume, the newest, or what clients change, with files that are all of the same text.
    mutating func add(volume name: String, version: UInt64?, isWorkingCopy: Bool = false, _ names: [String], _ text: String) {
        let known = shares.first { $0.name == name }?.id.id
        let id = ExportID(
            known ?? FilesystemID(kind: .volume, high: 8, low: UInt64(shares.count) + 1), version: version.map { VersionID($0) },
            isWorkingCopy: isWorkingCopy)
        if version == nil, known == nil { shares.append((name, id)) }
        files[id] = Share()
        for name in names {
            time += 1_000_000_000
            let made = files[id]!.namespace.apply(
                .creating(Array(name.utf8), in: .root, mode: 0o644, exclusive: true),
                context: CommandContext(time: WallTime(nanoseconds: time)))
            if case .success(.object(let object)) = made { files[id]!.content[object.id] = Array(text.utf8) }
        }
    }

    /// As another front end sets the time of an entry of the first file system.
    mutating func setModified(_ name: String, _ time: WallTime) throws {
        let inode = try files[shares[0].id]!.namespace.tree.walk(FilePath(name)!, followLast: false).inode
        let context = CommandContext(time: WallTime(nanoseconds: self.time))
        _ = files[shares[0].id]!.namespace.apply(.changing(inode, AttributeChanges(modified: time)), context: context)
    }

    mutating func answer(_ call: SeamCall) -> SeamAnswer {
        switch call {
        case .exports: return .exports(shares.map { NFSExport(name: $0.name, environment: environments[$0.id], filesystem: $0.id) })
        case .file(let user, let operation, let payload):
            let word =
                switch operation {
                case .client(let request), .asClient(.client(let request), _): request.word
                default: operation.name
                }
            if let code = refused[user.filesystem] {
                return .failed(FileFailure(code, operation: operation.name, object: "test", cause: "wanted"))
            }
            performed.append(word)
            if let code = failNext.removeValue(forKey: word) {
                return .failed(FileFailure(code, operation: operation.name, object: "test", cause: "wanted"))
            }
            if word == loseNext {
                loseNext = nil
                _ = try? perform(user, operation, Array(payload))
                return .failed(refused(.timedOut, operation))
            }
            do throws(FileFailure) { return try perform(user, operation, Array(payload)) } catch { return .failed(error) }
        }
    }

    /// Bytes of a file: it lies in memory.
    private static let largest: UInt64 = 1 << 20

    private func refused(_ code: FileFailure.Code, _ operation: FileOperation) -> FileFailure {
        FileFailure(code, operation: operation.name, object: operation.object, cause: "it is so")
    }

    private func attributes(_ id: InodeID, _ filesystem: ExportID) throws(FileFailure) -> FileAttributes {
        var found = try files[filesystem]!.namespace.tree.file(id)
        if let content = files[filesystem]!.content[id] { found.size = UInt64(content.count) }
        return found
    }

    private func context(_ user: SeamUser) -> CommandContext {
        CommandContext(
            time: WallTime(nanoseconds: time),
            credentials: Credentials(user: acting?.user ?? user.user, group: acting?.group ?? user.group, groups: acting?.groups ?? []),
            enforcePermissions: acting != nil)
    }

    private mutating func change(_ user: SeamUser, _ operation: FileOperation) throws(FileFailure) -> FileAttributes? {
        time += 1_000_000_000
        let change = try files[user.filesystem]!.namespace.tree.change(for: operation)
        try files[user.filesystem]!.wait(for: change, asker, now)
        switch files[user.filesystem]!.namespace.apply(change, context: context(user)) {
        case .failure(let error): throw FileFailure(error)
        case .success(.object(let object)): return try attributes(object.id, user.filesystem)
        case .success: return nil
        }
    }

    private mutating func open(_ user: SeamUser, _ inode: InodeID) throws(FileFailure) -> SeamAnswer {
        let id = HandleID(nextHandle)
        nextHandle += 1
        handles[id] = Handle(user: user, inode: inode, node: node)
        return .value(.opened(id, try attributes(inode, user.filesystem)))
    }

    private mutating func lookup(_ user: SeamUser, _ path: FilePath, _ opening: Opening) throws(FileFailure) -> FoundName {
        var found = FoundName(directory: try attributes(path.base, user.filesystem), object: nil)
        do throws(FileFailure) {
            let inode = try files[user.filesystem]!.namespace.tree.child(path.components[0], of: path.base).inode
            found.object = try attributes(inode, user.filesystem)
        } catch { guard error.code == .notFound else { throw error } }
        if let existing = found.object {
            try files[user.filesystem]!.wait(for: existing.inode, writes: opening.writes, asker, now)
            guard opening != .nothing, existing.type == .file else { return found }
        } else {
            guard case .making(let object, let caller, _) = opening else { return found }
            acting = caller
            defer { acting = nil }
            found.object = try change(user, .make(path: path, object))
            found.directory = try attributes(path.base, user.filesystem)
            found.isNew = true
        }
        guard case .value(.opened(let handle, let attributes), _) = try open(user, found.object!.inode) else { return found }
        (found.handle, found.object) = (handle, attributes)
        return found
    }

    /// What the file is then, where something was written.
    private mutating func settle(_ id: HandleID) -> FileValue {
        guard let handle = handles[id], !handle.writes.isEmpty else { return .done }
        flush(id)
        guard !handle.filesystem.isVolume, let now = try? attributes(handle.inode, handle.filesystem) else { return .done }
        return .attributes(now)
    }

    private mutating func flush(_ id: HandleID) {
        guard let handle = handles[id], !handle.writes.isEmpty else { return }
        var content = files[handle.filesystem]!.content[handle.inode] ?? []
        for write in handle.writes {
            let end = Int(write.offset) + write.bytes.count
            if content.count < end { content += [UInt8](repeating: 0, count: end - content.count) }
            content.replaceSubrange(Int(write.offset)..<end, with: write.bytes)
        }
        handles[id]!.writes = []
        files[handle.filesystem]!.content[handle.inode] = content
        // The change shows, also in the set-id bits: as that of a size to what it is.
        time += 1_000_000_000
        let now = WallTime(nanoseconds: time)
        let size = try? files[handle.filesystem]!.namespace.tree.file(handle.inode).size
        _ = files[handle.filesystem]!.namespace.apply(
            .changing(handle.inode, AttributeChanges(size: size, modified: now)), context: context(handle.user))
    }

    private mutating func perform(_ user: SeamUser, _ operation: FileOperation, _ payload: [UInt8]) throws(FileFailure) -> SeamAnswer {
        guard files[user.filesystem] != nil else { throw refused(.notFound, operation).withoutSession }
        guard operation.end <= Self.largest else { throw refused(.tooLarge, operation) }
        func tree() -> NamespaceTree { files[user.filesystem]!.namespace.tree }
        switch operation {
        case .asClient(let operation, let client):
            asker = client
            defer { asker = nil }
            return try perform(user, operation, payload)
        case .stat(let path, _):
            let inode = try tree().walk(path, followLast: false).inode
            try files[user.filesystem]!.wait(for: inode, writes: false, asker, now)
            return .value(.attributes(try attributes(inode, user.filesystem)))
        case .lookup(let path, let opening): return .value(.found(try lookup(user, path, opening)))
        case .list(let path, let cookie, let limit):
            let page = try tree().list(try tree().walk(path, followLast: false).inode, after: cookie, limit: Int(limit))
            return .value(.entries(page.entries, nextCookie: page.next))
        case .readLink(let path):
            return .value(.link(try tree().linkTarget(of: try tree().walk(path, followLast: false).inode)))
        case .getXattr(let path, ReservedXattr.hold):
            _ = files[user.filesystem]!.namespace.apply(.openReference(inode: path.base, owner: 1), context: context(user))
            return .value(.bytes([]))
        case .getXattr(let path, let name):
            return .value(.bytes(try tree().xattr(name, of: try tree().walk(path, followLast: false).inode)))
        case .listXattrs(let path):
            return .value(.names(try tree().xattrList(of: try tree().walk(path, followLast: false).inode)))
        case .zeroRange(let path, let offset, let length, _):
            let inode = try tree().walk(path, followLast: false).inode
            var content = files[user.filesystem]!.content[inode] ?? []
            let range = min(Int(offset), content.count)..<min(Int(offset) + Int(min(length, 1 << 30)), content.count)
            content.replaceSubrange(range, with: [UInt8](repeating: UInt8(ascii: "."), count: range.count))
            files[user.filesystem]!.content[inode] = content
            return .value(.done)
        case .allocate(let path, _, _, let extend):
            let inode = try tree().walk(path, followLast: false).inode
            guard operation.end <= files[user.filesystem]!.namespace.settings.maximumBytes ?? .max else {
                throw refused(.quotaExceeded, operation)
            }
            let missing = Int(operation.end) - (files[user.filesystem]!.content[inode]?.count ?? 0)
            if extend, missing > 0 {
                files[user.filesystem]!.content[inode, default: []] += [UInt8](repeating: UInt8(ascii: "."), count: missing)
            }
            return .value(.attributes(try attributes(inode, user.filesystem)))
        case .copyRange(let from, let to, let range):
            let source = files[user.filesystem]!.content[try tree().walk(from, followLast: false).inode] ?? []
            let inode = try tree().walk(to, followLast: false).inode
            // As much as one step takes, unless all is wanted.
            let bytes = source.dropFirst(Int(range.source)).prefix(Int(range.isWhole ? range.length : min(range.length, 8)))
            var content = files[user.filesystem]!.content[inode] ?? []
            let (low, end) = (Int(range.target), Int(range.target) + bytes.count)
            if content.count < end { content += [UInt8](repeating: UInt8(ascii: "."), count: end - content.count) }
            content.replaceSubrange(low..<end, with: bytes)
            files[user.filesystem]!.content[inode] = content
            return .value(.copied(length: UInt64(bytes.count)))
        case .seek(let path, let offset, let hole):
            let content = files[user.filesystem]!.content[try tree().walk(path, followLast: false).inode] ?? []
            let found = content.indices.dropFirst(Int(offset)).first { (content[$0] == UInt8(ascii: ".")) == hole }
            guard let place = found ?? (hole ? content.count : nil) else { throw refused(.noSuchPlace, operation) }
            return .value(.position(UInt64(place)))
        case .checked(let change, let caller, let telling):
            acting = caller
            defer { acting = nil }
            guard case .value(let value, _) = try perform(user, change, payload) else { throw refused(.ioError, operation) }
            let told = telling.compactMap { path in
                (try? tree().walk(path, followLast: false)).flatMap { try? attributes($0.inode, user.filesystem) }
            }
            return .value(.checked(value, told))
        case .statistics:
            var statistics = tree().fileStatistics
            // any order: a sum
            statistics.bytes = files[user.filesystem]!.content.values.reduce(0) { $0 + UInt64($1.count) }
            statistics.maximumBytes = files[user.filesystem]!.namespace.settings.maximumBytes
            statistics.freeBytes = disks[user.filesystem]
            return .value(.statistics(statistics))
        case .open(let path, .create(let mode, let exclusive, let truncate)):
            let parent = try tree().walk(path.parent, followLast: true).inode
            time += 1_000_000_000
            let result = files[user.filesystem]!.namespace.apply(
                .creating(path.name!, in: parent, mode: mode, exclusive: exclusive, truncate: truncate),
                context: context(user))
            guard case .success(.object(let object)) = result else {
                if case .failure(let error) = result { throw FileFailure(error) }
                throw refused(.ioError, operation)
            }
            return try open(user, object.id)
        case .make(_, let object) where object.form == .file:
            guard let made = try change(user, operation) else { throw refused(.ioError, operation) }
            return try open(user, made.inode)
        case .open(let path, _):
            let found = try tree().walk(path, followLast: true)
            guard found.type != .directory else { throw refused(.isDirectory, operation) }
            guard found.links > 0 else { throw refused(.stale, operation) }
            var writes = false
            if case .open(_, .write) = operation { writes = true }
            try files[user.filesystem]!.wait(for: found.inode, writes: writes, asker, now)
            return try open(user, found.inode)
        case .read(let id, let offset, let length):
            guard let handle = handles[id] else { throw refused(.badHandle, operation) }
            try files[handle.filesystem]!.wait(for: handle.inode, writes: false, asker, now)
            flush(id)
            let content = files[handle.filesystem]!.content[handle.inode] ?? []
            let bytes = Array(content.dropFirst(Int(offset)).prefix(Int(length)))
            return .value(
                .data(length: UInt32(bytes.count), endOfFile: Int(offset) + bytes.count >= content.count), data: bytes)
        case .write(let id, let offset):
            guard handles[id] != nil else { throw refused(.badHandle, operation) }
            handles[id]!.writes.append((offset, payload))
            return .value(.written(length: UInt32(payload.count)))
        case .sync(let id):
            guard let handle = handles[id] else { throw refused(.badHandle, operation) }
            if !handle.writes.isEmpty { try files[handle.filesystem]!.wait(for: handle.inode, writes: true, asker, now) }
            return .value(settle(id))
        case .close(let id, let abandon):
            guard handles[id] != nil else { throw refused(.badHandle, operation) }
            let value = abandon ? .done : settle(id)
            handles[id] = nil
            return .value(value)
        case .client where user.filesystem.isVolume: throw refused(.notSupported, operation)
        case .client(let request):
            let value = try files[user.filesystem]!.perform(request, of: node, now: now)
            return .value(value)
        case .setAttributes(let path, let changes):
            let inode = try tree().walk(path, followLast: false).inode
            if let size = changes.size, var content = files[user.filesystem]!.content[inode] {
                content = Array((content + [UInt8](repeating: 0, count: max(0, Int(size) - content.count))).prefix(Int(size)))
                files[user.filesystem]!.content[inode] = content
            }
            _ = try change(user, operation)
            return .value(.attributes(try attributes(inode, user.filesystem)))
        default:
            if let made = try change(user, operation) { return .value(.attributes(made)) }
            return .value(.done)
        }
    }
}

extension FileOperation {
    /// How far into a file it reaches that grows by it, or where it begins to look.
    fileprivate var end: UInt64 {
        switch self {
        case .write(_, let offset), .read(_, let offset, _), .zeroRange(_, let offset, _, _), .seek(_, let offset, _): offset
        case .copyRange(_, _, let range): max(range.source, range.target)
        case .allocate(_, let offset, let length, _): offset + length
        case .setAttributes(_, let changes): changes.size ?? 0
        case .checked(let operation, _, _), .asClient(let operation, _): operation.end
        default: 0
        }
    }
}
