import FileAPI
import Primitives

// Who waits for a byte range is told when it is free, and asks for it again (CB_NOTIFY_LOCK, RFC 8881 §20.11). It may be given back at
// any node, by a mount or through the API: the leader is asked, as mounts that wait do.

/// A lock that was denied and that its client goes on to want (READW_LT and WRITEW_LT, RFC 8881 §9.6).
struct LockWaiter: Sendable {
    /// Of the whole server. Clients that are not remembered ask by themselves, as those without a way back do.
    static let limit = 1_024
    /// Linux asks by itself every 30 s; who has not for twice as long has given up.
    static let patience = Duration.seconds(60)
    /// For so long the lock is left to whoever was told.
    static let turn = Duration.seconds(2)
    /// Who was told so often and has not asked has given up, too.
    static let tellings = 3

    let client: ClientID
    let object: ObjectKey
    let owner: [UInt8]
    let range: LockRange
    let isExclusive: Bool
    /// When the client wanted it last.
    var asked: Instant
    /// The question to the leader whether it is free.
    var question: CallID?
    var told: Instant?
    var timesTold = 0

    func isSame(_ other: Self) -> Bool {
        client == other.client && object == other.object && owner == other.owner && range == other.range
            && isExclusive == other.isExclusive
    }

    /// Whether only one of the two can have what it wants.
    func excludes(_ other: Self) -> Bool {
        guard object == other.object, isExclusive || other.isExclusive else { return false }
        return range.start < other.end && other.range.start < end
    }

    private var end: UInt64 {
        let (sum, overflow) = range.start.addingReportingOverflow(range.length)
        return overflow ? .max : sum
    }
}

extension NFSState {
    /// Denied: remembered, or still in its place where it has asked before.
    mutating func wait(_ waiter: LockWaiter) {
        if let place = lockWaiters.firstIndex(where: { $0.isSame(waiter) }) {
            lockWaiters[place].asked = now
            lockWaiters[place].told = nil
            lockWaiters[place].timesTold = 0
        } else if lockWaiters.count < LockWaiter.limit {
            lockWaiters.append(waiter)
        }
    }

    /// Asks whether what clients wait for is free, in the order in which they came: who can not have it beside an earlier one is not
    /// asked for. `object`: where something was given back just now, so that what was asked before is old.
    mutating func askForWaiters(of object: ObjectKey? = nil) {
        for place in lockWaiters.indices where object == nil || lockWaiters[place].object == object {
            let waiter = lockWaiters[place]
            guard waiter.told == nil, waiter.question == nil || object != nil else { continue }
            guard !lockWaiters[..<place].contains(where: { $0.excludes(waiter) }) else { continue }
            let number = clients[waiter.client]?.registrations[waiter.object.filesystem]?.told.number ?? 0
            let name = lockState(of: waiter.client, waiter.owner, waiter.object)?.lock ?? NFSLockName(client: number, owner: 0)
            let request = NFSClientRequest.testLock(waiter.object.inode, waiter.range, exclusive: waiter.isExclusive, name)
            lockWaiters[place].question = post(.file(own(waiter.object.filesystem), .client(request), payload: []))
        }
    }

    /// False where it is no answer to such a question.
    mutating func answeredForWaiter(_ call: CallID, _ answer: SeamAnswer) -> Bool {
        guard let place = lockWaiters.firstIndex(where: { $0.question == call }) else { return false }
        lockWaiters[place].question = nil
        let waiter = lockWaiters[place]
        // Where its client can not be told now it is asked for again.
        guard waiter.told == nil, case .value(.lock(nil), _) = answer,
            callBack(waiter.client, .notifyLock(waiter.client, owner: waiter.owner), of: waiter.object)
        else { return true }
        lockWaiters[place].told = now
        lockWaiters[place].timesTold += 1
        return true
    }

    /// Once a second. Who was told and has not asked lets the others go first, and is told again: the notice may be lost.
    mutating func tendWaiters() {
        guard !lockWaiters.isEmpty else { return }
        let known = lockWaiters.filter { clients[$0.client] != nil && $0.asked + LockWaiter.patience >= now }
        func isLate(_ waiter: LockWaiter) -> Bool { waiter.told.map { $0 + LockWaiter.turn <= now } ?? false }
        var late = known.filter { isLate($0) && $0.timesTold < LockWaiter.tellings }
        for place in late.indices { late[place].told = nil }
        lockWaiters = known.filter { !isLate($0) } + late
        askForWaiters()
    }
}
