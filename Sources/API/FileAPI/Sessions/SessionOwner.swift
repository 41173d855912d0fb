/// The credential that opened a session through the API.
///
/// The owner is part of the session's id. Any node can therefore check ownership without a table, even after the session's own
/// node has failed.
package struct SessionOwner: Hashable, Sendable {
    fileprivate static let limit: UInt64 = 1 << 30
    fileprivate let number: UInt64

    /// The admin token of the node's configuration. Catalog tokens are numbered from 1.
    package static let administrator = SessionOwner(number: 0)

    fileprivate init(number: UInt64) { self.number = number }

    /// Nil if the token's number does not fit in a session id.
    package init?(token: UInt64) {
        guard token > 0, token < Self.limit else { return nil }
        number = token
    }
}

// An id with an owner has bit 63 clear, bit 62 set, the owner in bits 32 to 61 and a serial number below. Ids without an owner are
// below 2^57, and NFS client numbers have bit 63 set, so the three ranges do not overlap.
extension SessionID {
    /// The id for the next value of a node's session counter.
    package init(counter: UInt64, owner: SessionOwner?) {
        guard let owner else {
            self.init(counter)
            return
        }
        // The counter's upper half is random for each start of the node. Folding it in keeps ids from repeating after a restart.
        let serial: UInt64 = (counter &+ (counter >> 32)) & 0xffff_ffff
        let marker: UInt64 = 1 << 62
        self.init(marker | (owner.number << 32) | serial)
    }

    /// Nil for a node's internal sessions, and for sessions opened on a node of a version that did not record owners.
    package var owner: SessionOwner? {
        guard rawValue >> 62 == 1 else { return nil }
        return SessionOwner(number: (rawValue >> 32) % SessionOwner.limit)
    }
}
