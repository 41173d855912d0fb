internal import CISAL

/// CRC-64/XZ (the ECMA-182 polynomial, reflected), by ISA-L. It detects corruption of a local disk several times faster than SHA-256.
/// It is easy to forge, so it must not verify bytes from another machine.
package enum CRC64 {
    package static func checksum(_ bytes: UnsafeRawBufferPointer) -> UInt64 { checksum(bytes, after: 0) }

    /// The checksum of a message that ends with `bytes`. `earlier` is that of the part before them.
    package static func checksum(_ bytes: UnsafeRawBufferPointer, after earlier: UInt64) -> UInt64 {
        guard let base = bytes.baseAddress else { return earlier }
        return crc64_ecma_refl(earlier, base.assumingMemoryBound(to: UInt8.self), UInt64(bytes.count))
    }
}
