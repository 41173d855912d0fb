import FileAPI
import Primitives

/// READ, WRITE and COMMIT (RFC 8881 §18.22, §18.32, §18.3), and the operations on ranges of RFC 7862.
struct DataOperations: Sendable {
    /// Counts writes that a COMMIT makes durable.
    private var writeCount: UInt64 = 0

    func read(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        do throws(Stop) { try readAsked(&run, &arguments, &server) } catch {
            if error != .waiting { closeOwn(&run, writes: false, &server) }
            throw error
        }
        closeOwn(&run, writes: false, &server)
    }

    private func readAsked(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        let offset = try arguments.uint64()
        let count = try arguments.uint32()
        let key = try run.current.object(orElse: .isdir)
        try server.requireFile(key, run)
        try server.requireAccess(NFSShare.read, .read, given, key, &run, 1)
        // What is around the bytes in the reply.
        let room = run.replyLimit - run.size - 128
        guard room > 0 else { throw .status(.repTooBig) }
        let length = min(count, UInt32(min(server.limits.transferBytes, room)))
        guard offset < 1 << 63 else {
            // Beyond the largest file: no data, and end of file (RFC 7530 §16.23.4).
            try server.requireFile(key, &run, 1)
            run.body.write(true)
            run.body.write(UInt32(0))
            return
        }
        let handle = try readHandle(key, &run, &server)
        let operation = FileOperation.read(handle: handle.handle, offset: offset, length: length)
        switch try server.attempt(&run, 3, handle.user, operation) {
        case .success((.data(_, let endOfFile), let data)):
            run.body.write(endOfFile)
            run.body.write(UInt32(data.count))
            run.data = data
        case .success: throw .status(.serverfault)
        case .failure(let failure):
            // Through the writer's handle what is pending is written first, and may be lost.
            let isWriters = run.answers[2] == nil && server.objects[key]?.reader != handle
            if isWriters, failure.code == .ioError { throw .status(failed(handle, key, failure, &server)) }
            if failure.code == .badHandle { forget(handle, key, &server) }
            throw .status(NFSStatus(failure))
        }
    }

    /// The object's handle: where something is written and not in the file, that through which it was written. Without one the
    /// operation opens the file for itself.
    private func readHandle(_ key: ObjectKey, _ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) -> SeamHandle {
        if let chosen = run.handle { return chosen }
        try server.requireReturned(key, run.client)
        if run.answers[2] == nil { try server.requireNotClosing(key) }
        let object = server.objects[key]
        if run.answers[2] == nil, let handle = object?.pending != nil ? object?.writer : object?.reader ?? object?.writer {
            run.handle = handle
            return handle
        }
        let (handle, found) = try server.openFile(key, writes: false, &run, 2)
        try ServerState.requireRegular(found.type, minor: run.minor)
        run.handle = handle
        return handle
    }

    /// A handle that the operation has opened for itself is closed; it may have failed before it came to look at it.
    private func closeOwn(_ run: inout CompoundRun, writes: Bool, _ server: inout ServerState) {
        guard case .value(.opened(let id, _), _)? = run.answers[2], case .object(let filesystem, _)? = run.current else { return }
        server.post(.file(writes ? run.changer(filesystem) : filesystem.rootUser, .close(handle: id, abandon: writes), payload: []))
    }

    /// The session of the seam has ended, and the handle with it.
    private func forget(_ handle: SeamHandle, _ key: ObjectKey, _ server: inout ServerState) {
        if server.objects[key]?.reader == handle { server.objects[key]!.reader = nil }
        if server.objects[key]?.writer == handle { server.lost(key) }
    }

    // MARK: Writing

    /// A handle that has failed to write goes on to fail: the next write opens the file anew. What was not committed is gone with it, which
    /// the verifier tells. Whoever's bytes were lost with it comes again, and hears of an error only where that does not help.
    private func failed(_ handle: SeamHandle, _ key: ObjectKey, _ failure: FileFailure, _ server: inout ServerState) -> NFSStatus {
        if server.objects[key]?.writer == handle { server.lost(key) }
        return failure.code == .ioError && server.mayBeSentAgain(key) ? .delay : NFSStatus(failure)
    }

    mutating func write(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        do throws(Stop) { try writeAsked(&run, &arguments, &server) } catch {
            // Unless it has become the file's, or was closed with the bytes.
            if error != .waiting, run.handle == run.opened, run.answers[4] == nil { closeOwn(&run, writes: true, &server) }
            throw error
        }
    }

    private mutating func writeAsked(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        let offset = try arguments.uint64()
        let stable = try arguments.uint32()
        let sent = try arguments.opaque(limit: server.limits.recordBytes)
        // More than `maxwrite` is a short write (RFC 7530 §16.36.4).
        let data: ArraySlice<UInt8> = sent.prefix(server.limits.transferBytes)
        let key = try run.current.changeable(orElse: .isdir)
        guard stable <= 2 else { throw .status(.badxdr) }
        try server.requireFile(key, run)
        try server.requireAccess(NFSShare.write, .write, given, key, &run, 1)
        guard offset <= UInt64(Int64.max) - UInt64(data.count) else { throw .status(.fbig) }
        // As of before the write: a loss meanwhile is one of this write too.
        if run.losses == nil { run.losses = server.losses }
        let told = server.verifier(run.losses!)
        if data.isEmpty {
            try server.requireFile(key, &run, 1)
            return writeResult(0, 2, told, &run)
        }
        let handle = try writeHandle(key, &run, &server)
        let operation = FileOperation.write(handle: handle.handle, offset: offset)
        // The bytes stay in memory for a while, and a part of the request keeps all of it there.
        let payload = run.answers[3] != nil ? [] : 2 * data.count < run.requestBytes ? Array(data)[...] : data
        switch try server.attempt(&run, 3, handle.user, operation, payload: payload) {
        case .success: break
        case .failure(let failure):
            guard run.opened == handle else { throw .status(failed(handle, key, failure, &server)) }
            throw .status(NFSStatus(failure))
        }
        let object = key.handle
        run.known[object] = nil
        if run.opened == handle {
            // Nobody has the file open here: it is in the file at once.
            let closed = try server.file(&run, 4, handle.user, .close(handle: handle.handle, abandon: false)).value
            if case .attributes(let now) = closed { run.changed[object] = now }
            return writeResult(UInt32(data.count), 2, told, &run)
        }
        // Lost with what others have written through it.
        guard server.objects[key]?.writer == handle else { throw .status(.delay) }
        if !run.isWritten {
            run.isWritten = true
            wrote(offset + UInt64(data.count), key, &server)
        }
        if stable == 0 {
            writeResult(UInt32(data.count), 0, told, &run)
            run.known[object] = server.kept(object)
        } else {
            try server.settle(key, &run, 5)
            // The client drops the bytes by this answer, and looks at no verifier after it (RFC 8881 §18.32.3).
            if case .failed? = run.answers[5] { throw .status(.delay) }
            writeResult(UInt32(data.count), 2, told, &run)
        }
    }

    private func writeHandle(_ key: ObjectKey, _ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) -> SeamHandle {
        if let chosen = run.handle { return chosen }
        try server.requireReturned(key, run.client)
        if run.answers[2] == nil { try server.requireNotClosing(key) }
        if run.answers[2] == nil, let writer = server.objects[key]?.writer, run.caller.isRoot || !writer.isRoots {
            run.handle = writer
            return writer
        }
        let (handle, found) = try server.openFile(key, writes: true, &run, 2)
        try ServerState.requireRegular(found.type, minor: run.minor)
        run.handle = handle
        // All write through one handle, from here on through one that leaves no set-id bits. What root has not committed is sent again.
        if !handle.isRoots, server.objects[key]?.writer?.isRoots == true {
            server.lost(key)
            run.losses = server.losses
        }
        // Of a file that is open for writing and whose handle was lost, it is the new one.
        if server.isOpenForWriting(key), server.objects[key]?.writer == nil {
            server.objects[key]!.writer = handle
        } else {
            run.opened = handle
        }
        return handle
    }

    private mutating func wrote(_ end: UInt64, _ key: ObjectKey, _ server: inout ServerState) {
        writeCount += 1
        let before = server.objects[key]!.pending
        server.objects[key]!.pending = OpenObject.Pending(
            end: max(before?.end ?? 0, end), time: server.civil, count: (before?.count ?? 0) + 1, last: writeCount)
    }

    private func writeResult(_ count: UInt32, _ committed: UInt32, _ verifier: [UInt8], _ run: inout CompoundRun) {
        run.body.write(count)
        run.body.write(committed)
        run.body.write(fixed: verifier)
    }

    func commit(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let offset = try arguments.uint64()
        let count = try arguments.uint32()
        let key = try run.current.object(orElse: .isdir)
        guard offset <= UInt64.max - UInt64(count) else { throw .status(.inval) }
        if run.answers[1] == nil { try server.requireFile(key, &run, 2) }
        try server.settle(key, &run, 1)
        run.body.write(fixed: server.verifier(server.losses))
    }

    // MARK: Ranges

    /// ALLOCATE, which sees that there is room now and sets none aside (docs/internals/storage.md#free-space), and DEALLOCATE.
    func changeRange(_ run: inout CompoundRun, _ arguments: inout Arguments, allocates: Bool, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        let (offset, length) = (try arguments.uint64(), try arguments.uint64())
        let key = try run.current.changeable(orElse: .isdir)
        try server.requireAccess(NFSShare.write, .write, given, key, &run, 1)
        guard length > 0, offset <= UInt64(Int64.max) else { throw .status(.inval) }
        let most = min(length, UInt64(Int64.max) - offset)
        guard !allocates || most == length else { throw .status(.fbig) }
        try server.settle(key, &run, 2)
        try server.file(
            &run, 3, run.changer(key.filesystem),
            allocates
                ? .allocate(path: key.path, offset: offset, length: length, extend: true)
                : .zeroRange(path: key.path, offset: offset, length: most, extend: false))
        server.forgetAttributes(of: key, &run)
    }

    /// Where there is nothing of the kind any more, that is told with the end of the file (RFC 7862 §15.11.3).
    func seek(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        let offset = try arguments.uint64()
        let what = try arguments.uint32()
        let key = try run.current.object(orElse: .isdir)
        guard what <= 1 else { throw .status(.unionNotsupp) }
        let held = try server.state(given, key, &run)
        try server.settle(key, &run, 1)
        // Any open will do, as for lseek(2). Not before what was written is in the file: the same attributes tell its size.
        if let held {
            try server.requireUser(of: held, NFSShare.both, .read, &run, 2)
        } else {
            try server.requireAccess(NFSShare.read, .read, given, key, &run, 2)
        }
        let attributes = try server.attributes(&run, 2, of: key.handle)
        guard attributes.type == .file else { throw .status(.wrongType) }
        guard offset < attributes.size else { throw .status(.nxio) }
        var found = attributes.size
        switch try server.attempt(&run, 3, key.filesystem.rootUser, .seek(path: key.path, offset: offset, hole: what == 1)) {
        case .success((.position(let place), _)): found = min(place, attributes.size)
        case .success: throw .status(.serverfault)
        case .failure(let failure): guard failure.code == .noSuchPlace else { throw .status(NFSStatus(failure)) }
        }
        run.body.write(found == attributes.size)
        run.body.write(found)
    }
}
