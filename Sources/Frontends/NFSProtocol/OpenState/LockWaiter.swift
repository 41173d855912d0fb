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
        let (own, others) = (RangeSet.range(range), RangeSet.range(other.range))
        return own.lowerBound < others.upperBound && others.lowerBound < own.upperBound
    }
}
