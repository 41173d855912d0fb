import FileAPI
import Primitives

/// OPEN (RFC 8881 §18.16), and the decision whether it brings a delegation.
struct OpenManager: Sendable {
    /// A file that was changed or wanted a moment ago may be had soon.
    private static let refusalPause = Duration.seconds(5)

    /// Files whose delegation the leader has just refused, and until when it is not requested again.
    private var refused: [ObjectKey: Instant] = [:]
    private var openedForReading = OpenedBefore()
    private var openedForWriting = OpenedBefore()

    mutating func open(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        do throws(Stop) { try openAsked(&run, &arguments, &server) } catch {
            // What was opened at the seam, and then refused, is closed.
            if case .waiting = error { throw error }
            if let opened = run.opened { server.postClose(opened, abandon: true) }
            throw error
        }
    }

    private mutating func openAsked(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let start = arguments
        let asked: OpenArguments
        do throws(Stop) { asked = try OpenArguments(&arguments, minor: run.minor) } catch {
            if run.minor == 0, error != .status(.badxdr) { try countRefused(start, &run, &server) }
            throw error
        }
        let client = try server.client(asked.client, &run)
        try server.checkOwner(OwnerKey(client: client, name: asked.owner, locks: false), asked.sequence, &run)
        // Reading on: the object, or the directory that it is in.
        let place = try run.current.object(orElse: asked.wanted.isEmpty ? .isdir : .rofs)
        if !asked.isReclaim { try server.requireReclaimed(client, run) }
        let registration = try server.registration(client, place.filesystem, denies: asked.deny != 0, &run, 20)
        if case .previous = asked.claim {
            guard registration.told.isKnown, server.clients[client]?.hasReclaimed == false else { throw .status(.noGrace) }
            // In 4.0 a reclaim needs no OPEN_CONFIRM (RFC 7530 §16.18.5).
            server.counted[OwnerKey(client: client, name: asked.owner, locks: false)]?.isConfirmed = true
            return try openObject(asked, place, client, &run, &server)
        }
        // Opens are not in the replicated state. As long as others of an earlier start may come back for theirs, nothing is opened that
        // could stand against them (§8.4.2.1).
        if server.isGrace, registration.told.othersDeny || registration.told.othersMissing && asked.deny != 0 { throw .status(.grace) }
        if asked.deny != 0 { try server.requireOthersTold(client, place.filesystem, &run, 21) }
        switch asked.claim {
        case .previous: break
        case .delegated(let given, let name): try openDelegated(asked, given, name, place, client, &run, &server)
        case .handle: try openObject(asked, place, client, &run, &server)
        case .name(let name): try openName(asked, name, place, client, &run, &server)
        }
    }

    /// What can be read and is refused, as a name that is too long, counts as a request of its owner all the same (RFC 7530 §9.1.7).
    private func countRefused(_ start: Arguments, _ run: inout CompoundRun, _ server: inout ServerState) throws(Stop) {
        var arguments = start
        let sequence = try arguments.uint32()
        // Access, denial.
        _ = try arguments.fixed(8)
        let client = try server.client(ClientID(rawValue: try arguments.uint64()), &run)
        let owner = Array(try arguments.opaque(limit: 1_024))
        try server.checkOwner(OwnerKey(client: client, name: owner, locks: false), sequence, &run)
    }

    /// What a client has opened by itself becomes an open of its own before the delegation is given back.
    private mutating func openDelegated(
        _ asked: OpenArguments, _ given: StateID, _ name: [UInt8]?, _ place: ObjectKey, _ client: ClientID, _ run: inout CompoundRun,
        _ server: inout ServerState
    ) throws(Stop) {
        var key = place
        if let name {
            guard let found = try server.find(&run, 2, name, of: place).object else { throw .status(.noent) }
            key = ObjectKey(filesystem: place.filesystem, inode: found.inode)
        }
        guard let held = try server.state(given, key, &run), held.kind == .delegation else { throw .status(.badStateid) }
        guard asked.access & ~held.access == 0 else { throw .status(.inval) }
        try openObject(asked, key, client, &run, &server)
    }

    /// By its handle. What it is, and whether the client may, is looked at once it is open: so that is one way to the leader.
    private mutating func openObject(
        _ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun, _ server: inout ServerState
    ) throws(Stop) {
        let writes = asked.access & NFSShare.write != 0 && !run.isReadOnly(key.filesystem)
        let (handle, attributes) = try server.openFile(key, writes: writes, &run, 10)
        run.opened = handle
        try openExisting(asked, key, attributes, client, nil, &run, &server)
    }

    private mutating func openName(
        _ asked: OpenArguments, _ name: [UInt8], _ directory: ObjectKey, _ client: ClientID, _ run: inout CompoundRun,
        _ server: inout ServerState
    ) throws(Stop) {
        try run.known[directory.handle]?.requireDirectory()
        guard asked.isPlain || server.hasRoom(for: client) else { throw .status(.resource) }
        // Owner and group count only where the file is not there yet (RFC 8881 §18.16.3).
        let isRefused =
            run.isReadOnly(directory.filesystem) ? false : try !AttributeOperations.mayGive(asked.wanted, in: directory, &run, &server)
        if case .exclusive(let verifier, _) = asked.creation, !run.isReadOnly(directory.filesystem), !isRefused {
            return try openExclusive(asked, verifier, name, directory, client, &run, &server)
        }
        let opening = opening(asked, directory.filesystem, mayMake: !isRefused, run)
        let user = opening.makes || opening.writes ? run.changer(directory.filesystem) : directory.filesystem.rootUser
        let found = try server.find(&run, 2, name, of: directory, opening, as: user)
        guard let attributes = found.object else { throw .status(asked.isPlain ? .noent : isRefused ? .perm : .rofs) }
        if found.isNew { return try openNew(asked, attributes, directory, found.directory, client, &run, &server) }
        guard asked.takesExisting else { throw .status(.exist) }
        let key = ObjectKey(filesystem: directory.filesystem, inode: attributes.inode)
        try openExisting(asked, key, attributes, client, found.directory, &run, &server)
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
        _ asked: OpenArguments, _ verifier: [UInt8], _ name: [UInt8], _ directory: ObjectKey, _ client: ClientID, _ run: inout CompoundRun,
        _ server: inout ServerState
    ) throws(Stop) {
        let path = directory.path(of: name)
        let object = newFile(asked, verifier: Self.number(verifier), run)
        let answer = try server.change(&run, 4, directory.filesystem, .make(path: path, object), telling: [directory.path])
        guard case .opened(let id, let made) = answer.value else { throw .status(.serverfault) }
        run.opened = SeamHandle(user: run.changer(directory.filesystem), handle: id)
        // A verifier is no secret, and stays with the file (§18.16.4). What follows asks for no rights, so it is for those who could
        // give themselves any; and others may have opened the file since.
        guard run.caller.isRoot || made.owner == run.caller.user else { throw .status(.exist) }
        let key = ObjectKey(filesystem: directory.filesystem, inode: made.inode)
        let own = openState(of: client, asked.owner, key, server)
        try server.requireShare(asked, key, client, except: own?.number, resizes: (asked.wanted.changes.size ?? 0) != 0)
        try openNew(asked, made, directory, answer.told.first, client, &run, &server)
    }

    private mutating func openNew(
        _ asked: OpenArguments, _ attributes: FileAttributes, _ directory: ObjectKey, _ told: FileAttributes?, _ client: ClientID,
        _ run: inout CompoundRun, _ server: inout ServerState
    ) throws(Stop) {
        let wanted = asked.wanted
        let key = ObjectKey(filesystem: directory.filesystem, inode: attributes.inode)
        run.changed[key.handle] = attributes
        var rest = wanted
        rest.named.remove(.size)
        rest.changes.size = wanted.changes.size == 0 ? nil : wanted.changes.size
        _ = try AttributeOperations.setRest(rest, of: attributes, key.filesystem, alreadySet: [.mode], &run, 5, &server)
        if let now = run.known[key.handle] { run.changed[key.handle] = now }
        // Others may have opened it by its name while this waited.
        try server.requireShare(asked, key, client, except: openState(of: client, asked.owner, key, server)?.number, resizes: false)
        var change = XDRWriter()
        swap(&change, &run.body)
        try AttributeOperations.writeChange(of: directory, before: run.knownChange(of: directory), told: told, &run, 6, &server)
        swap(&change, &run.body)
        try finishOpen(asked, key, client, writes: true, change: change.bytes, set: wanted.named, nil, &run, &server)
    }

    /// The verifier as the file keeps it, which is not 0 where there is one.
    private static func number(_ verifier: [UInt8]) -> UInt64 {
        let number = verifier.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        return number == 0 ? .max : number
    }

    private mutating func openExisting(
        _ asked: OpenArguments, _ key: ObjectKey, _ attributes: FileAttributes, _ client: ClientID, _ directory: FileAttributes?,
        _ run: inout CompoundRun, _ server: inout ServerState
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
        let rights = try server.rights(to: key.handle, attributes, &run, 10)
        let mayRead = rights.contains(.read) || rights.contains(.execute)
        // What an owner has open it may have lost the right to since, by its own chmod. Nobody else's word is taken for what was open.
        let wasOpen = if case .delegated = asked.claim { true } else { asked.isReclaim }
        let isOwners = wasOpen && attributes.owner == run.caller.user
        guard isOwners || (!reads || mayRead) && (!writes || rights.contains(.write)) else {
            throw .status(.access)
        }
        let own = openState(of: client, asked.owner, key, server)
        let cuts = asked.takesExisting && asked.wanted.changes.size == 0
        // The owner's own open counts too (RFC 8881 §9.7), but for what is only brought back once more.
        try server.requireShare(asked, key, client, except: wasOpen ? own?.number : nil, resizes: cuts)
        guard own != nil || server.hasRoom(for: client) else { throw .status(.resource) }
        try reserveShare(asked, key, client, &run, &server)
        if cuts, !writes { try server.requireUndenied(NFSShare.write, key, &run, 22) }
        run.changed[key.handle] = attributes
        var set = AttributeSet()
        if cuts {
            guard rights.contains(.write) else { throw .status(.access) }
            try server.settle(key, &run, 11)
            var changes = AttributeChanges(size: 0)
            changes.followsLinks = false
            let cut = try server.file(&run, 12, run.changer(key.filesystem), .setAttributes(path: key.path, changes: changes)).value
            if case .attributes(let now) = cut { run.changed[key.handle] = now }
            set.insert(.size)
        }
        let delegation = try delegation(for: asked, key, client, &run, 13, &server)
        // Nothing was changed in the directory.
        var change = XDRWriter()
        change.write(true)
        for _ in 0..<2 { change.write((directory?.changeID ?? 0) << 16) }
        try finishOpen(asked, key, client, writes: writes, change: change.bytes, set: set, delegation, &run, &server)
    }

    private func openState(of client: ClientID, _ owner: [UInt8], _ key: ObjectKey, _ server: ServerState) -> NFSStateRecord? {
        server.objects[key]?.opens.lazy.compactMap { server.states[$0] }.first {
            $0.kind == .open && $0.client == client && $0.owner == owner
        }
    }

    private func reserveShare(
        _ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun, _ server: inout ServerState
    ) throws(Stop) {
        if run.reservation == nil, !server.reservations.held.isEmpty, let own = openState(of: client, asked.owner, key, server),
            server.isReserved(own, access: asked.access, deny: asked.deny)
        {
            return
        }
        try server.reserve(access: asked.access, deny: asked.deny, key, client, isReclaim: asked.isReclaim, &run)
    }

    /// The state is made, or made more of; the handle is the object's, or not needed.
    private mutating func finishOpen(
        _ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, writes: Bool, change: [UInt8], set: AttributeSet,
        _ delegation: UInt64?, _ run: inout CompoundRun, _ server: inout ServerState
    ) throws(Stop) {
        guard let handle = run.opened else { throw .status(.serverfault) }
        // Of a new file; and the client may have been told to meanwhile.
        try reserveShare(asked, key, client, &run, &server)
        let isUnconfirmed = needsConfirmation(asked, client, run, server)
        let state: NFSStateRecord
        if var own = openState(of: client, asked.owner, key, server) {
            // It could not use what it gets.
            guard run.caller.standing.covers(own.standing) else { throw .status(.access) }
            // Else a machine could open what it may, and wait for another one to open it for more.
            own.standing = run.caller.standing
            own.access |= asked.access
            own.deny |= asked.deny
            own.isUnconfirmed = isUnconfirmed
            own.sequence = own.sequence &+ 1
            server.states[own.number] = own
            state = own
        } else {
            state = try server.addState(&run) {
                NFSStateRecord(
                    number: $0, client: client, kind: .open, object: key, owner: asked.owner, access: asked.access, deny: asked.deny,
                    isUnconfirmed: isUnconfirmed)
            }
            server.objects[key, default: OpenObject()].opens.append(state.number)
        }
        server.states[state.number]!.users.add(asked.access, for: run.caller.user)
        server.states[state.number]!.modes.insert(access: asked.access, deny: asked.deny)
        if let number = run.reservation.take() { server.states[state.number]!.reservations.append(number) }
        // Of a volume that goes on to its next version each READ opens what there is then.
        let isSurplus = writes ? server.objects[key]!.writer != nil : server.objects[key]!.reader != nil || key.filesystem.follows
        if isSurplus {
            server.postClose(handle, abandon: true)
        } else {
            if writes { server.objects[key]!.writer = handle } else { server.objects[key]!.reader = handle }
        }
        run.setCurrent(key.handle)
        run.returnState(server.id(of: state))
        run.body.write(fixed: change)
        // Locks are POSIX's: ranges of one owner merge and split. Who can be called is told when one is free (OPEN4_RESULT_MAY_NOTIFY_LOCK).
        run.body.write(UInt32(4) | (isUnconfirmed ? 2 : 0) | (server.isCalled(run) ? 0x20 : 0))
        set.encode(to: &run.body)
        writeDelegation(delegation, for: asked, key, client, &run, &server)
    }

    private func needsConfirmation(_ asked: OpenArguments, _ client: ClientID, _ run: CompoundRun, _ server: ServerState) -> Bool {
        run.minor == 0 && server.counted[OwnerKey(client: client, name: asked.owner, locks: false)]?.isConfirmed != true
    }

    // MARK: Delegations

    /// Asks for a delegation where the OPEN may bring one. Its number, where the leader has granted it: the file's attributes are as of then.
    /// - A read delegation comes with a client's second open, or on request. It is withheld if the file changed in the last 2 s, or is open
    ///   for writing on this server. A writer on another node triggers a recall with its next change.
    /// - A write delegation is withheld if another local client has the file open, or anyone else has a lock or delegation.
    /// - Neither is granted within 30 s of a recall.
    private mutating func delegation(
        for asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun, _ step: Int, _ server: inout ServerState
    )
        throws(Stop) -> UInt64?
    {
        let writes = asked.access & NFSShare.write != 0
        if run.delegation == nil {
            guard mayDelegate(asked, key, client, server) else { return nil }
            // Most requests of 4.0 do not say whose they are, and so would wait for their own client's delegation for writing.
            if run.minor == 0, writes || needsConfirmation(asked, client, run, server) || !server.isReachable(client) { return nil }
            let number = server.takeStateNumber()
            run.delegation = number
            if writes { server.clients[client]?.registrations[key.filesystem]?.isNamed = true }
            server.delegations.grants[number] = (ClientFile(client: client, object: key), writes)
            server.watch(key.filesystem)
        }
        guard let number = run.delegation, let registration = server.clients[client]?.registrations[key.filesystem] else { return nil }
        let name = NFSDelegationName(client: registration.told.number, number: number)
        switch try server.attempt(&run, step, key.filesystem.rootUser, .client(.delegate(key.inode, name, writes: writes))) {
        case .success((.attributes(let now), _)):
            run.changed[key.handle] = now
            return number
        case .success: throw .status(.serverfault)
        case .failure(let failure):
            server.delegations.grants[number] = nil
            refused[key] = server.now + Self.refusalPause
            // It may have been granted.
            if failure.code == .timedOut || failure.code == .unavailable {
                server.giveBack(Delegations.Return(filesystem: key.filesystem, inode: key.inode, name: name))
            }
            return nil
        }
    }

    private func mayDelegate(_ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ server: ServerState) -> Bool {
        guard asked.deny == 0, asked.mayBeDelegated, !key.filesystem.isVolume else { return false }
        let (wish, writes) = (asked.wish, asked.access & NFSShare.write != 0)
        guard wish != DelegationWish.none, wish != DelegationWish.cancel else { return false }
        guard let record = server.clients[client], record.path != nil || server.hasBackChannel(record),
            server.states.count + 1 < server.limits.states,
            record.delegations + record.revoked.count < server.limits.delegations,
            !server.delegations.grants.values.contains(where: { $0.file == ClientFile(client: client, object: key) }),
            refused[key] ?? .zero <= server.now
        else { return false }
        for number in server.objects[key]?.opens ?? [] {
            guard let other = server.states[number] else { continue }
            if other.kind == .delegation, other.client == client { return false }
            // To read, where nobody writes; to write, where nobody else has it open.
            if writes ? other.client != client : other.writes { return false }
        }
        // What was begun before the client is named would wait for the delegation, and that for what it commits.
        guard !writes || !isInUse(key, server) else { return false }
        if wish == DelegationWish.any || wish == (writes ? DelegationWish.write : DelegationWish.read) { return true }
        return (writes ? openedForWriting : openedForReading).contains(key, by: client)
    }

    /// Whether another compound is at work on the file.
    private func isInUse(_ key: ObjectKey, _ server: ServerState) -> Bool {
        let handle = key.handle
        return server.runs.values.contains { $0.current == handle || $0.saved == handle }
    }

    /// open_delegation4 of an OPEN that has succeeded.
    private mutating func writeDelegation(
        _ number: UInt64?, for asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, _ run: inout CompoundRun,
        _ server: inout ServerState
    ) {
        let writes = asked.access & NFSShare.write != 0
        if writes { openedForWriting.insert(key, by: client) } else { openedForReading.insert(key, by: client) }
        guard let number else {
            let wish = asked.wish
            guard wish != 0 else { return run.body.write(UInt32(0)) }
            // OPEN_DELEGATE_NONE_EXT: WND4_NOT_WANTED, WND4_CANCELLED, or WND4_RESOURCE, and no word when there is some.
            run.body.write(UInt32(3))
            guard wish != DelegationWish.none, wish != DelegationWish.cancel else {
                return run.body.write(UInt32(wish == DelegationWish.none ? 0 : 7))
            }
            run.body.write(UInt32(2))
            return run.body.write(false)
        }
        var state = NFSStateRecord(
            number: number, client: client, kind: .delegation, object: key, owner: [], access: writes ? NFSShare.both : NFSShare.read,
            standing: run.caller.standing)
        state.users.add(asked.access, for: run.caller.user)
        server.delegations.grants[number] = nil
        server.delegations.figures.granted += 1
        server.delegations.watches[key.filesystem]?.held += 1
        server.states[number] = state
        server.clients[client]?.add(state)
        server.objects[key, default: OpenObject()].opens.append(number)
        run.body.write(UInt32(writes ? 2 : 1))
        server.id(of: state).encode(to: &run.body)
        // Not wanted back already.
        run.body.write(false)
        // nfs_space_limit4 of no bytes: nothing reserves room, so that a close goes on to write and to tell where there is none.
        if writes { for word: UInt32 in [1, 0, 0] { run.body.write(word) } }
        // Nobody is let in without ACCESS: an entry that allows nothing.
        for word: UInt32 in [0, 0, 0, 0] { run.body.write(word) }
    }

    mutating func forgetRefusals(before time: Instant) { refused = refused.filter { $0.value > time } }

}
