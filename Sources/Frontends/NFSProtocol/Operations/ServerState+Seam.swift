import FileAPI
import Primitives

// What operations ask of the cluster. Each step of an operation is asked once.

extension ServerState {
    mutating func ask(_ run: inout CompoundRun, _ step: Int, _ call: @autoclosure () -> SeamCall) throws(Stop) -> SeamAnswer {
        if let answer = run.answers[step] { return answer }
        let call = call()
        guard hasSession(for: call) else { throw .status(.delay) }
        let id = post(call)
        waiting[id] = run.id
        run.asked = (step, id)
        throw .waiting
    }

    /// Each version of a volume has a session of its own, and there are many of them. What is looked at there changes nothing, and may be
    /// asked for again at any point.
    private func hasSession(for call: SeamCall) -> Bool {
        guard case .file(let user, _, _) = call, user.filesystem.version != nil, seamUsers[user] == nil else { return true }
        return seamUsers.keys.filter { $0.filesystem.version != nil }.count < limits.versions
    }

    @discardableResult
    mutating func post(_ call: SeamCall) -> CallID {
        let id = CallID(nextCall)
        nextCall += 1
        if case .file(let user, _, _) = call { seamUsers[user] = now }
        effects.append(.call(id, call))
        return id
    }

    @discardableResult
    mutating func post(_ request: NFSClientRequest, to filesystem: ExportID) -> CallID {
        post(.file(filesystem.rootUser, .client(request), payload: []))
    }

    @discardableResult
    mutating func postClose(_ file: SeamHandle, abandon: Bool) -> CallID {
        post(.file(file.user, .close(handle: file.handle, abandon: abandon), payload: []))
    }

    /// An operation on files; the failure is for the caller to look at.
    mutating func attempt(
        _ run: inout CompoundRun, _ step: Int, _ user: SeamUser, _ operation: @autoclosure () -> FileOperation,
        payload: ArraySlice<UInt8> = []
    ) throws(Stop) -> Result<(value: FileValue, data: any OpaqueBytes), FileFailure> {
        let registration = run.client.flatMap { clients[$0]?.registrations[user.filesystem] }
        let client = registration?.isNamed == true ? registration?.told.number : nil
        switch try ask(&run, step, .file(user, operation().asked(by: client), payload: payload)) {
        case .value(let value, let data): return .success((value, data))
        case .failed(let failure):
            // Handles can be made up, without end.
            if failure.has(.noExport) { seamUsers[user] = nil }
            if failure.has(.recall) { try introduce(&run, user.filesystem, 100_000 + step) }
            return .failure(failure)
        case .exports: throw .status(.serverfault)
        }
    }

    @discardableResult
    mutating func file(
        _ run: inout CompoundRun, _ step: Int, _ user: SeamUser, _ operation: @autoclosure () -> FileOperation,
        payload: ArraySlice<UInt8> = []
    ) throws(Stop) -> (value: FileValue, data: any OpaqueBytes) {
        switch try attempt(&run, step, user, operation(), payload: payload) {
        case .success(let answer): return answer
        case .failure(let failure): throw .status(NFSStatus(failure))
        }
    }

    mutating func exports(_ run: inout CompoundRun, _ step: Int) throws(Stop) -> [NFSExport] {
        switch try ask(&run, step, .exports) {
        case .exports(let list): return list
        case .failed(let failure): throw .status(NFSStatus(failure))
        case .value: throw .status(.serverfault)
        }
    }

    /// A change by the caller's rights, or a listing, and what is told of objects after it. What is made is made for the caller.
    mutating func change(
        _ run: inout CompoundRun, _ step: Int, _ filesystem: ExportID, _ operation: FileOperation, telling: [FilePath],
        as user: SeamUser? = nil
    ) throws(Stop) -> (value: FileValue, told: [FileAttributes]) {
        let checked = FileOperation.checked(operation, by: run.caller.acting, telling: telling)
        guard case .checked(let value, let told) = try file(&run, step, user ?? run.changer(filesystem), checked).value else {
            throw .status(.serverfault)
        }
        return (value, told)
    }

    mutating func stat(_ key: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) -> FileAttributes {
        let value = try file(&run, step, key.filesystem.rootUser, .stat(path: key.path, followLinks: false)).value
        guard case .attributes(let found) = value else { throw .status(.serverfault) }
        return found
    }

    mutating func openFile(_ key: ObjectKey, writes: Bool, _ run: inout CompoundRun, _ step: Int) throws(Stop) -> (
        SeamHandle, FileAttributes
    ) {
        let user = writes ? run.changer(key.filesystem) : key.filesystem.rootUser
        let value = try file(&run, step, user, .open(path: key.path, mode: writes ? .write : .read)).value
        guard case .opened(let id, let found) = value else { throw .status(.serverfault) }
        return (SeamHandle(user: user, handle: id), found)
    }

    /// Attributes as of this compound, asked for at most once.
    mutating func attributes(_ run: inout CompoundRun, _ step: Int, of handle: FileHandle) throws(Stop) -> FileAttributes {
        if let known = run.known[handle] { return known }
        let attributes =
            if let key = handle.key { try stat(key, &run, step) } else { pseudo.attributes(of: handle, try exports(&run, step)) }
        run.known[handle] = attributes
        run.changed[handle] = nil
        return attributes
    }

    /// A name of a directory that the caller may search, and what `opening` does with it.
    mutating func find(
        _ run: inout CompoundRun, _ step: Int, _ name: [UInt8], of directory: ObjectKey, _ opening: Opening = .nothing,
        as user: SeamUser? = nil
    ) throws(Stop) -> FoundName {
        let user = user ?? directory.filesystem.rootUser
        let path = directory.path(of: name)
        let parent = directory.handle
        let found: FoundName
        switch try attempt(&run, step, user, .lookup(path: path, opening: opening)) {
        case .success((.found(let result), _)): found = result
        case .success: throw .status(.serverfault)
        case .failure(let failure):
            // A symbolic link has an error of its own.
            if failure.code == .notDirectory { try attributes(&run, 3_000 + step, of: parent).requireDirectory() }
            throw .status(NFSStatus(failure))
        }
        run.opened = found.handle.map { SeamHandle(user: user, handle: $0) }
        // Who has made it had the right to, and the directory is known once that is told.
        if found.isNew { return found }
        run.known[parent] = found.directory
        if !run.caller.isRoot {
            guard try rights(to: parent, found.directory, &run, step).contains(.execute) else { throw .status(.access) }
        }
        if let object = found.object { run.known[.object(directory.filesystem, object.inode)] = object }
        return found
    }

    /// Refuses what the mode, or the access control list, does not let the caller do.
    mutating func require(_ right: Access, on handle: FileHandle, _ run: inout CompoundRun, _ step: Int) throws(Stop) {
        // Root's word needs no look, but where a file's execution is asked for, which no caller of this does.
        if run.caller.isRoot { return }
        let attributes = try attributes(&run, step, of: handle)
        guard try rights(to: handle, attributes, &run, step).contains(right) else { throw .status(.access) }
    }

    func requireFile(_ key: ObjectKey, _ run: CompoundRun) throws(Stop) {
        guard let known = run.known[key.handle] else { return }
        try Self.requireRegular(known.type, minor: run.minor)
    }

    /// The same where nothing else would tell: what is not open here is asked for.
    mutating func requireFile(_ key: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) {
        if objects[key] == nil { _ = try attributes(&run, step, of: key.handle) }
        try requireFile(key, run)
    }

    /// RFC 7530 §16.23.4, RFC 8881 §18.22.3.
    static func requireRegular(_ type: FileType, minor: UInt32) throws(Stop) {
        guard type != .file else { return }
        guard type != .directory else { throw .status(.isdir) }
        guard minor > 0 else { throw .status(.inval) }
        throw .status(type == .symlink ? .symlink : .wrongType)
    }
}

extension FileOperation {
    fileprivate func asked(by client: UInt64?) -> FileOperation {
        guard let client else { return self }
        // Bytes come beside it, and are in no file yet.
        if case .write = self { return self }
        return .asClient(self, client)
    }
}
