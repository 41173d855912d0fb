import FileAPI
import Primitives

// COPY within the server, and CLONE (RFC 7862 §15.2, §15.13): one change of the file system, which moves no content.

extension DataOperations {
    /// Saved filehandle, current filehandle, and what the stateids allow.
    private struct Files {
        let source: ObjectKey
        let target: ObjectKey
        let range: RangeCopy
    }

    func copy(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let (source, target) = (try arguments.stateID(), try arguments.stateID())
        let (from, to, count) = (try arguments.uint64(), try arguments.uint64(), try arguments.uint64())
        // Whether it has to go from front to back, and be over with the answer: it always does, and is.
        _ = (try arguments.bool(), try arguments.bool())
        // From another server.
        guard try arguments.uint32() == 0 else { throw .status(.notsupp) }
        let files = try files(source, target, from, to, count, isWhole: false, &run, &server)
        let told = server.verifier(server.losses)
        let copied = try carryOut(files, &run, &server)
        // No callback id: it is over, and durable.
        run.body.write(UInt32(0))
        run.body.write(copied)
        run.body.write(UInt32(2))
        run.body.write(fixed: told)
        run.body.write(true)
        run.body.write(true)
    }

    func clone(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let (source, target) = (try arguments.stateID(), try arguments.stateID())
        let (from, to, count) = (try arguments.uint64(), try arguments.uint64(), try arguments.uint64())
        _ = try carryOut(try files(source, target, from, to, count, isWhole: true, &run, &server), &run, &server)
    }

    private func files(
        _ sourceState: StateID, _ targetState: StateID, _ from: UInt64, _ to: UInt64, _ count: UInt64, isWhole: Bool,
        _ run: inout CompoundRun, _ server: inout ServerState
    ) throws(Stop) -> Files {
        let source = try run.saved.object(orElse: .wrongType)
        let target = try run.current.changeable(orElse: .wrongType)
        guard source.filesystem == target.filesystem else { throw .status(.xdev) }
        // The current stateid belongs to the current filehandle; with the other one another was saved.
        var given = sourceState
        if given == .current {
            guard let saved = run.savedState else { throw .status(.badStateid) }
            given = saved
            given.sequence = 0
        }
        // What was written to either is in it first, one after the other; none is settled again when this is run again.
        if run.filesSettled == 0 {
            // Not again afterwards: that would bring back the attributes of before, with the size that the source had then.
            try server.requireAccess(NFSShare.read, .read, given, source, &run, 1)
            try server.requireAccess(NFSShare.write, .write, targetState, target, &run, 2)
            try server.settle(source, &run, 3)
            (run.filesSettled, run.handle) = (1, nil)
        }
        if run.filesSettled == 1 {
            if target != source { try server.settle(target, &run, 4) }
            run.filesSettled = 2
        }
        for (key, step) in [(source, 5), (target, 6)] {
            guard try server.attributes(&run, step, of: key.handle).type == .file else { throw .status(.wrongType) }
        }
        let size = try server.attributes(&run, 5, of: source.handle).size
        guard from <= size, count <= size - from else { throw .status(.inval) }
        let length = count == 0 ? size - from : count
        guard to <= UInt64(Int64.max), length <= UInt64(Int64.max) - to else { throw .status(.fbig) }
        if source == target, from < to + length, to < from + length { throw .status(.inval) }
        return Files(source: source, target: target, range: RangeCopy(source: from, target: to, length: length, isWhole: isWhole))
    }

    private func carryOut(_ files: Files, _ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) -> UInt64 {
        let operation = FileOperation.copyRange(from: files.source.path, to: files.target.path, files.range)
        guard case .copied(let length) = try server.file(&run, 7, run.changer(files.target.filesystem), operation).value else {
            throw .status(.serverfault)
        }
        server.forgetAttributes(of: files.target, &run)
        return length
    }
}
