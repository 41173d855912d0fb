internal import CVector
package import Primitives

extension SHA256 {
    /// The ways to hash several messages at once, from the slowest to the fastest. The values are those of `CVector.h`.
    package enum Method: Int32, CaseIterable, Sendable {
        case library, avx2, avx512, shaInstructions

        package static let supported = allCases.filter { atoll_sha256_methods() >> $0.rawValue & 1 == 1 }
        package static let fastest = supported[supported.count - 1]

        /// How many chunks are worth hashing at once. Eight vector lanes need about twice as many, because the lengths differ.
        package var batch: ClosedRange<Int> { self == .avx2 || self == .avx512 ? 16...16 : 2...8 }
    }

    /// The digest of each message. Several take less time together than one after the other.
    package static func hash(each messages: [UnsafeRawBufferPointer]) -> [Digest] { hash(each: messages, by: .fastest) }

    /// The processor must support `method`.
    package static func hash(each messages: [UnsafeRawBufferPointer], by method: Method) -> [Digest] {
        let limit = Int(ATOLL_SHA256_MANY)
        guard messages.count <= limit else {
            return stride(from: 0, to: messages.count, by: limit).flatMap { hash(each: Array(messages[$0...].prefix(limit)), by: method) }
        }
        // The longest first, so that little is left without a partner (Graham, "Bounds on Multiprocessing Timing Anomalies", 1969).
        let order = messages.indices.sorted { messages[$0].count > messages[$1].count }
        var out = [UInt8](repeating: 0, count: messages.count * Digest.byteCount)
        let starts = order.map { messages[$0].baseAddress?.assumingMemoryBound(to: UInt8.self) }
        atoll_sha256_many(starts, order.map { messages[$0].count }, messages.count, &out, method.rawValue)
        var digests = [Digest](repeating: .zero, count: messages.count)
        out.withUnsafeBytes { out in
            for (place, message) in order.enumerated() { digests[message] = out.digest(at: place * Digest.byteCount) }
        }
        return digests
    }
}
