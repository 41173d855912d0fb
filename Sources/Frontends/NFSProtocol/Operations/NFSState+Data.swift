import FileAPI
import Primitives

// READ, WRITE, COMMIT (RFC 8881 §18.22, §18.32, §18.3).

extension NFSState {
    mutating func read(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        do throws(Stop) { try readAsked(&run, &arguments) } catch {
            if error != .waiting { closeOwn(&run, writes: false) }
            throw error
        }
        closeOwn(&run, writes: false)
    }

    private mutating func readAsked(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let given = try arguments.stateID()
        let offset = try arguments.uint64()
        let count = try arguments.uint32()
        let key = try object(run.current, orElse: .isdir)
        try requireFile(key, run)
        try requireAccess(NFSShare.read, .read, given, key, &run, 1)
        // What is around the bytes in the reply.
        let room = run.replyLimit - run.size - 128
        guard room > 0 else { throw .status(.repTooBig) }
        let length = min(count, UInt32(min(limits.transferBytes, room)))
        guard offset < 1 << 63 else {
            // Beyond the largest file: no data, and end of file (RFC 7530 §16.23.4).
            try requireFile(key, &run, 1)
            run.body.write(true)
            run.body.write(UInt32(0))
            return
        }
        let handle = try readHandle(key, &run)
        let operation = FileOperation.read(handle: handle.handle, offset: offset, length: length)
        switch try attempt(&run, 3, handle.user, operation) {
        case .success((.data(_, let endOfFile), let data)):
            run.body.write(endOfFile)
            run.body.write(UInt32(data.count))
            run.data = data
        case .success: throw .status(.serverfault)
        case .failure(let failure):
            // Through the writer's handle what is pending is written first, and may be lost.
            let isWriters = run.answers[2] == nil && objects[key]?.reader != handle
            if isWriters, failure.code == .ioError { throw .status(failed(handle, key, failure)) }
            if failure.code == .badHandle { forget(handle, key) }
            throw .status(NFSStatus(failure))
        }
    }

    private func requireFile(_ key: ObjectKey, _ run: CompoundRun) throws(Stop) {
        guard let known = run.known[.object(key.filesystem, key.inode)] else { return }
        try Self.requireRegular(known.type, minor: run.minor)
    }

    /// RFC 7530 §16.23.4, RFC 8881 §18.22.3.
    private static func requireRegular(_ type: FileType, minor: UInt32) throws(Stop) {
        guard type != .file else { return }
        guard type != .directory else { throw .status(.isdir) }
        guard minor > 0 else { throw .status(.inval) }
        throw .status(type == .symlink ? .symlink : .wrongType)
    }

    /// The same where nothing else would tell: what is not open here is asked for.
    mutating func requireFile(_ key: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) {
        if objects[key] == nil { _ = try attributes(&run, step, of: .object(key.filesystem, key.inode)) }
        try requireFile(key, run)
    }

    /// The object's handle: where something is written and not in the file, that through which it was written. Without one the
    /// operation opens the file for itself.
    private mutating func readHandle(_ key: ObjectKey, _ run: inout CompoundRun) throws(Stop) -> SeamHandle {
        if let chosen = run.handle { return chosen }
        try requireReturned(key, run.client)
        if run.answers[2] == nil { try requireNotClosing(key) }
        let object = objects[key]
        if run.answers[2] == nil, let handle = object?.pending != nil ? object?.writer : object?.reader ?? object?.writer {
            run.handle = handle
            return handle
        }
        let user = own(key.filesystem)
        guard case .opened(let id, let found) = try file(&run, 2, user, .open(path: key.path, mode: .read)).value else {
            throw .status(.serverfault)
        }
        try Self.requireRegular(found.type, minor: run.minor)
        run.handle = SeamHandle(user: user, handle: id)
        return run.handle!
    }

    /// A handle that is being closed in the background may hold acknowledged writes. Nothing may overtake them through another handle.
    private func requireNotClosing(_ key: ObjectKey) throws(Stop) {
        guard !closing.values.contains(key) else { throw .status(.delay) }
    }

    /// A handle that the operation has opened for itself is closed; it may have failed before it came to look at it.
    private mutating func closeOwn(_ run: inout CompoundRun, writes: Bool) {
        guard case .value(.opened(let id, _), _)? = run.answers[2], case .object(let filesystem, _)? = run.current else { return }
        post(.file(writes ? changer(filesystem, run) : own(filesystem), .close(handle: id, abandon: writes), payload: []))
    }

    /// The session of the seam has ended, and the handle with it.
    private mutating func forget(_ handle: SeamHandle, _ key: ObjectKey) {
        if objects[key]?.reader == handle { objects[key]!.reader = nil }
        if objects[key]?.writer == handle { lost(key) }
    }

    // MARK: Writing

    /// A handle that has failed to write goes on to fail: the next write opens the file anew. What was not committed is gone with it, which
    /// the verifier tells. Whoever's bytes were lost with it comes again, and hears of an error only where that does not help.
    private mutating func failed(_ handle: SeamHandle, _ key: ObjectKey, _ failure: FileFailure) -> NFSStatus {
        if objects[key]?.writer == handle { lost(key) }
        return failure.code == .ioError && mayBeSentAgain(key) ? .delay : NFSStatus(failure)
    }

    private func mayBeSentAgain(_ key: ObjectKey) -> Bool { (objects[key]?.lossesInARow ?? 0) <= 3 }

    mutating func write(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        do throws(Stop) { try writeAsked(&run, &arguments) } catch {
            // Unless it has become the file's, or was closed with the bytes.
            if error != .waiting, run.handle == run.opened, run.answers[4] == nil { closeOwn(&run, writes: true) }
            throw error
        }
    }

    private mutating func writeAsked(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let given = try arguments.stateID()
        let offset = try arguments.uint64()
        let stable = try arguments.uint32()
        let sent = try arguments.opaque(limit: limits.recordBytes)
        // More than `maxwrite` is a short write (RFC 7530 §16.36.4).
        let data: ArraySlice<UInt8> = sent.prefix(limits.transferBytes)
        let key = try changeable(run.current, orElse: .isdir)
        guard stable <= 2 else { throw .status(.badxdr) }
        try requireFile(key, run)
        try requireAccess(NFSShare.write, .write, given, key, &run, 1)
        guard offset <= UInt64(Int64.max) - UInt64(data.count) else { throw .status(.fbig) }
        // As of before the write: a loss meanwhile is one of this write too.
        if run.losses == nil { run.losses = losses }
        let told = verifier(run.losses!)
        if data.isEmpty {
            try requireFile(key, &run, 1)
            return wrote(0, 2, told, &run)
        }
        let handle = try writeHandle(key, &run)
        let operation = FileOperation.write(handle: handle.handle, offset: offset)
        // The bytes stay in memory for a while, and a part of the request keeps all of it there.
        let payload = run.answers[3] != nil ? [] : 2 * data.count < run.requestBytes ? Array(data)[...] : data
        switch try attempt(&run, 3, handle.user, operation, payload: payload) {
        case .success: break
        case .failure(let failure):
            guard run.opened == handle else { throw .status(failed(handle, key, failure)) }
            throw .status(NFSStatus(failure))
        }
        let object = FileHandle.object(key.filesystem, key.inode)
        run.known[object] = nil
        if run.opened == handle {
            // Nobody has the file open here: it is in the file at once.
            let closed = try file(&run, 4, handle.user, .close(handle: handle.handle, abandon: false)).value
            if case .attributes(let now) = closed { run.changed[object] = now }
            return wrote(UInt32(data.count), 2, told, &run)
        }
        // Lost with what others have written through it.
        guard objects[key]?.writer == handle else { throw .status(.delay) }
        if !run.isWritten {
            run.isWritten = true
            wrote(offset + UInt64(data.count), key)
        }
        if stable == 0 {
            wrote(UInt32(data.count), 0, told, &run)
            run.known[object] = kept(object)
        } else {
            try settle(key, &run, 5)
            // The client drops the bytes by this answer, and looks at no verifier after it (RFC 8881 §18.32.3).
            if case .failed? = run.answers[5] { throw .status(.delay) }
            wrote(UInt32(data.count), 2, told, &run)
        }
    }

    private mutating func writeHandle(_ key: ObjectKey, _ run: inout CompoundRun) throws(Stop) -> SeamHandle {
        if let chosen = run.handle { return chosen }
        try requireReturned(key, run.client)
        if run.answers[2] == nil { try requireNotClosing(key) }
        if run.answers[2] == nil, let writer = objects[key]?.writer, run.caller.isRoot || !writer.isRoots {
            run.handle = writer
            return writer
        }
        let user = changer(key.filesystem, run)
        guard case .opened(let id, let found) = try file(&run, 2, user, .open(path: key.path, mode: .write)).value else {
            throw .status(.serverfault)
        }
        try Self.requireRegular(found.type, minor: run.minor)
        let handle = SeamHandle(user: user, handle: id)
        run.handle = handle
        // All write through one handle, from here on through one that leaves no set-id bits. What root has not committed is sent again.
        if !handle.isRoots, objects[key]?.writer?.isRoots == true {
            lost(key)
            run.losses = losses
        }
        // Of a file that is open for writing and whose handle was lost, it is the new one.
        let isOpenForWriting = objects[key]?.opens.contains { (states[$0]?.access ?? 0) & NFSShare.write != 0 } ?? false
        if isOpenForWriting, objects[key]?.writer == nil { objects[key]!.writer = handle } else { run.opened = handle }
        return handle
    }

    private mutating func wrote(_ end: UInt64, _ key: ObjectKey) {
        writes += 1
        let before = objects[key]!.pending
        objects[key]!.pending = OpenObject.Pending(
            end: max(before?.end ?? 0, end), time: civil, count: (before?.count ?? 0) + 1, last: writes)
    }

    private func wrote(_ count: UInt32, _ committed: UInt32, _ verifier: [UInt8], _ run: inout CompoundRun) {
        run.body.write(count)
        run.body.write(committed)
        run.body.write(fixed: verifier)
    }

    mutating func commit(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let offset = try arguments.uint64()
        let count = try arguments.uint32()
        let key = try object(run.current, orElse: .isdir)
        guard offset <= UInt64.max - UInt64(count) else { throw .status(.inval) }
        if run.answers[1] == nil { try requireFile(key, &run, 2) }
        try settle(key, &run, 1)
        run.body.write(fixed: verifier)
    }

    /// What was written is in the file, durable as its kind promises. Where it was lost instead, the verifier is another
    /// afterwards, and clients send again what they have not seen committed.
    mutating func settle(_ key: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) {
        if run.answers[step] == nil {
            guard let object = objects[key], let pending = object.pending else { return }
            try requireNotClosing(key)
            guard let writer = object.writer else { return }
            try requireReturned(key, run.client)
            run.settling = pending.last
            run.handle = run.handle ?? writer
        }
        let operation = FileOperation.sync(handle: run.handle!.handle)
        switch try attempt(&run, step, run.handle!.user, operation) {
        case .success(let answer):
            guard let last = run.settling else { return }
            run.settling = nil
            if objects[key]?.pending?.last == last { objects[key]?.pending = nil }
            objects[key]?.lossesInARow = 0
            forgetAttributes(of: key, &run)
            if case .attributes(let now) = answer.value { run.changed[.object(key.filesystem, key.inode)] = now }
        case .failure(let failure):
            // Its handle goes on to fail.
            if objects[key]?.writer == run.handle { lost(key) }
            switch failure.code {
            case .ioError, .badHandle, .stale:
                guard mayBeSentAgain(key) else { throw .status(.io) }
            default: throw .status(NFSStatus(failure))
            }
        }
    }
}
