internal import CISAL

/// CRC-32C (Castagnoli, reflected polynomial 0x82F63B78; RFC 3720 §12.1 and appendix B.4): the
/// checksum of everything that Atoll writes to a disk. It finds torn and decayed bytes cheaply;
/// that a chunk is the right one is proved by its SHA-256.
///
/// By ISA-L, which uses the processor's instructions for it where there are some. A pure function, hence allowed here
/// (docs/internals/architecture.md#determinism).
package enum CRC32C {
    /// The library counts bytes in 31 bits.
    private static let step = 1 << 30

    /// The checksum of `bytes`.
    package static func checksum(_ bytes: UnsafeRawBufferPointer) -> UInt32 { update(0, bytes) }
    package static func checksum(_ bytes: [UInt8]) -> UInt32 { bytes.withUnsafeBytes { update(0, $0) } }

    /// Continues a checksum: `update(checksum(a), b)` is the checksum of a followed by b.
    package static func update(_ checksum: UInt32, _ bytes: UnsafeRawBufferPointer) -> UInt32 {
        guard let base = bytes.baseAddress else { return checksum }
        // It only reads them, and neither begins nor ends with the complement that the standard wants.
        let start = UnsafeMutablePointer(mutating: base.assumingMemoryBound(to: UInt8.self))
        var register = ~checksum
        for offset in stride(from: 0, to: bytes.count, by: step) {
            register = crc32_iscsi(start + offset, Int32(min(step, bytes.count - offset)), register)
        }
        return ~register
    }
}
