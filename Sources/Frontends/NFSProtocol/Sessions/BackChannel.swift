import Primitives

/// The way from the server to a client: connections that the client has made, and slots as in the other direction (RFC 8881 §2.10.3.1).
struct BackChannel: Sendable {
    struct Slot: Sendable {
        /// Of the next call. One whose answer was lost with its connection is called again under the same.
        var sequence: UInt32 = 1
        var isBusy = false
    }

    /// As whom the client wants to be called.
    struct Credential: Hashable, Sendable {
        var flavor: UInt32
        var body: [UInt8]
    }

    static let slotLimit = 16

    var program: UInt32
    var credential: Credential
    let minor: UInt32
    var slots: [Slot]
    /// Calls go over the last.
    var connections: [ConnectionID]
}

/// A call to a client that has not been answered.
struct Callback: Sendable {
    /// Nil in 4.0.
    let slot: SlotKey?
    let connection: ConnectionID
    let request: CallbackRequest
    let sent: Instant
}

enum CallbackRequest: Sendable {
    /// CB_RECALL (RFC 8881 §20.2) of a delegation, which has that number.
    case recall(UInt64, StateID)
    /// CB_NOTIFY_LOCK (§20.11) to an owner of locks.
    case notifyLock(ClientID, owner: [UInt8])
    /// CB_NULL, in 4.0: whether anybody listens.
    case probe

    var delegation: UInt64? { if case .recall(let number, _) = self { number } else { nil } }
}

extension BackChannel {
    /// CB_COMPOUND with CB_SEQUENCE (RFC 8881 §20.9) and what is asked about a file, as a record.
    func call(_ transaction: UInt32, _ session: SessionKey, slot: Int, _ request: CallbackRequest, _ handle: FileHandle) -> [UInt8] {
        var writer = XDRWriter(reserving: 256)
        // Version 1, as the XDR of RFC 5662 has it; CB_COMPOUND.
        for word in [transaction, 0, 2, program, 1, 1, credential.flavor] { writer.write(word) }
        writer.write(opaque: credential.body)
        // No verifier; no tag.
        for word: UInt32 in [0, 0, 0] { writer.write(word) }
        for word in [minor, 0, 2, 11] { writer.write(word) }
        session.encode(to: &writer)
        let highest = max(slot, slots.lastIndex(where: \.isBusy) ?? 0)
        // Its answer need not be kept, and it refers to no other call.
        for word in [slots[slot].sequence, UInt32(slot), UInt32(highest), 0, 0] { writer.write(word) }
        switch request {
        case .recall(_, let state):
            writer.write(UInt32(4))
            state.encode(to: &writer)
            // The file is not about to be cut.
            writer.write(false)
            writer.write(opaque: handle.bytes)
        case .notifyLock(let client, let owner):
            writer.write(UInt32(13))
            writer.write(opaque: handle.bytes)
            writer.write(client.rawValue)
            writer.write(opaque: owner)
        case .probe: preconditionFailure("a back channel needs no probe")
        }
        return writer.bytes
    }
}

/// What a client has answered to a call.
struct CallbackAnswer: Hashable {
    /// The program is there, and has taken the call.
    var isAccepted = false
    /// The status of CB_SEQUENCE; nil where the call was not taken at all.
    var sequence: UInt32?
    /// That of CB_RECALL, where it came so far.
    var recall: UInt32?

    init(record: [UInt8], isInSession: Bool) {
        var reader = XDRReader(record)
        do throws(XDRError) {
            _ = try reader.fixed(8)
            // MSG_ACCEPTED, a verifier, SUCCESS.
            guard try reader.uint32() == 0 else { return }
            _ = try reader.uint32()
            _ = try reader.opaque(limit: 400)
            guard try reader.uint32() == 0 else { return }
            isAccepted = true
            let status = try reader.uint32()
            _ = try reader.opaque(limit: 1_024)
            guard isInSession else {
                recall = status
                return
            }
            guard try reader.uint32() > 0, try reader.uint32() == 11 else {
                sequence = status == 0 ? nil : status
                return
            }
            sequence = try reader.uint32()
            guard sequence == 0 else { return }
            _ = try reader.fixed(32)
            guard try reader.uint32() == 4 else { return }
            recall = try reader.uint32()
        } catch {
            // It ends too early: what was read stands.
        }
    }
}

extension RPCCall {
    /// Whether a record is an answer, and not a call (RFC 5531 §9).
    package static func isAnswer(_ record: [UInt8]) -> Bool { record.count >= 8 && record[4..<8].elementsEqual([0, 0, 0, 1]) }
}
