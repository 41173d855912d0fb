import FileAPI
import Primitives

/// Looks up, creates and removes names.
struct DirectoryOperations: Sendable {
    /// A leader that answers within this is near.
    private static let nearLeader = Duration.milliseconds(10)
    /// Half of what the leader grants.
    private static let holdRenewal = Duration.seconds(300)
    private static let workingCopy = Array("+rw".utf8)

    /// Unlinked open files that the leader holds, and since when.
    private var held: [ObjectKey: Instant] = [:]

    /// What a name of the current directory is.
    func lookup(_ name: [UInt8], _ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) -> FileHandle {
        switch try run.current.required() {
        case .volumes, .volumesOf: return try volume(name, of: run.current!, &run, &server)
        case .exports, .environments, .environment:
            let entries = server.pseudo.entries(of: run.current!, try server.exports(&run, 1))
            guard let found = entries.first(where: { $0.name.utf8.elementsEqual(name) }) else { throw .status(.noent) }
            return found.handle
        case .object(let filesystem, let inode):
            let directory = ObjectKey(filesystem: filesystem, inode: inode)
            try run.known[directory.handle]?.requireDirectory()
            guard let found = try server.find(&run, 2, name, of: directory).object else { throw .status(.noent) }
            return .object(filesystem, found.inode)
        }
    }

    /// A volume by its name, perhaps at a version, or to be changed.
    private func volume(_ name: [UInt8], of directory: FileHandle, _ run: inout CompoundRun, _ server: inout ServerState) throws(Stop)
        -> FileHandle
    {
        if name.count > Self.workingCopy.count, name.suffix(Self.workingCopy.count).elementsEqual(Self.workingCopy) {
            guard case .object(let newest, _) = try volume(Array(name.dropLast(Self.workingCopy.count)), of: directory, &run, &server),
                newest.follows
            else {
                throw .status(.noent)
            }
            return .object(ExportID(newest.id, isWorkingCopy: true), .root)
        }
        let parts = name.split(separator: UInt8(ascii: "@"), maxSplits: 1, omittingEmptySubsequences: false)
        let entries = server.pseudo.entries(of: directory, try server.exports(&run, 1))
        guard let entry = entries.first(where: { $0.name.utf8.elementsEqual(parts[0]) }), case .object(let newest, _) = entry.handle else {
            throw .status(.noent)
        }
        guard parts.count == 2 else { return entry.handle }
        let digits = String(decoding: parts[1], as: UTF8.self)
        guard let version = UInt64(digits), "\(version)" == digits else { throw .status(.noent) }
        let found = FileHandle.object(ExportID(newest.id, version: VersionID(version)), .root)
        do throws(Stop) { _ = try server.attributes(&run, 2, of: found) } catch {
            // It is not kept any more, or does not exist yet.
            guard case .status(.stale) = error else { throw error }
            throw .status(.noent)
        }
        return found
    }

    func parent(_ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) -> FileHandle {
        let handle = try run.current.required()
        switch handle {
        case .exports: throw .status(.noent)
        case .volumes, .environments: return .exports
        case .environment: return .environments
        case .volumesOf(let number): return .environment(number)
        case .object(let filesystem, .root): return server.pseudo.directory(of: filesystem, try server.exports(&run, 1))
        case .object(let filesystem, _):
            let attributes = try server.attributes(&run, 1, of: handle)
            try attributes.requireDirectory()
            guard try server.rights(to: handle, attributes, &run, 1).contains(.execute) else { throw .status(.access) }
            guard attributes.parent.rawValue != 0 else { throw .status(.stale) }
            return .object(filesystem, attributes.parent)
        }
    }

    /// The flavors that are taken: AUTH_SYS. Of 4.1 on the operation uses the current handle up (RFC 8881 §2.6.3.1.1.8); in 4.0 it stays
    /// (RFC 7530 §16.31).
    func securityByName(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let name = try arguments.name()
        do throws(Stop) { _ = try lookup(name, &run, &server) } catch {
            // NFS4ERR_SYMLINK is not among the errors of SECINFO.
            if error == .status(.symlink) { throw .status(.notdir) }
            throw error
        }
        writeFlavors(&run)
    }

    func securityOfHandle(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let style = try arguments.uint32()
        guard style <= 1 else { throw .status(.badxdr) }
        if style == 1 { _ = try parent(&run, &server) } else { _ = try run.current.required() }
        writeFlavors(&run)
    }

    private func writeFlavors(_ run: inout CompoundRun) {
        run.body.write(UInt32(1))
        run.body.write(RPCCredential.sys)
        if run.minor > 0 { (run.current, run.currentState) = (nil, nil) }
    }

    func readLink(_ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) {
        let object = try run.current.object(orElse: .inval)
        if let known = run.known[object.handle], known.type != .symlink {
            throw .status(run.minor > 0 ? .wrongType : .inval)
        }
        guard case .link(let target) = try server.file(&run, 1, object.filesystem.rootUser, .readLink(path: object.path)).value else {
            throw .status(.serverfault)
        }
        run.body.write(opaque: target)
    }

    // MARK: Changing

    /// The current or saved filehandle as a directory in which names are changed; whether the caller may is checked with the change.
    private func directory(_ handle: FileHandle?, _ run: CompoundRun) throws(Stop) -> ObjectKey {
        let key = try handle.changeable()
        if let known = run.known[key.handle], known.type != .directory { throw .status(.notdir) }
        return key
    }

    func create(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let type = try arguments.uint32()
        var target: [UInt8] = []
        var device: UInt64 = 0
        switch type {
        case 5: target = Array(try arguments.opaque(limit: 1 << 16))
        case 3, 4: device = UInt64(try arguments.uint32()) << 32 | UInt64(try arguments.uint32())
        case 2, 6, 7: break
        default: throw .status(.badtype)
        }
        let name = try arguments.name()
        let wanted = try arguments.settable(minor: run.minor)
        let directory = try directory(run.current, run)
        if type == 5 {
            guard !target.isEmpty else { throw .status(.inval) }
            guard target.count <= 4_095 else { throw .status(.nametoolong) }
        }
        let before = run.knownChange(of: directory)
        let path = directory.path(of: name)
        let mode = wanted.changes.mode ?? 0o755
        let operation: FileOperation =
            switch type {
            case 2: .makeDirectory(path: path, mode: mode, parents: false)
            case 5: .symlink(target: target, path: path)
            case 3: .makeNode(path: path, mode: mode, type: .blockDevice, device: device)
            case 4: .makeNode(path: path, mode: mode, type: .characterDevice, device: device)
            case 6: .makeNode(path: path, mode: mode, type: .socket, device: 0)
            default: .makeNode(path: path, mode: mode, type: .fifo, device: 0)
            }
        guard run.caller.isRoot || type != 3 && type != 4, try AttributeOperations.mayGive(wanted, in: directory, &run, &server) else {
            throw .status(.perm)
        }
        let told = try server.change(&run, 2, directory.filesystem, operation, telling: [path, directory.path]).told
        guard let made = told.first else { throw .status(.stale) }
        run.known[.object(directory.filesystem, made.inode)] = made
        let rest = try AttributeOperations.setRest(
            wanted, of: made, directory.filesystem, alreadySet: type == 5 ? [] : [.mode], &run, 4, &server)
        try AttributeOperations.writeChange(of: directory, before: before, told: told.dropFirst().first, &run, 5, &server)
        var set = wanted.named.intersection(rest)
        if wanted.changes.mode != nil, type != 5 { set.insert(wanted.named.contains(.modeAndUmask) ? .modeAndUmask : .mode) }
        set.encode(to: &run.body)
        run.setCurrent(.object(directory.filesystem, made.inode))
    }

    mutating func remove(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let name = try arguments.name()
        let directory = try directory(run.current, run)
        let before = run.knownChange(of: directory)
        try hold(name, of: directory, &run, 20, &server)
        let operation = FileOperation.remove(path: directory.path(of: name), recursive: false)
        let told = try server.change(&run, 1, directory.filesystem, operation, telling: [directory.path]).told
        server.namesChanged[directory.filesystem] = server.now
        try AttributeOperations.writeChange(of: directory, before: before, told: told.first, &run, 2, &server)
    }

    mutating func rename(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let (from, to) = (try arguments.name(), try arguments.name())
        let source = try directory(run.saved, run)
        let target = try directory(run.current, run)
        guard source.filesystem == target.filesystem else { throw .status(.xdev) }
        let (sourceBefore, targetBefore) = (run.knownChange(of: source), run.knownChange(of: target))
        try hold(to, of: target, &run, 20, &server)
        let operation = FileOperation.rename(
            from: source.path(of: from), to: target.path(of: to), noReplace: false)
        var told: [FileAttributes] = []
        do throws(Stop) { told = try server.change(&run, 1, source.filesystem, operation, telling: [source.path, target.path]).told } catch
        {
            guard error == .status(.isdir) || error == .status(.notdir) else { throw error }
            guard try isDirectory(source, &run, 4, &server), try isDirectory(target, &run, 5, &server) else { throw .status(.notdir) }
            // A directory and a non-directory cannot replace each other (RFC 7530 §16.27.4).
            throw .status(.exist)
        }
        server.namesChanged[source.filesystem] = server.now
        try AttributeOperations.writeChange(of: source, before: sourceBefore, told: told.first, &run, 2, &server)
        try AttributeOperations.writeChange(of: target, before: targetBefore, told: told.dropFirst().first, &run, 3, &server)
    }

    func link(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let name = try arguments.name()
        let source = try run.saved.changeable()
        let directory = try directory(run.current, run)
        guard source.filesystem == directory.filesystem else { throw .status(.xdev) }
        if run.known[source.handle]?.type == .directory { throw .status(.isdir) }
        let before = run.knownChange(of: directory)
        let operation = FileOperation.link(existing: source.path, new: directory.path(of: name))
        var told: [FileAttributes] = []
        do throws(Stop) { told = try server.change(&run, 1, directory.filesystem, operation, telling: [directory.path]).told } catch {
            // The file system refuses a link to a directory with EPERM, as link(2) does.
            guard error == .status(.perm), try isDirectory(source, &run, 3, &server) else { throw error }
            throw .status(.isdir)
        }
        try AttributeOperations.writeChange(of: directory, before: before, told: told.first, &run, 2, &server)
        // Its count of links is another now.
        server.forgetAttributes(of: source, &run)
    }

    private func isDirectory(_ key: ObjectKey, _ run: inout CompoundRun, _ step: Int, _ server: inout ServerState) throws(Stop) -> Bool {
        try server.attributes(&run, step, of: key.handle).type == .directory
    }

    // MARK: Unlinked files

    // A file that clients have open lives on when another one removes it or puts something in its place, as with Linux's server. The
    // leader holds it for a while, and is asked again as long as it is open. Finding out whether a name belongs to an open file costs a
    // request, which is sent only if the leader is near and others have files open. So OPEN does not promise it
    // (OPEN4_RESULT_PRESERVE_UNLINKED, RFC 8881 §18.16): clients go on to rename what they remove themselves.

    /// Before a name goes. Where the file can not be held it goes all the same.
    private mutating func hold(_ name: [UInt8], of directory: ObjectKey, _ run: inout CompoundRun, _ step: Int, _ server: inout ServerState)
        throws(Stop)
    {
        let (filesystem, client) = (directory.filesystem, run.client)
        // The name is about to go, or gone. Until the first renewal has told how far the leader is, the file is worth the question.
        guard run.answers[1] == nil, server.roundTrips[filesystem] ?? .zero <= Self.nearLeader,
            server.clients.values.contains(where: { $0.id != client && !$0.states.isEmpty })
        else { return }
        let path = directory.path(of: name)
        guard
            case .success((.found(let found), _)) = try server.attempt(
                &run, step, filesystem.rootUser, .lookup(path: path, opening: .nothing)),
            let file = found.object, file.type == .file, file.links == 1
        else { return }
        let key = ObjectKey(filesystem: filesystem, inode: file.inode)
        guard isOpen(key, except: client, server),
            case .success = try server.attempt(&run, step + 1, filesystem.rootUser, .getXattr(path: key.path, name: ReservedXattr.hold))
        else { return }
        held[key] = server.now
    }

    /// Whether somebody else has it open. Not who may open it without asking: the removal asks for that back, and what its client has opened
    /// by itself is an open by the time that the removal is tried again.
    private func isOpen(_ key: ObjectKey, except client: ClientID?, _ server: ServerState) -> Bool {
        server.objects[key]?.opens.contains { server.states[$0]?.kind == .open && server.states[$0]?.client != client } == true
    }

    /// Once a second.
    mutating func holdOn(_ server: inout ServerState) {
        for key in held.keys.sorted() {
            guard isOpen(key, except: nil, server) else {
                held[key] = nil
                continue
            }
            guard held[key]! + Self.holdRenewal <= server.now else { continue }
            held[key] = server.now
            server.post(.file(key.filesystem.rootUser, .getXattr(path: key.path, name: ReservedXattr.hold), payload: []))
        }
    }
}
