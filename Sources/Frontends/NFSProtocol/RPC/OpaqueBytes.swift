/// Bytes that the machine passes on as they are, and that are held as whoever brings them holds them: what is read of a file is not copied on
/// its way through. It looks at their number alone.
package protocol OpaqueBytes: Sendable {
    var count: Int { get }
    /// Of one's own, which keep no more memory than they need.
    var array: [UInt8] { get }
}

extension [UInt8]: OpaqueBytes {
    package var array: [UInt8] { self }
}

extension [any OpaqueBytes] {
    /// All of them, as one message.
    package func joined() -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(reduce(0) { $0 + $1.count })
        for part in self { bytes += part.array }
        return bytes
    }
}
