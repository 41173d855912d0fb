import FileAPI
import Primitives

// Share reservations between nodes (docs/internals/nfs-server.md#share-reservations). Opens are this server's own business until
// a client of the file system denies others theirs; as long as there is one, each open is in the replicated state too.

/// What is at the file systems' leaders of this server's opens, or on its way.
struct Reservations: Sendable {
    struct Held: Sendable {
        let client: ClientID
        let filesystem: ExportID
        let registration: UInt64
        let reservation: ShareReservation
    }

    /// Reservations of one client and file that end.
    struct Release: Sendable {
        let client: ClientID
        let filesystem: ExportID
        let request: ShareRequest
    }

    struct Telling: Sendable {
        let client: ClientID
        let filesystem: ExportID
        let stops: Bool
    }

    /// By their numbers, from when they are asked for.
    var held: [UInt64: Held] = [:]
    /// One at most for a registration.
    var telling: [CallID: Telling] = [:]
    /// Under way, and to be tried again.
    var releasing: [CallID: Release] = [:]
    var releaseAgain: [Release] = []

    func isTelling(_ client: ClientID, _ filesystem: ExportID) -> Bool {
        telling.values.contains { $0.client == client && $0.filesystem == filesystem }
    }
}

extension ServerState {
    // MARK: Opens

    /// Before a client's first denial, and before anything is made for it: all opens at other nodes are known. They stay so for as long as
    /// it is registered.
    mutating func requireOthersTold(_ client: ClientID, _ filesystem: ExportID, _ run: inout CompoundRun, _ step: Int) throws(Stop) {
        guard clients[client]?.registrations[filesystem]?.knowsOthers == false else { return }
        switch try attempt(&run, step, filesystem.rootUser, .client(.share(.requireTold))) {
        case .success: clients[client]?.registrations[filesystem]?.knowsOthers = true
        case .failure(let failure): throw .status(NFSStatus(failure))
        }
    }

    /// Reserves what the operation opens, where its client is to tell. What is reserved stays in `run.reservation` until a state takes it.
    mutating func reserve(
        access: UInt32, deny: UInt32, _ key: ObjectKey, _ client: ClientID, isReclaim: Bool = false, _ run: inout CompoundRun
    ) throws(Stop) {
        if run.reservation == nil {
            guard let registration = clients[client]?.registrations[key.filesystem], registration.reserves else { return }
            run.reservation = hold(access: access, deny: deny, key, client, registration)
        }
        guard let held = run.reservation.flatMap({ reservations.held[$0] }) else { return }
        let request = ShareRequest.reserve(client: held.registration, held.reservation, reclaim: isReclaim)
        guard case .failure(let failure) = try attempt(&run, 2_000, key.filesystem.rootUser, .client(.share(request))) else {
            // The client has ended meanwhile, or the registration that it was granted to.
            guard clients[client]?.registrations[key.filesystem]?.told.number == held.registration else { throw .status(.delay) }
            return
        }
        // Unless a list of all opens has taken it there, it is not in the table.
        let isListed = held.reservation.number <= clients[client]?.registrations[key.filesystem]?.listed ?? 0
        if !isListed, [.notSupported, .wouldBlock].contains(failure.code) { reservations.held[held.reservation.number] = nil }
        switch failure.code {
        case .notSupported: return
        case .wouldBlock: throw .status(isReclaim ? .reclaimConflict : .shareDenied)
        case .badHandle: throw lost(client, key.filesystem)
        default: throw .status(NFSStatus(failure))
        }
    }

    private mutating func hold(access: UInt32, deny: UInt32, _ key: ObjectKey, _ client: ClientID, _ registration: Registration) -> UInt64 {
        let number = takeStateNumber()
        reservations.held[number] = Reservations.Held(
            client: client, filesystem: key.filesystem, registration: registration.told.number,
            reservation: ShareReservation(inode: key.inode, number: number, access: access, deny: deny))
        return number
    }

    /// What is done without an open is refused by the denials at other nodes too. There are none where the client is registered and need
    /// not tell.
    mutating func requireUndenied(_ access: UInt32, _ key: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) {
        if run.mayBeDenied == nil {
            // Once: the operation may have done something when it is run again.
            let known = run.client.flatMap { clients[$0]?.registrations[key.filesystem] }
            run.mayBeDenied = known.map { $0.reserves || !isLately($0) } ?? true
        }
        guard run.mayBeDenied == true, !key.filesystem.isVolume else { return }
        let wanted = ShareReservation(inode: key.inode, number: 0, access: access, deny: 0)
        guard case .failure(let failure) = try attempt(&run, step, key.filesystem.rootUser, .client(.share(.test(wanted)))) else { return }
        if failure.code != .notSupported { throw .status(failure.code == .wouldBlock ? .locked : NFSStatus(failure)) }
    }

    // MARK: Ends

    private mutating func taking(_ numbers: [UInt64]) -> Reservations.Release? {
        let held = numbers.compactMap { reservations.held.removeValue(forKey: $0) }
        guard let first = held.first else { return nil }
        let request = ShareRequest.release(client: first.registration, first.reservation.inode, numbers: held.map(\.reservation.number))
        return Reservations.Release(client: first.client, filesystem: first.filesystem, request: request)
    }

    /// Behind everybody's back. All are of one client and file.
    mutating func unreserve(_ numbers: [UInt64]) {
        if let release = taking(numbers) { send(release) }
    }

    private mutating func send(_ release: Reservations.Release) {
        // They have ended with the registration.
        guard clients[release.client]?.registrations[release.filesystem] != nil else { return }
        // It must not pass the list that has them.
        guard !reservations.isTelling(release.client, release.filesystem) else { return reservations.releaseAgain.append(release) }
        reservations.releasing[post(.share(release.request), to: release.filesystem)] = release
    }

    /// The same for CLOSE and OPEN_DOWNGRADE, which wait for it: who learns of them may open the file at another node at once.
    mutating func unreserve(_ numbers: [UInt64], _ run: inout CompoundRun) {
        guard let release = taking(numbers) else { return }
        if reservations.isTelling(release.client, release.filesystem) { send(release) } else { run.release = release }
    }

    mutating func awaitRelease(_ run: inout CompoundRun) throws(Stop) {
        guard let release = run.release else { return }
        if case .failure = try attempt(&run, 2_001, release.filesystem.rootUser, .client(.share(release.request))) { send(release) }
    }

    mutating func tendReservations() {
        let again = reservations.releaseAgain
        reservations.releaseAgain = []
        for release in again { send(release) }
    }

    // MARK: Telling

    /// What a leader has said with a registration or a renewal. `untold`: nil where nobody denies. It may be old: the table has the last
    /// word on whether a registration has told, and on whether it may stop.
    mutating func heard(untold: [UInt64]?, _ client: ClientID, _ filesystem: ExportID) {
        guard let registration = clients[client]?.registrations[filesystem] else { return }
        let number = registration.told.number
        guard untold.map({ !registration.reserves || $0.contains(number) }) ?? registration.reserves,
            !reservations.isTelling(client, filesystem)
        else { return }
        let request = untold == nil ? ShareRequest.stopTelling(client: number) : .tell(client: number, opens(of: client, filesystem))
        let call = post(.share(request), to: filesystem)
        reservations.telling[call] = Reservations.Telling(client: client, filesystem: filesystem, stops: untold == nil)
    }

    /// All that the client has open, or is about to; what it opens from now on is reserved first.
    private mutating func opens(of client: ClientID, _ filesystem: ExportID) -> [ShareReservation] {
        let registration = clients[client]!.registrations[filesystem]!
        for number in clients[client]!.states.sorted() {
            guard let state = states[number], state.kind == .open, state.object.filesystem == filesystem else { continue }
            guard !isReserved(state, access: state.access, deny: state.deny) else { continue }
            let made = hold(access: state.access, deny: state.deny, state.object, client, registration)
            states[number]!.reservations.append(made)
        }
        clients[client]!.registrations[filesystem]!.reserves = true
        clients[client]!.registrations[filesystem]!.listed = nextState - 1
        let all = reservations.held.filter { $1.client == client && $1.filesystem == filesystem }
        return all.keys.sorted().prefix(NFSClientLimits.reservations).map { all[$0]!.reservation }
    }

    /// Whether the reservations of an open have that much.
    func isReserved(_ state: NFSStateRecord, access: UInt32, deny: UInt32) -> Bool {
        let held = state.reservations.compactMap { reservations.held[$0]?.reservation }
        return access & ~held.reduce(0) { $0 | $1.access } == 0 && deny & ~held.reduce(0) { $0 | $1.deny } == 0
    }

    /// Answers to calls of nobody; false where it is none of them. What was not told is asked for again with the next renewal.
    mutating func answeredReservation(_ call: CallID, _ answer: SeamAnswer) -> Bool {
        if let release = reservations.releasing.removeValue(forKey: call) {
            if case .failed(let failure) = answer, failure.code != .stale { reservations.releaseAgain.append(release) }
            return true
        }
        guard let telling = reservations.telling.removeValue(forKey: call) else { return false }
        // It may have begun to deny meanwhile.
        if telling.stops, case .value = answer, clients[telling.client]?.registrations[telling.filesystem]?.denies == false {
            clients[telling.client]!.registrations[telling.filesystem]!.reserves = false
        }
        tendReservations()
        return true
    }
}

extension NFSClientReply {
    /// The reply itself, and who is to tell its opens: nil where no client denies.
    var apart: (reply: NFSClientReply, untold: [UInt64]?) {
        if case .amongDeniers(let reply, let untold) = self { (reply, untold) } else { (self, nil) }
    }
}
