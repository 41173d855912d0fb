/// Bytes of a request, of a reply, and of one that is kept, each with its RPC header: what a session has agreed on (RFC 8881 §18.36.3).
package struct ChannelSizes: Sendable {
    package var request: Int
    package var reply: Int
    package var keptReply: Int

    package init(request: Int = 2 << 20, reply: Int = 1 << 20, keptReply: Int = 4_096) {
        self.request = request
        self.reply = reply
        self.keptReply = keptReply
    }
}

extension CompoundRun {
    /// No operation that changes something has a longer result, nor has an OPEN with the GETFH that must follow it.
    private static let longestResult = 256

    /// Refuses a result that the reply has no room for (RFC 8881 §2.10.6.4). There is always room to say so: `size` counts that in.
    ///
    /// It changes nothing; it is mutating because the compound would be copied, part by part, for a call that is not.
    mutating func requireRoom(for bytes: Int) throws(Stop) {
        let all = size + bytes
        guard all <= replyLimit else { throw .status(.repTooBig) }
        guard !wantsReplyKept || all <= keptReplyLimit else { throw .status(.repTooBigToCache) }
    }

    /// Nothing is changed whose result could not be told. What only reads is measured afterwards, but for LOCKT, whose result is an error's.
    mutating func requireRoom(before operation: UInt32) throws(Stop) {
        if operation == 13 || ReplyCache.keeps(operation, minor: 1) { try requireRoom(for: Self.longestResult) }
    }
}
