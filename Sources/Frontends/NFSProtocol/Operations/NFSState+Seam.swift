import FileAPI
import Primitives

// What operations ask of the cluster. Each step of an operation is asked once.

extension NFSState {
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

    /// An operation on files; the failure is for the caller to look at.
    mutating func attempt(
        _ run: inout CompoundRun, _ step: Int, _ user: SeamUser, _ operation: @autoclosure () -> FileOperation,
        payload: ArraySlice<UInt8> = []
    ) throws(Stop) -> Result<(value: FileValue, data: any OpaqueBytes), FileFailure> {
        let client = name(run, user.filesystem)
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

    /// The registration in whose name something is asked for, where that makes a difference.
    private func name(_ run: CompoundRun, _ filesystem: ExportID) -> UInt64? {
        guard let client = run.client, let registration = clients[client]?.registrations[filesystem], registration.isNamed else {
            return nil
        }
        return registration.told.number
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

    /// The server's own session: reads, open files and locks. What is made is made for the caller, whom the change names: there is no session
    /// for each user, for a client may call itself as many as it likes.
    func own(_ filesystem: ExportID) -> SeamUser { SeamUser(filesystem: filesystem, user: 0, group: 0) }
    /// For what changes content: with the bytes of anybody but root the cluster takes a file's set-id bits away, in the same step.
    func changer(_ filesystem: ExportID, _ run: CompoundRun) -> SeamUser { run.caller.isRoot ? own(filesystem) : others(filesystem) }
    func others(_ filesystem: ExportID) -> SeamUser {
        SeamUser(filesystem: filesystem, user: RPCCredential.nobody, group: RPCCredential.nobody)
    }

    /// A change by the caller's rights, or a listing, and what is told of objects after it. What is made is made for the caller.
    mutating func change(
        _ run: inout CompoundRun, _ step: Int, _ filesystem: ExportID, _ operation: FileOperation, telling: [FilePath],
        as user: SeamUser? = nil
    ) throws(Stop) -> (value: FileValue, told: [FileAttributes]) {
        let checked = FileOperation.checked(operation, by: run.caller.acting, telling: telling)
        guard case .checked(let value, let told) = try file(&run, step, user ?? changer(filesystem, run), checked).value else {
            throw .status(.serverfault)
        }
        return (value, told)
    }

    func required(_ handle: FileHandle?) throws(Stop) -> FileHandle {
        guard let handle else { throw .status(.nofilehandle) }
        return handle
    }

    /// The current handle, where it must be an object of a file system.
    func object(_ handle: FileHandle?, orElse status: NFSStatus) throws(Stop) -> ObjectKey {
        guard case .object(let filesystem, let inode) = try required(handle) else { throw .status(status) }
        return ObjectKey(filesystem: filesystem, inode: inode)
    }

    /// The same, for an operation that changes it.
    func changeable(_ handle: FileHandle?, orElse status: NFSStatus = .rofs) throws(Stop) -> ObjectKey {
        let key = try object(handle, orElse: status)
        guard !key.filesystem.isReadOnly else { throw .status(.rofs) }
        return key
    }

    /// Attributes as of this compound, asked for at most once.
    mutating func attributes(_ run: inout CompoundRun, _ step: Int, of handle: FileHandle) throws(Stop) -> FileAttributes {
        if let known = run.known[handle] { return known }
        let attributes: FileAttributes
        switch handle {
        case .object(let filesystem, let inode):
            let path = FilePath(base: inode, components: [])
            let value = try file(&run, step, own(filesystem), .stat(path: path, followLinks: false)).value
            guard case .attributes(let found) = value else { throw .status(.serverfault) }
            attributes = found
        default: attributes = pseudoAttributes(of: handle, try exports(&run, step))
        }
        run.known[handle] = attributes
        run.changed[handle] = nil
        return attributes
    }

    /// A name of a directory that the caller may search, and what `opening` does with it.
    mutating func find(
        _ run: inout CompoundRun, _ step: Int, _ name: [UInt8], of directory: ObjectKey, _ opening: Opening = .nothing,
        as user: SeamUser? = nil
    ) throws(Stop) -> FoundName {
        let user = user ?? own(directory.filesystem)
        let path = FilePath(base: directory.inode, components: [name])
        let parent = FileHandle.object(directory.filesystem, directory.inode)
        let found: FoundName
        switch try attempt(&run, step, user, .lookup(path: path, opening: opening)) {
        case .success((.found(let result), _)): found = result
        case .success: throw .status(.serverfault)
        case .failure(let failure):
            if failure.code == .notDirectory {
                // A symbolic link has an error of its own.
                let other = try attributes(&run, 3_000 + step, of: parent)
                try requireDirectory(other)
            }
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
}

extension FileOperation {
    fileprivate func asked(by client: UInt64?) -> FileOperation {
        guard let client else { return self }
        // Bytes come beside it, and are in no file yet.
        if case .write = self { return self }
        return .asClient(self, client)
    }
}
