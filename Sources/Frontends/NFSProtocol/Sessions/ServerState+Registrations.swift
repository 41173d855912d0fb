import FileAPI
import Primitives

// What of a client is in the replicated state of the file systems that it uses: its registration, made with its first open or lock
// there, so that another start of this server, or another server, lets it reclaim; and its locks
// (docs/internals/nfs-server.md#registrations-and-reclaim).

/// A client as one file system knows it.
struct Registration: Sendable {
    var told: NFSRegistration
    /// It is told to have opens that deny others theirs.
    var denies: Bool
    /// The client may have delegations for writing there, of this start of the server or of an earlier one: what is done for it is done in
    /// its name, so that they are not in its own way.
    var isNamed: Bool
    /// Asked for at this time it was known there: from then on nobody else gets what it holds for `NFSClientLimits.lease`.
    var confirmed: Instant
    /// Its opens are reserved at the leader before they are granted; and the last reservation that was told in a list of all.
    var reserves = false
    var listed: UInt64 = 0
    /// Since it denies, the opens of all other nodes were found told.
    var knowsOthers = false
}

/// The locks of one owner on one file, as the cluster knows them.
struct LockPlace: Hashable, Sendable {
    let object: ObjectKey
    let name: NFSLockName
}

/// Calls about registrations that no compound waits for.
struct RegistrationCalls: Sendable {
    struct Renewal: Sendable {
        let filesystem: ExportID
        let numbers: [UInt64]
        let sent: Instant
    }

    struct Ended: Hashable, Sendable {
        let filesystem: ExportID
        let number: UInt64
    }

    var renewals: [CallID: Renewal] = [:]
    var nextRenewal = Instant.zero
    /// Registrations to be ended: under way, and to be tried again, each a few times: their leases end by themselves.
    var ending: [CallID: (ended: Ended, tries: Int)] = [:]
    var endAgain: [(ended: Ended, tries: Int)] = []
    /// Locks that nobody waits for to be given back: under way, and to be tried again.
    var unlocking: [CallID: LockPlace] = [:]
    var unlockAgain: [LockPlace] = []
}

extension ServerState {
    static let renewEvery = Duration.seconds(5)
    private static let endTries = 5

    var lease: Duration { .seconds(Int64(limits.leaseSeconds)) }

    /// With an answer a client's lease begins anew (RFC 8881 §8.3, RFC 7530 §9.5), and it counts on what it holds until that is over. Others
    /// get it not before `kept` after the leader heard of the client, which is to be as lately as this, then. Two seconds are left for clocks
    /// that do not run alike.
    private func confirmationAge(_ kept: Duration = NFSClientLimits.lease) -> Duration { kept - lease - .seconds(2) }

    /// Whether clients of an earlier start of this server may still come back.
    var isGrace: Bool { now < begun + lease }

    /// The client's registration with a file system, made if there is none yet.
    mutating func registration(_ client: ClientID, _ filesystem: ExportID, denies: Bool = false, _ run: inout CompoundRun, _ step: Int)
        throws(Stop) -> Registration
    {
        // Volumes have no locks, and who has files open there is this server's own business.
        if filesystem.isVolume, clients[client] != nil {
            let told = NFSRegistration(number: 0, isKnown: true, othersMissing: false, othersDeny: false)
            return Registration(told: told, denies: denies, isNamed: false, confirmed: now)
        }
        try confirmUse(of: filesystem, by: client, &run)
        guard let record = clients[client] else { throw .status(run.minor == 0 ? .expired : .delay) }
        let known = record.registrations[filesystem]
        if let known, known.denies || !denies, run.answers[step] == nil { return known }
        var identity = NFSClientIdentity(
            owner: record.owner, verifier: record.verifier.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }, flavor: record.principal.flavor,
            user: record.principal.user, minor: record.minor, address: connections.addresses[run.connection] ?? "",
            clientID: client.rawValue,
            mayReclaim: !record.hasReclaimed)
        identity.denies = denies
        identity.former = record.former?.rawValue ?? 0
        let answer = try file(&run, step, filesystem.rootUser, .client(.register(identity))).value
        guard case .client(let reply) = answer, case .registered(let told) = reply.apart.reply else { throw .status(.serverfault) }
        var made = Registration(told: told, denies: denies, isNamed: told.isKnown, confirmed: run.began)
        if let known {
            if known.denies || !denies { return known }
            made.told.isKnown = told.isKnown || known.told.isKnown
            made.isNamed = made.isNamed || known.isNamed
            if known.told.number == told.number { (made.reserves, made.listed) = (known.reserves, known.listed) }
        } else if record.minor == 0, told.isKnown {
            // It has learned that its server is another one, and gets no delegation back. Where this fails they end with their lease.
            post(.forfeit(told.number), to: filesystem)
        }
        clients[client]!.registrations[filesystem] = made
        heard(untold: reply.apart.untold, client, filesystem)
        return made
    }

    /// Where the client holds nothing, the leader may not have heard of it for long. Asked once for each operation.
    mutating func confirmUse(of filesystem: ExportID, by client: ClientID, _ run: inout CompoundRun) throws(Stop) {
        guard !run.isUseConfirmed else { return }
        defer { run.isUseConfirmed = run.confirming == nil }
        try confirm(client, in: filesystem, &run)
    }

    /// Whether the leader has said of late that it still is.
    func isLately(_ registration: Registration) -> Bool { now <= registration.confirmed + confirmationAge() }

    /// What a client had for writing before its server's restart, and has not reclaimed, ends as it is registered anew; until then it is in
    /// its own way too.
    mutating func introduce(_ run: inout CompoundRun, _ filesystem: ExportID, _ step: Int) throws(Stop) {
        if run.minor == 0, run.newcomer == nil { run.newcomer = newcomer(at: connections.addresses[run.connection], in: filesystem) }
        guard let client = run.client ?? run.newcomer else { return }
        do throws(Stop) { _ = try registration(client, filesystem, &run, step) } catch { if case .waiting = error { throw error } }
    }

    /// Requests of 4.0 do not say whose they are: one of that machine which is not registered there.
    private func newcomer(at address: String?, in filesystem: ExportID) -> ClientID? {
        // any order: the smallest
        clients.values.filter { $0.isConfirmed && $0.path != nil && $0.path?.host == address && $0.registrations[filesystem] == nil }
            .map(\.id).min()
    }

    // MARK: Renewal

    /// Tells the file systems which clients are alive. One that has been silent for half its lease is not told: when the lease that it
    /// has there is over too, others may have what it holds. (Were only those told that were heard just now, the server's own end would
    /// leave idle clients little time to reclaim.)
    mutating func renewRegistrations() {
        let (endAgain, unlockAgain) = (registrationCalls.endAgain, registrationCalls.unlockAgain)
        registrationCalls.endAgain = []
        registrationCalls.unlockAgain = []
        for again in endAgain { endRegistration(again.ended, tries: again.tries) }
        for place in unlockAgain { giveBack(place) }
        guard now >= registrationCalls.nextRenewal else { return }
        registrationCalls.nextRenewal = now + Self.renewEvery
        var numbers: [ExportID: [UInt64]] = [:]
        for id in clients.keys.sorted() where clients[id]!.renewed + .seconds(Int64(limits.leaseSeconds / 2)) >= now {
            // any order: each file system has a list of its own
            for (filesystem, registration) in clients[id]!.registrations {
                numbers[filesystem, default: []].append(registration.told.number)
            }
        }
        let underWay = Set(registrationCalls.renewals.values.map(\.filesystem))
        for filesystem in numbers.keys.sorted() where !underWay.contains(filesystem) {
            let call = post(.renew(numbers[filesystem]!), to: filesystem)
            registrationCalls.renewals[call] = RegistrationCalls.Renewal(filesystem: filesystem, numbers: numbers[filesystem]!, sent: now)
        }
    }

    /// Answers to calls of nobody; false where it is none of them.
    mutating func answeredRegistration(_ call: CallID, _ answer: SeamAnswer) -> Bool {
        if let renewal = registrationCalls.renewals.removeValue(forKey: call) {
            // One slow renewal does not make a near leader a far one.
            let known = roundTrips[renewal.filesystem] ?? now - renewal.sent
            roundTrips[renewal.filesystem] = min(now - renewal.sent, known + known + .milliseconds(1))
            renewed(renewal.filesystem, renewal.numbers, sent: renewal.sent, answer)
            return true
        }
        guard let (ended, tries) = registrationCalls.ending.removeValue(forKey: call) else { return false }
        if case .failed(let failure) = answer, failure.code != .stale, tries < Self.endTries {
            registrationCalls.endAgain.append((ended, tries + 1))
        }
        return true
    }

    private mutating func renewed(_ filesystem: ExportID, _ numbers: [UInt64], sent: Instant, _ answer: SeamAnswer) {
        var gone: Set<UInt64> = []
        var isDeleted = false
        var untold: [UInt64]?
        switch answer {
        case .value(.client(let reply), _):
            guard case .unknown(let unknown) = reply.apart.reply else { return }
            (gone, untold) = (Set(unknown), reply.apart.untold)
        case .failed(let failure) where failure.code == .stale: isDeleted = true
        default: return
        }
        let asked = Set(numbers)
        for id in clients.keys.sorted() {
            guard let registration = clients[id]?.registrations[filesystem] else { continue }
            guard asked.contains(registration.told.number) else {
                // Who denies need not wait until this client speaks again.
                if untold?.contains(registration.told.number) == true { heard(untold: untold, id, filesystem) }
                continue
            }
            if isDeleted {
                leave(id, filesystem)
            } else if gone.contains(registration.told.number) {
                unregistered(id, filesystem)
            } else {
                clients[id]!.registrations[filesystem]!.confirmed = max(registration.confirmed, sent)
                heard(untold: untold, id, filesystem)
            }
        }
    }

    /// What the client had in a file system ends, as where that has been deleted, and nothing else.
    private mutating func leave(_ id: ClientID, _ filesystem: ExportID) {
        clients[id]!.registrations[filesystem] = nil
        for number in clients[id]!.states.sorted() where states[number]?.object.filesystem == filesystem { purge(number) }
    }

    /// The leader does not know the client any more. Others may have had what it held there: it must begin again, unless that was nothing.
    /// Its opens end, which somebody may have denied since: it opens those files again.
    mutating func unregistered(_ id: ClientID, _ filesystem: ExportID) {
        clients[id]?.registrations[filesystem] = nil
        let isGranted = delegations.grants.values.contains { $0.file.client == id && $0.file.object.filesystem == filesystem }
        if isGranted || clients[id]?.held[filesystem] != nil { end(id) }
        if clients[id] != nil { leave(id, filesystem) }
    }

    /// The first file system whose leader has not heard of the client lately enough for what it holds there. Opens count where they
    /// deny. `used`: that one only, where the client is about to use it.
    private func unconfirmed(_ client: ClientID, _ used: ExportID?) -> (filesystem: ExportID, number: UInt64)? {
        guard let registrations = clients[client]?.registrations else { return nil }
        let age = confirmationAge()
        if let used {
            guard let known = registrations[used], known.confirmed + age < now else { return nil }
            return (used, known.told.number)
        }
        guard registrations.values.contains(where: { $0.confirmed + age < now }) else { return nil }
        let (all, ageOfDelegations) = (clients[client]!.held, confirmationAge(NFSClientLimits.delegationLease))
        let old = registrations.filter { filesystem, registration in
            if registration.denies { return registration.confirmed + age < now }
            guard let held = all[filesystem] else { return false }
            return registration.confirmed + (held.locks > 0 ? age : ageOfDelegations) < now
        }
        return old.keys.min().map { ($0, old[$0]!.told.number) }
    }

    /// A client that was silent for a while, or whose server is cut off: whether it still has what it had is asked before anything is done for
    /// it. Once for each operation, which may have done something when it is run again. Leaders that can be reached are told meanwhile that
    /// it has spoken.
    mutating func confirmRegistrations(_ client: ClientID, _ run: inout CompoundRun) throws(Stop) {
        renew(client)
        guard !run.isConfirmed else { return }
        try confirm(client, in: nil, &run)
        run.isConfirmed = true
    }

    /// An answer that was long on its way says too little: it is asked for again.
    mutating func confirm(_ client: ClientID, in used: ExportID?, _ run: inout CompoundRun) throws(Stop) {
        while let next = run.confirming ?? unconfirmed(client, used).map({ ($0.filesystem, $0.number, now) }) {
            guard run.confirming != nil || now < run.began + SeamCall.askLimit else { throw .status(.delay) }
            run.confirming = next
            let call = SeamCall.file(next.filesystem.rootUser, .client(.renew([next.number])), payload: [])
            let answer = try ask(&run, 1_000, call)
            run.confirming = nil
            run.answers[1_000] = nil
            renewed(next.filesystem, [next.number], sent: next.sent, answer)
            if case .failed = answer { throw .status(.delay) }
        }
    }

    // MARK: Ends

    /// The registrations of a client that has ended, with all its locks.
    mutating func endRegistrations(of client: ClientRecord) {
        for filesystem in client.registrations.keys.sorted() {
            endRegistration(
                RegistrationCalls.Ended(filesystem: filesystem, number: client.registrations[filesystem]!.told.number), tries: 0)
        }
    }

    private mutating func endRegistration(_ ended: RegistrationCalls.Ended, tries: Int) {
        registrationCalls.ending[post(.end(ended.number), to: ended.filesystem)] = (ended, tries)
    }

    /// All locks of an owner on a file are given back; what can not be given back now is later.
    mutating func giveBack(_ place: LockPlace) {
        let call = post(unlocking(place))
        registrationCalls.unlocking[call] = place
    }

    func unlocking(_ place: LockPlace) -> SeamCall {
        let all = LockRange(start: 0, length: .max)
        return .file(place.object.filesystem.rootUser, .client(.unlock(place.object.inode, all, place.name)), payload: [])
    }

    mutating func lost(_ client: ClientID, _ filesystem: ExportID) -> Stop {
        unregistered(client, filesystem)
        return .status(clients[client] == nil ? .expired : .delay)
    }
}

extension NFSLockName {
    /// FNV-1a over the owner's name: its upper half tells the owner again after a restart.
    init(_ client: UInt64, owner: [UInt8], number: UInt64) {
        let hash = owner.reduce(UInt64(0xcbf2_9ce4_8422_2325)) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        let tag = UInt64(UInt32(truncatingIfNeeded: hash ^ hash >> 32))
        self.init(client: client, owner: tag << 32 | UInt64(UInt32(truncatingIfNeeded: number)))
    }
}
