import FileAPI
import Primitives

// OPEN_CONFIRM, OPEN_DOWNGRADE, CLOSE and DELEGRETURN (RFC 7530 §16.18; RFC 8881 §18.18, §18.2, §18.6).
extension OpenManager {
    func confirmOpen(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        let sequence = try arguments.uint32()
        let key = try run.current.object(orElse: .badStateid)
        try server.checkOwner(of: given, sequence, &run)
        guard var state = try server.state(given, key, &run), state.kind == .open else { throw .status(.badStateid) }
        state.sequence = state.sequence &+ 1
        state.isUnconfirmed = false
        server.states[state.number] = state
        server.counted[OwnerKey(client: state.client, name: state.owner, locks: false)]?.isConfirmed = true
        server.id(of: state).encode(to: &run.body)
    }

    func downgrade(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        let sequence = try arguments.uint32()
        let access = run.minor > 0 ? try arguments.uint32() & 0xff : try arguments.uint32()
        let deny = try arguments.uint32()
        let key = try run.current.object(orElse: .inval)
        // Once it waits for that it has happened, whatever becomes of the open meanwhile.
        if run.release == nil {
            try server.checkOwner(of: given, sequence, &run)
            try downgrade(given, key, access: access, deny: deny, &run, &server)
        }
        try server.awaitRelease(&run)
        run.currentState?.encode(to: &run.body)
    }

    private func downgrade(
        _ given: StateID, _ key: ObjectKey, access: UInt32, deny: UInt32, _ run: inout CompoundRun, _ server: inout ServerState
    ) throws(Stop) {
        guard var state = try server.state(given, key, &run), state.kind == .open else { throw .status(.badStateid) }
        guard (1...3).contains(access), deny <= 3, access & ~state.access == 0, deny & ~state.deny == 0 else { throw .status(.inval) }
        guard run.minor > 0 || state.modes.isUnion(access: access, deny: deny) else { throw .status(.inval) }
        if !state.reservations.isEmpty {
            // Never less than what it has: the smaller one is there before the others go.
            try server.reserve(access: access, deny: deny, key, state.client, &run)
            server.unreserve(state.reservations, &run)
            state.reservations = run.reservation.take().map { [$0] } ?? []
        }
        state.access = access
        state.deny = deny
        state.users.restrict(to: access)
        state.modes.restrict(access: access, deny: deny)
        state.sequence = state.sequence &+ 1
        server.states[state.number] = state
        run.currentState = server.id(of: state)
    }

    func close(_ run: inout CompoundRun, _ arguments: inout Arguments, _ locks: inout LockManager, _ server: inout ServerState) throws(Stop)
    {
        let sequence = try arguments.uint32()
        let given = try arguments.stateID()
        let key = try run.current.object(orElse: .badStateid)
        if run.closed == nil {
            try server.checkOwner(of: given, sequence, &run)
            try close(given, key, &run, &server)
        }
        try locks.awaitUnlocks(&run, &server)
        try server.awaitRelease(&run)
        // §18.2.4: a stateid that is good for nothing.
        if run.minor > 0 {
            StateID(sequence: .max, boot: 0, number: 0).encode(to: &run.body)
        } else {
            StateID(sequence: given.sequence &+ 1, boot: server.boot, number: given.number).encode(to: &run.body)
        }
        run.currentState = nil
    }

    private func close(_ given: StateID, _ key: ObjectKey, _ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) {
        guard let state = try server.state(given, key, &run), state.kind == .open else { throw .status(.badStateid) }
        // What the client has not committed is in the file before its last close is answered, as far as that goes; if not, the
        // verifier tells.
        if state.writes, writers(of: key, server) == 1 {
            do throws(Stop) { try server.settle(key, &run, 1) } catch { if case .waiting = error { throw error } }
        }
        server.unreserve(state.reservations, &run)
        // CLOSE waits until the locks that end with it are free: a client that learns of it may request them at another node at once.
        for number in server.lockStates[state.number] ?? [] {
            guard let place = server.states[number]?.held else { continue }
            run.unlocks.append(place)
            server.states[number]!.ranges = RangeSet()
            server.states[number]!.isInDoubt = false
        }
        server.release(state.number)
        run.closed = state.number
        // The same CLOSE may come again, from now on.
        if let owner = run.owner?.key, server.counted[owner] != nil {
            server.counted[owner]!.closed = state.number
            server.closedStates[state.number] = owner
        }
    }

    private func writers(of key: ObjectKey, _ server: ServerState) -> Int {
        server.objects[key]?.opens.count { server.states[$0]?.kind == .open && server.states[$0]!.writes } ?? 0
    }

    func returnDelegation(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let given = try arguments.stateID()
        let key = try run.current.object(orElse: .badStateid)
        guard let state = try server.state(given, key, &run), state.kind == .delegation else { throw .status(.badStateid) }
        // What the client has written is in the file before others are let in. Where it can not be, the write verifier tells.
        if state.writes {
            do throws(Stop) { try server.settle(key, &run, 1) } catch { if case .waiting = error { throw error } }
        }
        server.release(state.number)
    }
}
