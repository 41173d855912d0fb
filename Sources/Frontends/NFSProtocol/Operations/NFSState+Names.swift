import FileAPI
import Primitives

// Names: looking them up, making them, removing them.

extension NFSState {
    mutating func putHandle(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        guard let handle = FileHandle(try arguments.opaque(limit: 128)) else { throw .status(.badhandle) }
        setCurrent(&run, handle)
    }

    mutating func lookup(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let name = try arguments.name()
        setCurrent(&run, try found(name, &run))
    }

    /// What a name of the current directory is.
    private mutating func found(_ name: [UInt8], _ run: inout CompoundRun) throws(Stop) -> FileHandle {
        switch try required(run.current) {
        case .volumes, .volumesOf: return try volume(name, of: run.current!, &run)
        case .exports, .environments, .environment:
            let entries = entries(of: run.current!, try exports(&run, 1))
            guard let found = entries.first(where: { $0.name.utf8.elementsEqual(name) }) else { throw .status(.noent) }
            return found.handle
        case .object(let filesystem, let inode):
            let directory = ObjectKey(filesystem: filesystem, inode: inode)
            try requireDirectory(run.known[.object(filesystem, inode)])
            guard let found = try find(&run, 2, name, of: directory).object else { throw .status(.noent) }
            return .object(filesystem, found.inode)
        }
    }

    func requireDirectory(_ attributes: FileAttributes?) throws(Stop) {
        guard let attributes, attributes.type != .directory else { return }
        throw .status(attributes.type == .symlink ? .symlink : .notdir)
    }

    mutating func lookupParent(_ run: inout CompoundRun) throws(Stop) {
        setCurrent(&run, try parent(&run))
    }

    private mutating func parent(_ run: inout CompoundRun) throws(Stop) -> FileHandle {
        let handle = try required(run.current)
        switch handle {
        case .exports: throw .status(.noent)
        case .volumes, .environments: return .exports
        case .environment: return .environments
        case .volumesOf(let number): return .environment(number)
        case .object(let filesystem, .root): return directory(of: filesystem, try exports(&run, 1))
        case .object(let filesystem, _):
            let attributes = try attributes(&run, 1, of: handle)
            try requireDirectory(attributes)
            guard try rights(to: handle, attributes, &run, 1).contains(.execute) else { throw .status(.access) }
            guard attributes.parent.rawValue != 0 else { throw .status(.stale) }
            return .object(filesystem, attributes.parent)
        }
    }

    /// The flavors that are taken: AUTH_SYS. Of 4.1 on the operation uses the current handle up (RFC 8881 §2.6.3.1.1.8); in 4.0 it stays
    /// (RFC 7530 §16.31).
    mutating func securityByName(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let name = try arguments.name()
        do throws(Stop) { _ = try found(name, &run) } catch {
            // NFS4ERR_SYMLINK is not among the errors of SECINFO.
            if error == .status(.symlink) { throw .status(.notdir) }
            throw error
        }
        writeFlavors(&run)
    }

    mutating func securityOfHandle(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let style = try arguments.uint32()
        guard style <= 1 else { throw .status(.badxdr) }
        if style == 1 { _ = try parent(&run) } else { _ = try required(run.current) }
        writeFlavors(&run)
    }

    private func writeFlavors(_ run: inout CompoundRun) {
        run.body.write(UInt32(1))
        run.body.write(RPCCredential.sys)
        guard run.minor > 0 else { return }
        run.current = nil
        run.currentState = nil
    }

    mutating func readLink(_ run: inout CompoundRun) throws(Stop) {
        let object = try object(run.current, orElse: .inval)
        if let known = run.known[.object(object.filesystem, object.inode)], known.type != .symlink {
            throw .status(run.minor > 0 ? .wrongType : .inval)
        }
        guard case .link(let target) = try file(&run, 1, own(object.filesystem), .readLink(path: object.path)).value else {
            throw .status(.serverfault)
        }
        run.body.write(opaque: target)
    }

    // MARK: Changing

    /// change_info4 of a directory that was changed. Where it is atomic the client goes on to believe what it knows of the directory, its
    /// right to search it and the names in it, and need not ask again before its next change. It is not where what others did
    /// meanwhile may be in it; it is asked for where it was not told with the change.
    mutating func writeChange(of directory: ObjectKey, before: UInt64?, told: FileAttributes? = nil, _ run: inout CompoundRun, _ step: Int)
        throws(Stop)
    {
        let now: FileAttributes
        if let told {
            now = told
        } else {
            let value = try file(&run, step, own(directory.filesystem), .stat(path: directory.path, followLinks: false)).value
            guard case .attributes(let found) = value else { throw .status(.serverfault) }
            now = found
        }
        run.body.write(now.changedFrom != nil)
        run.body.write(now.changedFrom.map { $0 << 16 } ?? before ?? 0)
        run.body.write(now.changeID << 16)
        run.changed[.object(directory.filesystem, directory.inode)] = now
    }

    func knownChange(of directory: ObjectKey, _ run: CompoundRun) -> UInt64? {
        run.known[.object(directory.filesystem, directory.inode)].map { $0.changeID << 16 }
    }

    /// The current or saved filehandle as a directory in which names are changed; whether the caller may is checked with the change.
    private func directory(_ handle: FileHandle?, _ run: CompoundRun) throws(Stop) -> ObjectKey {
        let key = try changeable(handle)
        if let known = run.known[.object(key.filesystem, key.inode)], known.type != .directory { throw .status(.notdir) }
        return key
    }

    mutating func create(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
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
        let before = knownChange(of: directory, run)
        let path = FilePath(base: directory.inode, components: [name])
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
        guard run.caller.isRoot || type != 3 && type != 4, try mayGive(wanted, in: directory, &run) else { throw .status(.perm) }
        let told = try change(&run, 2, directory.filesystem, operation, telling: [path, directory.path]).told
        guard let made = told.first else { throw .status(.stale) }
        run.known[.object(directory.filesystem, made.inode)] = made
        let rest = try setRest(wanted, of: made, directory.filesystem, alreadySet: type == 5 ? [] : [.mode], &run, 4)
        try writeChange(of: directory, before: before, told: told.dropFirst().first, &run, 5)
        var set = wanted.named.intersection(rest)
        if wanted.changes.mode != nil, type != 5 { set.insert(wanted.named.contains(.modeAndUmask) ? .modeAndUmask : .mode) }
        set.encode(to: &run.body)
        setCurrent(&run, .object(directory.filesystem, made.inode))
    }

    /// Whether the caller may have a new object of a directory belong to those who are named. It is asked before the object is made, which
    /// would stay.
    mutating func mayGive(_ wanted: SettableAttributes, in directory: ObjectKey, _ run: inout CompoundRun) throws(Stop) -> Bool {
        guard run.caller.isRoot || wanted.changes.owner ?? run.caller.user == run.caller.user else { return false }
        if run.caller.mayGive(to: wanted.changes.group) { return true }
        // With the set-group-id bit it gets the directory's group anyway.
        let parent = try attributes(&run, 30, of: .object(directory.filesystem, directory.inode))
        return parent.mode & 0o2000 != 0 && parent.group == wanted.changes.group
    }

    /// What could not be set in the making. Returns what was.
    mutating func setRest(
        _ wanted: SettableAttributes, of made: FileAttributes, _ filesystem: ExportID, alreadySet: [Attribute],
        _ run: inout CompoundRun,
        _ step: Int
    ) throws(Stop) -> AttributeSet {
        var left = wanted
        for attribute in alreadySet { left.named.remove(attribute) }
        if !left.named.contains(.mode) { left.changes.mode = nil }
        // A link's mode means nothing.
        if made.type == .symlink {
            left.changes.mode = nil
            left.named.remove(.mode)
        }
        if left.changes.owner == made.owner { left.changes.owner = nil }
        if left.changes.group == made.group { left.changes.group = nil }
        if left.changes.size == made.size { left.changes.size = nil }
        let changes = left.at(civil)
        let key = ObjectKey(filesystem: filesystem, inode: made.inode)
        if left.changes != AttributeChanges(following: false) || left.accessedNow || left.modifiedNow {
            guard run.caller.isRoot || left.changes.owner == nil, run.caller.mayGive(to: left.changes.group) else { throw .status(.perm) }
            let value = try file(&run, step, own(filesystem), .setAttributes(path: key.path, changes: changes)).value
            if case .attributes(let now) = value { run.known[.object(filesystem, made.inode)] = now }
        }
        if let entries = wanted.entries {
            run.known[.object(filesystem, made.inode)] = try setLists(entries, of: key, made, &run, 100 + step)
        }
        return wanted.named
    }

    mutating func remove(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let name = try arguments.name()
        let directory = try directory(run.current, run)
        let before = knownChange(of: directory, run)
        try hold(name, of: directory, &run, 20)
        let operation = FileOperation.remove(path: FilePath(base: directory.inode, components: [name]), recursive: false)
        let told = try change(&run, 1, directory.filesystem, operation, telling: [directory.path]).told
        namesChanged[directory.filesystem] = now
        try writeChange(of: directory, before: before, told: told.first, &run, 2)
    }

    mutating func rename(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let (from, to) = (try arguments.name(), try arguments.name())
        let source = try directory(run.saved, run)
        let target = try directory(run.current, run)
        guard source.filesystem == target.filesystem else { throw .status(.xdev) }
        let (sourceBefore, targetBefore) = (knownChange(of: source, run), knownChange(of: target, run))
        try hold(to, of: target, &run, 20)
        let operation = FileOperation.rename(
            from: FilePath(base: source.inode, components: [from]), to: FilePath(base: target.inode, components: [to]), noReplace: false)
        var told: [FileAttributes] = []
        do throws(Stop) { told = try change(&run, 1, source.filesystem, operation, telling: [source.path, target.path]).told } catch {
            guard error == .status(.isdir) || error == .status(.notdir) else { throw error }
            guard try isDirectory(source, &run, 4), try isDirectory(target, &run, 5) else { throw .status(.notdir) }
            // A directory and a non-directory cannot replace each other (RFC 7530 §16.27.4).
            throw .status(.exist)
        }
        namesChanged[source.filesystem] = now
        try writeChange(of: source, before: sourceBefore, told: told.first, &run, 2)
        try writeChange(of: target, before: targetBefore, told: told.dropFirst().first, &run, 3)
    }

    mutating func link(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let name = try arguments.name()
        let source = try changeable(run.saved)
        let directory = try directory(run.current, run)
        guard source.filesystem == directory.filesystem else { throw .status(.xdev) }
        if run.known[.object(source.filesystem, source.inode)]?.type == .directory { throw .status(.isdir) }
        let before = knownChange(of: directory, run)
        let operation = FileOperation.link(existing: source.path, new: FilePath(base: directory.inode, components: [name]))
        var told: [FileAttributes] = []
        do throws(Stop) { told = try change(&run, 1, directory.filesystem, operation, telling: [directory.path]).told } catch {
            // The file system refuses a link to a directory with EPERM, as link(2) does.
            guard error == .status(.perm), try isDirectory(source, &run, 3) else { throw error }
            throw .status(.isdir)
        }
        try writeChange(of: directory, before: before, told: told.first, &run, 2)
        // Its count of links is another now.
        forgetAttributes(of: source, &run)
    }

    private mutating func isDirectory(_ key: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) -> Bool {
        let found = try attributes(&run, step, of: .object(key.filesystem, key.inode))
        return found.type == .directory
    }
}

extension AttributeChanges {
    fileprivate init(following: Bool) {
        self.init()
        followsLinks = following
    }
}
