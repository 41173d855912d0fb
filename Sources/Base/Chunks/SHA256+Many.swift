internal import CVector
package import Primitives

extension SHA256 {
    /// The digest of each, of 32 at most. With SHA-NI they take less time together than one after the other.
    package static func hash(each messages: [UnsafeRawBufferPointer]) -> [Digest] {
        precondition(messages.count <= ATOLL_SHA256_MANY, "\(messages.count) messages at once")
        // The longest first, so that little is left without a partner (Graham, "Bounds on Multiprocessing Timing Anomalies", 1969).
        let order = messages.indices.sorted { messages[$0].count > messages[$1].count }
        var out = [UInt8](repeating: 0, count: messages.count * Digest.byteCount)
        let starts = order.map { messages[$0].baseAddress?.assumingMemoryBound(to: UInt8.self) }
        atoll_sha256_many(starts, order.map { messages[$0].count }, messages.count, &out)
        var digests = [Digest](repeating: .zero, count: messages.count)
        out.withUnsafeBytes { out in
            for (place, message) in order.enumerated() { digests[message] = out.digest(at: place * Digest.byteCount) }
        }
        return digests
    }
}
