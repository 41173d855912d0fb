import FileAPI
import Primitives

/// Bits of share_access and share_deny.
enum NFSShare {
    static let read: UInt32 = 1
    static let write: UInt32 = 2
    static let both: UInt32 = 3
}

/// An open, or the locks of one owner on one file: what a stateid names.
struct NFSStateRecord: Sendable {
    enum Kind: Hashable, Sendable {
        case open
        /// Under the open of that number.
        case lock(open: UInt64)
        /// To open and read the file without asking. Among the file's opens, so that it stays open here.
        case delegation
    }

    let number: UInt64
    var sequence: UInt32 = 1
    let client: ClientID
    var kind: Kind
    let object: ObjectKey
    let owner: [UInt8]
    /// Of an open, and a delegation.
    var access: UInt32 = 0
    var deny: UInt32 = 0
    /// Of an open: the numbers of what is reserved for it at the leader.
    var reservations: [UInt64] = []
    /// 4.0: its OPEN has asked for an OPEN_CONFIRM, which has not come.
    var isUnconfirmed = false
    /// Of locks: what the cluster knows them by, and the ranges that are held.
    var lock: NFSLockName?
    var ranges = RangeSet()
    /// The leader may have granted more than the client was told.
    var isInDoubt = false
    /// Of an open, and a delegation: of the machine that it was made for.
    var standing = Caller.Standing(squash: .all, readsOnly: true)
    /// The users of an open or a delegation.
    var users = OpenGrants()
    /// The OPENs that an open consists of.
    var modes = ShareModes()

    /// What is to be given back when it ends.
    var held: LockPlace? { isInDoubt || !ranges.isEmpty ? lock.map { LockPlace(object: object, name: $0) } : nil }

    var writes: Bool { access & NFSShare.write != 0 }
    var isLock: Bool { if case .lock = kind { true } else { false } }
}

/// A file that clients have open here. All of them write through one handle of the seam, so that what one has written is seen by
/// the others before it is in the file (docs/internals/nfs-server.md).
struct OpenObject: Sendable {
    /// What was written through the handle and is not in the file yet.
    struct Pending: Sendable {
        var end: UInt64
        var time: WallTime
        var count: UInt64
        /// The number of the last one among all writes of this server: a COMMIT that was asked before it does not make it durable.
        var last: UInt64
    }

    var opens: [UInt64] = []
    var reader: SeamHandle?
    var writer: SeamHandle?
    var pending: Pending? {
        // It was told together with what was known of the file before.
        didSet { if pending == nil { kept = nil } }
    }
    /// What is told of it beside WRITE and CLOSE.
    var kept: KeptAttributes?
    /// Losses one after the other; a file that can not be written at all must not be sent again for ever.
    var lossesInARow = 0
}

/// Ranges of bytes that do not touch each other, in order.
struct RangeSet: Hashable, Sendable {
    private(set) var ranges: [Range<UInt64>] = []
    var isEmpty: Bool { ranges.isEmpty }

    mutating func insert(_ range: LockRange) {
        let new = Self.range(range)
        guard !new.isEmpty else { return }
        let touched = ranges.filter { $0.lowerBound <= new.upperBound && new.lowerBound <= $0.upperBound }
        let low = touched.reduce(new.lowerBound) { min($0, $1.lowerBound) }
        let high = touched.reduce(new.upperBound) { max($0, $1.upperBound) }
        ranges.removeAll { touched.contains($0) }
        let place = ranges.firstIndex { $0.lowerBound > low } ?? ranges.count
        ranges.insert(low..<high, at: place)
    }

    mutating func remove(_ range: LockRange) {
        let gone = Self.range(range)
        ranges = ranges.flatMap { range -> [Range<UInt64>] in
            guard range.overlaps(gone) else { return [range] }
            return [range.lowerBound..<max(range.lowerBound, gone.lowerBound), min(range.upperBound, gone.upperBound)..<range.upperBound]
                .filter { !$0.isEmpty }
        }
    }

    static func range(_ range: LockRange) -> Range<UInt64> {
        let (end, over) = range.start.addingReportingOverflow(range.length)
        return range.start..<(over ? .max : max(range.start, end))
    }
}

extension ServerState {
    func verifier(_ losses: UInt32) -> [UInt8] {
        var writer = XDRWriter()
        writer.write(boot)
        writer.write(losses)
        return writer.bytes
    }

    func id(of state: NFSStateRecord) -> StateID { StateID(sequence: state.sequence, boot: boot, number: state.number) }

    mutating func addState(_ run: inout CompoundRun, _ make: (UInt64) -> NFSStateRecord) throws(Stop) -> NFSStateRecord {
        guard states.count < limits.states else { throw .status(.resource) }
        var state = make(stateNumber(&run))
        state.standing = run.caller.standing
        run.reserved = nil
        states[state.number] = state
        clients[state.client]?.add(state)
        if case .lock(let open) = state.kind { lockStates[open, default: []].append(state.number) }
        return state
    }

    mutating func takeStateNumber() -> UInt64 {
        defer { nextState += 1 }
        return nextState
    }

    /// The number that the next state of this operation has.
    mutating func stateNumber(_ run: inout CompoundRun) -> UInt64 {
        if run.reserved == nil { run.reserved = takeStateNumber() }
        return run.reserved!
    }

    /// What a stateid names, checked as RFC 8881 §8.2.4 says; nil for those that name nothing. `wasCurrent`: the operation has found
    /// it so and has done something by it; others may have counted it on while that was under way.
    mutating func state(_ given: StateID, _ object: ObjectKey?, _ run: inout CompoundRun, wasCurrent: Bool = false) throws(Stop)
        -> NFSStateRecord?
    {
        var id = given
        if run.minor > 0, id == .current {
            guard let current = run.currentState else { throw .status(.badStateid) }
            id = current
            id.sequence = 0
        }
        if id.isSpecial { return nil }
        guard !id.isReserved else { throw .status(.badStateid) }
        guard id.boot == boot else { throw .status(run.minor == 0 ? .staleStateid : .badStateid) }
        guard let state = states[id.number] else { throw .status(status(ofMissing: id.number, client: run.client)) }
        if let slot = run.slot, state.client != slot.session.client { throw .status(.badStateid) }
        // Stateids can be guessed, and are rights: no machine gets by one what the rules keep from it.
        let open = if case .lock(let open) = state.kind { states[open] ?? state } else { state }
        guard run.caller.standing.covers(open.standing) else { throw .status(.badStateid) }
        // In 4.1 SEQUENCE has taken care of it.
        if run.minor == 0 {
            guard clients[state.client]?.minor == 0 else { throw .status(.badStateid) }
            try confirmRegistrations(state.client, &run)
            guard states[id.number] != nil else { throw .status(.expired) }
        }
        if let object, state.object != object { throw .status(.badStateid) }
        // Until then an open is good for OPEN_CONFIRM only, and for that never again (RFC 7530 §16.18).
        guard state.isUnconfirmed == (run.operation == 20) else { throw .status(.badStateid) }
        if !wasCurrent, run.minor == 0 || id.sequence != 0 {
            guard id.sequence <= state.sequence else { throw .status(.badStateid) }
            guard id.sequence == state.sequence else { throw .status(.oldStateid) }
        }
        return state
    }

    /// The error for a stateid of this server instance that has no state. `client` is the session's client, and nil in 4.0.
    func status(ofMissing number: UInt64, client: ClientID?) -> NFSStatus {
        guard let client else { return purged[number]?.minor == 0 ? .expired : .badStateid }
        if clients[client]?.revoked.contains(number) == true { return .delegRevoked }
        return purged[number]?.client == client ? .expired : .badStateid
    }

    /// Releases a state that its client has not given up, with the locks under it.
    mutating func purge(_ number: UInt64) {
        guard let state = states[number], let minor = clients[state.client]?.minor else { return }
        purged.insert(state, minor: minor)
        for lock in lockStates[number] ?? [] {
            if let held = states[lock] { purged.insert(held, minor: minor) }
        }
        release(number)
    }

    /// Bits of access of an open, or of the open that a lock is under.
    func access(of state: NFSStateRecord) -> UInt32 {
        switch state.kind {
        case .open, .delegation: state.access
        case .lock(let open): states[open]?.access ?? 0
        }
    }

    /// Ends a state; what it holds of the cluster is given back.
    mutating func release(_ number: UInt64) {
        guard let state = states.removeValue(forKey: number) else { return }
        clients[state.client]?.remove(state)
        switch state.kind {
        case .lock(let open):
            lockStates[open]?.removeAll { $0 == number }
            if let place = state.held { giveBack(place) }
        case .open, .delegation:
            if state.kind == .delegation { ended(delegation: state) }
            unreserve(state.reservations)
            for lock in lockStates.removeValue(forKey: number) ?? [] { release(lock) }
            objects[state.object]?.opens.removeAll { $0 == number }
            closeIfUnused(state.object)
        }
    }

    func isOpenForWriting(_ key: ObjectKey) -> Bool { objects[key]?.opens.contains { states[$0]?.writes == true } ?? false }

    /// Handles that no open needs any more are closed behind everybody's back. What was not committed is written all the same.
    mutating func closeIfUnused(_ key: ObjectKey) {
        guard var object = objects[key] else { return }
        if !isOpenForWriting(key), let writer = object.writer {
            let call = postClose(writer, abandon: false)
            if object.pending != nil { closing[call] = key }
            object.writer = nil
        }
        if object.opens.isEmpty, let reader = object.reader {
            postClose(reader, abandon: false)
            object.reader = nil
        }
        objects[key] = object.opens.isEmpty && !closing.values.contains(key) ? nil : object
    }

    /// Writes that were not committed are gone: whoever sent them learns it from the verifier and sends them again.
    mutating func lost(_ key: ObjectKey) {
        losses &+= 1
        guard var object = objects[key] else { return }
        if let writer = object.writer { postClose(writer, abandon: true) }
        object.writer = nil
        object.pending = nil
        object.lossesInARow += 1
        objects[key] = object.opens.isEmpty ? nil : object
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
            if case .attributes(let now) = answer.value { run.changed[key.handle] = now }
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

    /// A handle that is being closed in the background may hold acknowledged writes. Nothing may overtake them through another handle.
    func requireNotClosing(_ key: ObjectKey) throws(Stop) {
        guard !closing.values.contains(key) else { throw .status(.delay) }
    }

    func mayBeSentAgain(_ key: ObjectKey) -> Bool { (objects[key]?.lossesInARow ?? 0) <= 3 }
}
