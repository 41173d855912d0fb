import FileAPI
import Primitives

// OPEN, CLOSE, OPEN_DOWNGRADE (RFC 8881 §18.16, §18.2, §18.18).

extension NFSState {
    mutating func open(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        do throws(Stop) { try openAsked(&run, &arguments) } catch {
            // What was opened at the seam, and then refused, is closed.
            if case .waiting = error { throw error }
            if let opened = run.opened { post(.file(opened.user, .close(handle: opened.handle, abandon: true), payload: [])) }
            throw error
        }
    }

    private mutating func openAsked(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let start = arguments
        let asked: OpenArguments
        do throws(Stop) { asked = try OpenArguments(&arguments, minor: run.minor) } catch {
            if run.minor == 0, error != .status(.badxdr) { try countRefused(start, &run) }
            throw error
        }
        let client = try client(asked.client, &run)
        try checkOwner(OwnerKey(client: client, name: asked.owner, locks: false), asked.sequence, &run)
        // Reading on: the object, or the directory that it is in.
        let place = try object(run.current, orElse: asked.wanted.isEmpty ? .isdir : .rofs)
        if !asked.isReclaim { try requireReclaimed(client, run) }
        let registration = try registration(client, place.filesystem, denies: asked.deny != 0, &run, 20)
        if case .previous = asked.claim {
            guard registration.told.isKnown, clients[client]?.hasReclaimed == false else { throw .status(.noGrace) }
            // In 4.0 a reclaim needs no OPEN_CONFIRM (RFC 7530 §16.18.5).
            counted[OwnerKey(client: client, name: asked.owner, locks: false)]?.isConfirmed = true
            return try openObject(asked, place, client, &run)
        }
        // Opens are not in the replicated state. As long as others of an earlier start may come back for theirs, nothing is opened that
        // could stand against them (§8.4.2.1).
        if isGrace, registration.told.othersDeny || registration.told.othersMissing && asked.deny != 0 { throw .status(.grace) }
        if asked.deny != 0 { try requireOthersTold(client, place.filesystem, &run, 21) }
        switch asked.claim {
        case .previous: break
        case .delegated(let given, let name): try openDelegated(asked, given, name, place, client, &run)
        case .handle:
            try openObject(asked, try object(run.current, orElse: .isdir), client, &run)
        case .name(let name):
            let directory = try object(run.current, orElse: asked.wanted.isEmpty ? .isdir : .rofs)
            try openName(asked, name, directory, client, &run)
        }
    }

    /// What can be read and is refused, as a name that is too long, counts as a request of its owner all the same (RFC 7530 §9.1.7).
    private mutating func countRefused(_ start: Arguments, _ run: inout CompoundRun) throws(Stop) {
        var arguments = start
        let sequence = try arguments.uint32()
        // Access, denial.
        _ = try arguments.fixed(8)
        let client = try client(ClientID(rawValue: try arguments.uint64()), &run)
        let owner = Array(try arguments.opaque(limit: 1_024))
        try checkOwner(OwnerKey(client: client, name: owner, locks: false), sequence, &run)
    }

    /// What a client has opened by itself becomes an open of its own before the delegation is given back.
    private mutating func openDelegated(
        _ asked: OpenArguments, _ given: StateID, _ name: [UInt8]?, _ place: ObjectKey, _ client: ClientID, _ run: inout CompoundRun
    ) throws(Stop) {
        var key = place
        if let name {
            guard let found = try find(&run, 2, name, of: place).object else { throw .status(.noent) }
            key = ObjectKey(filesystem: place.filesystem, inode: found.inode)
        }
        guard let held = try state(given, key, &run), held.kind == .delegation else { throw .status(.badStateid) }
        guard asked.access & ~held.access == 0 else { throw .status(.inval) }
        try openObject(asked, key, client, &run)
    }

    /// By its handle. What it is, and whether the client may, is looked at once it is open: so that is one way to the leader.
    private mutating func openObject(_ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun) throws(Stop) {
        let writes = asked.access & NFSShare.write != 0 && !run.isReadOnly(key.filesystem)
        let user = writes ? changer(key.filesystem, run) : own(key.filesystem)
        guard case .opened(let id, let attributes) = try file(&run, 10, user, .open(path: key.path, mode: writes ? .write : .read)).value
        else { throw .status(.serverfault) }
        run.opened = SeamHandle(user: user, handle: id)
        try openExisting(asked, key, attributes, client, nil, &run)
    }

    private mutating func openName(
        _ asked: OpenArguments, _ name: [UInt8], _ directory: ObjectKey, _ client: ClientID, _ run: inout CompoundRun
    ) throws(Stop) {
        try requireDirectory(run.known[.object(directory.filesystem, directory.inode)])
        guard asked.isPlain || hasRoom(for: client) else { throw .status(.resource) }
        // Owner and group count only where the file is not there yet (RFC 8881 §18.16.3).
        let isRefused = run.isReadOnly(directory.filesystem) ? false : try !mayGive(asked.wanted, in: directory, &run)
        if case .exclusive(let verifier, _) = asked.creation, !run.isReadOnly(directory.filesystem), !isRefused {
            return try openExclusive(asked, verifier, name, directory, client, &run)
        }
        let opening = opening(asked, directory.filesystem, mayMake: !isRefused, run)
        let user = opening.makes || opening.writes ? changer(directory.filesystem, run) : own(directory.filesystem)
        let found = try find(&run, 2, name, of: directory, opening, as: user)
        guard let attributes = found.object else { throw .status(asked.isPlain ? .noent : isRefused ? .perm : .rofs) }
        if found.isNew { return try openNew(asked, attributes, directory, found.directory, client, &run) }
        guard asked.takesExisting else { throw .status(.exist) }
        let key = ObjectKey(filesystem: directory.filesystem, inode: attributes.inode)
        try openExisting(asked, key, attributes, client, found.directory, &run)
    }

    private func opening(_ asked: OpenArguments, _ filesystem: ExportID, mayMake: Bool, _ run: CompoundRun) -> Opening {
        let isReadOnly = run.isReadOnly(filesystem)
        let writes = asked.access & NFSShare.write != 0 && !isReadOnly
        guard !asked.isPlain, !isReadOnly, mayMake else { return .file(write: writes) }
        // What is there and is not wanted need not be given back by those who may keep it.
        return .making(newFile(asked, verifier: 0, run), by: run.caller.acting, write: writes && asked.takesExisting)
    }

    private func newFile(_ asked: OpenArguments, verifier: UInt64, _ run: CompoundRun) -> NewObject {
        NewObject(.file, mode: asked.wanted.changes.mode ?? 0o644, owner: run.caller.user, group: run.caller.group, verifier: verifier)
    }

    /// Made by this very request, before its answer was lost, is as good as made now: the file system knows.
    private mutating func openExclusive(
        _ asked: OpenArguments, _ verifier: [UInt8], _ name: [UInt8], _ directory: ObjectKey, _ client: ClientID, _ run: inout CompoundRun
    ) throws(Stop) {
        let path = FilePath(base: directory.inode, components: [name])
        let object = newFile(asked, verifier: Self.number(verifier), run)
        let answer = try change(&run, 4, directory.filesystem, .make(path: path, object), telling: [directory.path])
        guard case .opened(let id, let made) = answer.value else { throw .status(.serverfault) }
        run.opened = SeamHandle(user: changer(directory.filesystem, run), handle: id)
        // A verifier is no secret, and stays with the file (§18.16.4). What follows asks for no rights, so it is for those who could
        // give themselves any; and others may have opened the file since.
        guard run.caller.isRoot || made.owner == run.caller.user else { throw .status(.exist) }
        let key = ObjectKey(filesystem: directory.filesystem, inode: made.inode)
        let own = state(of: client, asked.owner, key)
        try requireShare(asked, key, client, except: own?.number, resizes: (asked.wanted.changes.size ?? 0) != 0)
        try openNew(asked, made, directory, answer.told.first, client, &run)
    }

    private mutating func openNew(
        _ asked: OpenArguments, _ attributes: FileAttributes, _ directory: ObjectKey, _ told: FileAttributes?, _ client: ClientID,
        _ run: inout CompoundRun
    ) throws(Stop) {
        let wanted = asked.wanted
        let key = ObjectKey(filesystem: directory.filesystem, inode: attributes.inode)
        run.changed[.object(key.filesystem, key.inode)] = attributes
        var rest = wanted
        rest.named.remove(.size)
        rest.changes.size = wanted.changes.size == 0 ? nil : wanted.changes.size
        _ = try setRest(rest, of: attributes, key.filesystem, alreadySet: [.mode], &run, 5)
        if let now = run.known[.object(key.filesystem, key.inode)] { run.changed[.object(key.filesystem, key.inode)] = now }
        // Others may have opened it by its name while this waited.
        try requireShare(asked, key, client, except: state(of: client, asked.owner, key)?.number, resizes: false)
        var change = XDRWriter()
        swap(&change, &run.body)
        try writeChange(of: directory, before: knownChange(of: directory, run), told: told, &run, 6)
        swap(&change, &run.body)
        try finishOpen(asked, key, client, writes: true, change: change.bytes, set: wanted.named, nil, &run)
    }

    /// The verifier as the file keeps it, which is not 0 where there is one.
    private static func number(_ verifier: [UInt8]) -> UInt64 {
        let number = verifier.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        return number == 0 ? .max : number
    }

    private mutating func openExisting(
        _ asked: OpenArguments, _ key: ObjectKey, _ attributes: FileAttributes, _ client: ClientID, _ directory: FileAttributes?,
        _ run: inout CompoundRun
    ) throws(Stop) {
        switch attributes.type {
        case .file: break
        case .directory: throw .status(.isdir)
        case .symlink: throw .status(.symlink)
        default: throw .status(run.minor > 0 ? .wrongType : .symlink)
        }
        let reads = asked.access & NFSShare.read != 0
        let writes = asked.access & NFSShare.write != 0
        if run.isReadOnly(key.filesystem), writes || asked.wanted.changes.size == 0 { throw .status(.rofs) }
        // A client reads what it executes.
        let rights = try rights(to: .object(key.filesystem, key.inode), attributes, &run, 10)
        let mayRead = rights.contains(.read) || rights.contains(.execute)
        // What an owner has open it may have lost the right to since, by its own chmod. Nobody else's word is taken for what was open.
        let wasOpen = if case .delegated = asked.claim { true } else { asked.isReclaim }
        let isOwners = wasOpen && attributes.owner == run.caller.user
        guard isOwners || (!reads || mayRead) && (!writes || rights.contains(.write)) else {
            throw .status(.access)
        }
        let own = state(of: client, asked.owner, key)
        let cuts = asked.takesExisting && asked.wanted.changes.size == 0
        // The owner's own open counts too (RFC 8881 §9.7), but for what is only brought back once more.
        try requireShare(asked, key, client, except: wasOpen ? own?.number : nil, resizes: cuts)
        guard own != nil || hasRoom(for: client) else { throw .status(.resource) }
        try reserve(asked, key, client, &run)
        if cuts, !writes { try requireUndenied(NFSShare.write, key, &run, 22) }
        run.changed[.object(key.filesystem, key.inode)] = attributes
        var set = AttributeSet()
        if cuts {
            guard rights.contains(.write) else { throw .status(.access) }
            try settle(key, &run, 11)
            var changes = AttributeChanges(size: 0)
            changes.followsLinks = false
            let cut = try file(&run, 12, changer(key.filesystem, run), .setAttributes(path: key.path, changes: changes)).value
            if case .attributes(let now) = cut { run.changed[.object(key.filesystem, key.inode)] = now }
            set.insert(.size)
        }
        let delegation = try delegation(for: asked, key, client, &run, 13)
        // Nothing was changed in the directory.
        var change = XDRWriter()
        change.write(true)
        for _ in 0..<2 { change.write((directory?.changeID ?? 0) << 16) }
        try finishOpen(asked, key, client, writes: writes, change: change.bytes, set: set, delegation, &run)
    }

    private func state(of client: ClientID, _ owner: [UInt8], _ key: ObjectKey) -> NFSStateRecord? {
        objects[key]?.opens.lazy.compactMap { states[$0] }.first { $0.kind == .open && $0.client == client && $0.owner == owner }
    }

    private mutating func reserve(_ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun) throws(Stop) {
        if run.reservation == nil, !reservations.held.isEmpty, let own = state(of: client, asked.owner, key),
            isReserved(own, access: asked.access, deny: asked.deny)
        {
            return
        }
        try reserve(access: asked.access, deny: asked.deny, key, client, isReclaim: asked.isReclaim, &run)
    }

    /// The state is made, or made more of; the handle is the object's, or not needed.
    private mutating func finishOpen(
        _ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, writes: Bool, change: [UInt8], set: AttributeSet,
        _ delegation: UInt64?, _ run: inout CompoundRun
    ) throws(Stop) {
        guard let handle = run.opened else { throw .status(.serverfault) }
        // Of a new file; and the client may have been told to meanwhile.
        try reserve(asked, key, client, &run)
        let isUnconfirmed = needsConfirmation(asked, client, run)
        let state: NFSStateRecord
        if var own = self.state(of: client, asked.owner, key) {
            // It could not use what it gets.
            guard run.caller.standing.covers(own.standing) else { throw .status(.access) }
            // Else a machine could open what it may, and wait for another one to open it for more.
            own.standing = run.caller.standing
            own.access |= asked.access
            own.deny |= asked.deny
            own.isUnconfirmed = isUnconfirmed
            own.sequence = own.sequence &+ 1
            states[own.number] = own
            state = own
        } else {
            state = try addState(&run) {
                NFSStateRecord(
                    number: $0, client: client, kind: .open, object: key, owner: asked.owner, access: asked.access, deny: asked.deny,
                    isUnconfirmed: isUnconfirmed)
            }
            objects[key, default: OpenObject()].opens.append(state.number)
        }
        states[state.number]!.users.add(asked.access, for: run.caller.user)
        states[state.number]!.modes.insert(access: asked.access, deny: asked.deny)
        if let number = run.reservation.take() { states[state.number]!.reservations.append(number) }
        var isSurplus = false
        if writes {
            isSurplus = objects[key]!.writer != nil
            if !isSurplus { objects[key]!.writer = handle }
        } else {
            // Of a volume that goes on to its next version each READ opens what there is then.
            isSurplus = objects[key]!.reader != nil || key.filesystem.follows
            if !isSurplus { objects[key]!.reader = handle }
        }
        if isSurplus { post(.file(handle.user, .close(handle: handle.handle, abandon: true), payload: [])) }
        id(of: state).encode(to: &run.body)
        run.body.write(fixed: change)
        // Locks are POSIX's: ranges of one owner merge and split. Who can be called is told when one is free (OPEN4_RESULT_MAY_NOTIFY_LOCK).
        run.body.write(UInt32(4) | (isUnconfirmed ? 2 : 0) | (isCalled(run) ? 0x20 : 0))
        set.encode(to: &run.body)
        writeDelegation(delegation, for: asked, key, client, &run)
        setCurrent(&run, .object(key.filesystem, key.inode))
        run.currentState = id(of: state)
    }

    mutating func downgrade(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let given = try arguments.stateID()
        let sequence = try arguments.uint32()
        let access = run.minor > 0 ? try arguments.uint32() & 0xff : try arguments.uint32()
        let deny = try arguments.uint32()
        let key = try object(run.current, orElse: .inval)
        // Once it waits for that it has happened, whatever becomes of the open meanwhile.
        if run.release == nil {
            try checkOwner(of: given, sequence, &run)
            try downgrade(given, key, access: access, deny: deny, &run)
        }
        try awaitRelease(&run)
        run.currentState?.encode(to: &run.body)
    }

    private mutating func downgrade(_ given: StateID, _ key: ObjectKey, access: UInt32, deny: UInt32, _ run: inout CompoundRun) throws(Stop)
    {
        guard var state = try state(given, key, &run), state.kind == .open else { throw .status(.badStateid) }
        guard (1...3).contains(access), deny <= 3, access & ~state.access == 0, deny & ~state.deny == 0 else { throw .status(.inval) }
        guard run.minor > 0 || state.modes.isUnion(access: access, deny: deny) else { throw .status(.inval) }
        if !state.reservations.isEmpty {
            // Never less than what it has: the smaller one is there before the others go.
            try reserve(access: access, deny: deny, key, state.client, &run)
            unreserve(state.reservations, &run)
            state.reservations = run.reservation.take().map { [$0] } ?? []
        }
        state.access = access
        state.deny = deny
        state.users.restrict(to: access)
        state.modes.restrict(access: access, deny: deny)
        state.sequence = state.sequence &+ 1
        states[state.number] = state
        run.currentState = id(of: state)
    }

    mutating func close(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let sequence = try arguments.uint32()
        let given = try arguments.stateID()
        let key = try object(run.current, orElse: .badStateid)
        if run.closed == nil {
            try checkOwner(of: given, sequence, &run)
            try close(given, key, &run)
        }
        try awaitUnlocks(&run)
        try awaitRelease(&run)
        // §18.2.4: a stateid that is good for nothing.
        if run.minor > 0 {
            StateID(sequence: .max, boot: 0, number: 0).encode(to: &run.body)
        } else {
            StateID(sequence: given.sequence &+ 1, boot: boot, number: given.number).encode(to: &run.body)
        }
        run.currentState = nil
    }

    private mutating func close(_ given: StateID, _ key: ObjectKey, _ run: inout CompoundRun) throws(Stop) {
        guard let state = try state(given, key, &run), state.kind == .open else { throw .status(.badStateid) }
        // What the client has not committed is in the file before its last close is answered, as far as that goes; if not, the
        // verifier tells.
        if state.access & NFSShare.write != 0, writers(of: key) == 1 {
            do throws(Stop) { try settle(key, &run, 1) } catch { if case .waiting = error { throw error } }
        }
        unreserve(state.reservations, &run)
        takeLocks(under: state.number, &run)
        release(state.number)
        run.closed = state.number
        // The same CLOSE may come again, from now on.
        if let owner = run.owner?.key, counted[owner] != nil {
            counted[owner]!.closed = state.number
            closedStates[state.number] = owner
        }
    }

    private func writers(of key: ObjectKey) -> Int {
        objects[key]?.opens.count { states[$0]?.kind == .open && states[$0]!.access & NFSShare.write != 0 } ?? 0
    }
}
