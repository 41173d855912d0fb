import Primitives

/// What was answered to requests of minor version 0 that change something: it has no sessions, so that one that comes again would be
/// carried out again. Other servers call this their duplicate request cache.
///
/// A client sends a request again only after its connection is broken, and then over another (RFC 7530 §3.1.1): a number that comes twice
/// over one connection is of two requests. Those that owners count (OPEN, CLOSE, LOCK and their like) are known by that too.
struct ReplyCache: Sendable {
    /// By what a request is known again. The address goes without its port: not all clients take the same one again.
    struct Request: Hashable, Sendable {
        let transaction: UInt32
        let address: String
        let user: UInt32
        let length: Int
        let checksum: UInt64

        init(_ call: RPCCall, from address: String) {
            transaction = call.transaction
            self.address = address
            user = call.credential.user
            var arguments = call.arguments
            length = arguments.remaining
            // FNV-1a. All names of a request are within these bytes; of what is written, the beginning.
            let beginning = arguments.rest().prefix(1_024)
            checksum = beginning.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        }
    }

    enum Finding {
        /// To be carried out; `isFirst` unless the same is under way over the same connection, and can not be told from it.
        case new(isFirst: Bool)
        /// To be answered when the first one is.
        case underWay
        case answered([UInt8])
    }

    private struct UnderWay: Sendable {
        let connection: ConnectionID
        var others: [ConnectionID] = []
    }

    private var underWay: [Request: UnderWay] = [:]
    /// With the connections that the requests came over.
    private var kept = KeptReplies<Request, (connection: ConnectionID, reply: [UInt8])>()

    /// Whether an operation may change something that nobody else counts.
    static func keeps(_ operation: UInt32, minor: UInt32) -> Bool {
        switch operation {
        // CREATE, LINK, REMOVE, RENAME, SETATTR, WRITE.
        case 6, 11, 28, 29, 34, 38: true
        // Those that only tell something, or choose a handle: ACCESS, GETATTR, GETFH, LOCKT, LOOKUP to NVERIFY, PUTFH to READLINK, RESTOREFH to
        // SECINFO, VERIFY, SECINFO_NO_NAME, SEQUENCE, TEST_STATEID, SEEK, GETXATTR, LISTXATTRS.
        case 3, 9, 10, 13, 15...17, 22...27, 31...33, 37, 52, 53, 55, 69, 72, 74: false
        // In 4.0 the others are counted by owners.
        default: minor > 0
        }
    }

    mutating func begin(_ request: Request, on connection: ConnectionID, now: Instant, _ limits: NFSLimits) -> Finding {
        if let first = underWay[request] {
            guard first.connection != connection else { return .new(isFirst: false) }
            underWay[request]!.others.append(connection)
            return .underWay
        }
        kept.forget(before: now - .seconds(Int64(limits.keptReplySeconds)), limits)
        if let former = kept[request], former.connection != connection { return .answered(former.reply) }
        underWay[request] = UnderWay(connection: connection)
        return .new(isFirst: true)
    }

    /// `reply`: nil where it need not be kept. Returns the connections over which the request has come again meanwhile.
    mutating func end(_ request: Request, reply: [UInt8]?, now: Instant, _ limits: NFSLimits) -> [ConnectionID] {
        guard let ended = underWay.removeValue(forKey: request) else { return [] }
        kept.drop(request)
        if let reply, reply.count <= limits.keptReplyBytes {
            kept.keep((ended.connection, reply), reply.count, for: request, now: now, limits)
        }
        return ended.others
    }
}
