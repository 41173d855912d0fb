/// Recent states that the server removed without their client's request. Their stateids are NFS4ERR_EXPIRED, not NFS4ERR_BAD_STATEID
/// (RFC 7530 §9.8, RFC 8881 §8.2.4).
struct PurgedStates: Sendable {
    /// Entries per generation. When the newer generation is full, the older one is dropped.
    static let limit = 32_768

    struct Entry: Sendable {
        let client: ClientID
        let minor: UInt32
        /// The owner whose sequence numbers count requests on this stateid. Nil for a delegation, and from 4.1 on.
        let owner: OwnerKey?
    }

    private var recent: [UInt64: Entry] = [:]
    private var older: [UInt64: Entry] = [:]

    subscript(number: UInt64) -> Entry? { recent[number] ?? older[number] }

    mutating func insert(_ state: NFSStateRecord, minor: UInt32) {
        if recent.count >= Self.limit {
            older = recent
            recent = [:]
        }
        var owner: OwnerKey?
        if minor == 0, state.kind != .delegation { owner = OwnerKey(client: state.client, name: state.owner, locks: state.isLock) }
        recent[state.number] = Entry(client: state.client, minor: minor, owner: owner)
    }

    mutating func remove(_ number: UInt64) {
        recent[number] = nil
        older[number] = nil
    }
}
