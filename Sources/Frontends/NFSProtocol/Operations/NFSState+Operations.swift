import Primitives

// The operations by their numbers (RFC 8881 §16.2, RFC 7530 §16).

extension NFSState {
    mutating func perform(_ number: UInt32, _ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        // By its parts: for a look at the whole of it, it would be copied.
        if run.minor > 0 { try Self.checkPlace(number, at: run.position, left: run.left, minor: run.minor) }
        if run.caller.readsOnly { try Self.refuseChange(number) }
        try run.requireRoom(before: number)
        switch number {
        case 3: try AttributeOperations.checkAccess(&run, &arguments, &server)
        case 4: try opens.close(&run, &arguments, &locks, &server)
        case 5: try data.commit(&run, &arguments, &server)
        case 6: try directories.create(&run, &arguments, &server)
        // No client gets a delegation back after its own restart.
        case 7: throw .status(.notsupp)
        case 8: try opens.returnDelegation(&run, &arguments, &server)
        case 9: try AttributeOperations.getAttributes(&run, &arguments, &server)
        case 10: run.body.write(opaque: try run.current.required().bytes)
        case 11: try directories.link(&run, &arguments, &server)
        case 12: try locks.lock(&run, &arguments, &server)
        case 13: try locks.testLock(&run, &arguments, &server)
        case 14: try locks.unlock(&run, &arguments, &server)
        case 15: run.setCurrent(try directories.lookup(try arguments.name(), &run, &server))
        case 16: run.setCurrent(try directories.parent(&run, &server))
        case 17: try AttributeOperations.verify(&run, &arguments, negated: true, &server)
        case 18: try opens.open(&run, &arguments, &server)
        case 19: throw .status(.notsupp)
        case 21: try opens.downgrade(&run, &arguments, &server)
        case 22:
            guard let handle = FileHandle(try arguments.opaque(limit: 128)) else { throw .status(.badhandle) }
            run.setCurrent(handle)
        case 23, 24: run.setCurrent(.exports)
        case 25: try data.read(&run, &arguments, &server)
        case 26: try AttributeOperations.readDirectory(&run, &arguments, &server)
        case 27: try directories.readLink(&run, &server)
        case 28: try directories.remove(&run, &arguments, &server)
        case 29: try directories.rename(&run, &arguments, &server)
        case 31:
            guard let saved = run.saved else { throw .status(.restorefh) }
            run.setCurrent(saved)
            run.currentState = run.savedState
        case 32:
            run.saved = try run.current.required()
            run.savedState = run.currentState
        case 33: try directories.securityByName(&run, &arguments, &server)
        case 34: try AttributeOperations.setAttributes(&run, &arguments, &server)
        case 37: try AttributeOperations.verify(&run, &arguments, negated: false, &server)
        case 38: try data.write(&run, &arguments, &server)
        default:
            guard run.minor > 0 else { return try performOfZero(number, &run, &arguments) }
            try performOfSessions(number, &run, &arguments)
        }
        try run.requireRoom(for: run.body.bytes.count + (run.data?.count ?? 0))
    }

    private mutating func performOfZero(_ number: UInt32, _ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        switch number {
        case 20: try opens.confirmOpen(&run, &arguments, &server)
        case 30: try sessionManager.renewLease(&run, &arguments, &server)
        case 35: try sessionManager.setClientID(&run, &arguments, &server)
        case 36: try sessionManager.confirmClientID(&run, &arguments, &server)
        case 39: try locks.releaseLockOwner(&run, &arguments, &server)
        default: throw .status(.opIllegal)
        }
    }

    private mutating func performOfTwo(_ number: UInt32, _ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        switch number {
        case 59: try data.changeRange(&run, &arguments, allocates: true, &server)
        case 60: try data.copy(&run, &arguments, &server)
        case 62: try data.changeRange(&run, &arguments, allocates: false, &server)
        case 69: try data.seek(&run, &arguments, &server)
        case 71: try data.clone(&run, &arguments, &server)
        case 72: try AttributeOperations.getXattr(&run, &arguments, &server)
        case 73: try AttributeOperations.setXattr(&run, &arguments, &server)
        case 74: try AttributeOperations.listXattrs(&run, &arguments, &server)
        case 75: try AttributeOperations.removeXattr(&run, &arguments, &server)
        default: throw .status(.notsupp)
        }
    }

    private mutating func performOfSessions(_ number: UInt32, _ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        switch number {
        // 4.0's own (RFC 8881 §18.2 and after: MUST NOT be implemented).
        case 20, 30, 35, 36, 39: throw .status(.notsupp)
        case 40: try sessionManager.backchannelControl(&run, &arguments, &server)
        case 41: try sessionManager.bindConnection(&run, &arguments, &server)
        case 42: try sessionManager.exchangeID(&run, &arguments, &server)
        case 43: try sessionManager.createSession(&run, &arguments, &server)
        case 44: try sessionManager.destroySession(&run, &arguments, &server)
        case 45: try locks.freeState(&run, &arguments, &server)
        case 52: try directories.securityOfHandle(&run, &arguments, &server)
        case 53: try sessionManager.sequence(&run, &arguments, &server)
        case 55: try locks.testStates(&run, &arguments, &server)
        case 57: try sessionManager.destroyClient(&run, &arguments, &server)
        case 58: try sessionManager.reclaimComplete(&run, &arguments, &server)
        case 46...51, 54, 56: throw .status(.notsupp)
        case 59...75 where run.minor > 1: try performOfTwo(number, &run, &arguments)
        default: throw .status(.opIllegal)
        }
    }

    /// Which operations stand where (RFC 8881 §2.10.6.1, §18.46.3): SEQUENCE first, or one of those that need none, alone.
    private static func checkPlace(_ number: UInt32, at position: Int, left: Int, minor: UInt32) throws(Stop) {
        if number == 53 {
            if position > 0 { throw .status(.sequencePos) }
            return
        }
        // §18.34.3.
        if number == 41, position > 0 { throw .status(.notOnlyOp) }
        guard position == 0 else { return }
        switch number {
        case 41, 42, 43, 44, 57: if left > 1 { throw .status(.notOnlyOp) }
        case 0...2, 59...: throw .status(minor > 1 && (59...75).contains(number) ? .opNotInSession : .opIllegal)
        default: throw .status(.opNotInSession)
        }
    }

    /// Operations that change a file system, whatever their arguments; OPEN looks by itself.
    private static func refuseChange(_ number: UInt32) throws(Stop) {
        switch number {
        // CREATE, LINK, REMOVE, RENAME, SETATTR, WRITE; ALLOCATE, COPY, DEALLOCATE, CLONE, SETXATTR, REMOVEXATTR.
        case 6, 11, 28, 29, 34, 38, 59, 60, 62, 71, 73, 75: throw .status(.rofs)
        default: break
        }
    }
}
