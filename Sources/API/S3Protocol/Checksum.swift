internal import CISAL
internal import COpenSSL
internal import Chunks

/// A running checksum of one of the algorithms that S3 uses.
package final class Checksum {
    package enum Algorithm: String, Sendable, CaseIterable {
        case crc32, crc32c, crc64nvme, sha1, sha256, md5

        package var header: String { "x-amz-checksum-\(rawValue)" }
        package var element: String { "Checksum\(rawValue.uppercased())" }
        package var isCRC: Bool { polynomial != nil }

        package var byteCount: Int {
            switch self {
            case .crc32, .crc32c: 4
            case .crc64nvme: 8
            case .md5: 16
            case .sha1: 20
            case .sha256: 32
            }
        }

        /// In reflected bit order.
        fileprivate var polynomial: UInt64? {
            switch self {
            case .crc32: 0xEDB8_8320
            case .crc32c: 0x82F6_3B78
            case .crc64nvme: 0x9A6C_9329_AC4B_C9B5
            case .sha1, .sha256, .md5: nil
            }
        }

        fileprivate func bytes(_ crc: UInt64) -> [UInt8] { withUnsafeBytes(of: crc.bigEndian) { Array($0.suffix(byteCount)) } }

        package func of(_ bytes: some Sequence<UInt8>) -> [UInt8] {
            let checksum = Checksum(self)
            Array(bytes).withUnsafeBytes { checksum.update($0) }
            return checksum.finish()
        }

        /// RFC 2104, for SHA-1 and SHA-256.
        package func hmac(_ message: String, key: [UInt8]) -> [UInt8] {
            let message = Array(message.utf8)
            var out = [UInt8](repeating: 0, count: byteCount)
            let result = EVP_Q_mac(nil, "HMAC", nil, rawValue, nil, key, key.count, message, message.count, &out, byteCount, nil)
            precondition(result != nil, "libcrypto has no HMAC with \(self)")
            return out
        }

        /// The CRC of a concatenation, from the CRCs and sizes of its parts. Nil for other algorithms.
        package func combining(_ parts: [(crc: [UInt8], size: UInt64)]) -> [UInt8]? {
            guard let polynomial else { return nil }
            let width = byteCount * 8
            func product(_ a: UInt64, _ b: UInt64) -> UInt64 {
                (0..<width).reduce(0) { sum, bit in (sum >> 1) ^ (polynomial * (sum & 1)) ^ (b * ((a >> bit) & 1)) }
            }
            var total: UInt64 = 0
            for part in parts {
                // Multiplies by x^(8 × size), by repeated squaring.
                var power: UInt64 = 1 << (width - 9)
                for bit in 0..<64 - part.size.leadingZeroBitCount {
                    if (part.size >> bit) & 1 == 1 { total = product(total, power) }
                    power = product(power, power)
                }
                total ^= part.crc.reduce(0) { $0 << 8 | UInt64($1) }
            }
            return bytes(total)
        }
    }

    private let algorithm: Algorithm
    private let digest: OpaquePointer?
    private var crc: UInt64 = 0

    package init(_ algorithm: Algorithm) {
        self.algorithm = algorithm
        digest = algorithm.isCRC ? nil : EVP_MD_CTX_new()
        guard let digest else { return }
        let status = EVP_DigestInit_ex(digest, EVP_get_digestbyname(algorithm.rawValue), nil)
        precondition(status == 1, "libcrypto has no \(algorithm)")
    }

    deinit { EVP_MD_CTX_free(digest) }

    package func update(_ bytes: UnsafeRawBufferPointer) {
        guard let base = bytes.baseAddress else { return }
        switch algorithm {
        case .crc32: crc = UInt64(crc32_gzip_refl(UInt32(crc), base.assumingMemoryBound(to: UInt8.self), UInt64(bytes.count)))
        case .crc32c: crc = UInt64(CRC32C.update(UInt32(crc), bytes))
        case .crc64nvme: crc = CRC64.update(crc, bytes)
        case .sha1, .sha256, .md5: EVP_DigestUpdate(digest, base, bytes.count)
        }
    }

    /// Call it once. A CRC is big-endian.
    package func finish() -> [UInt8] {
        guard let digest else { return algorithm.bytes(crc) }
        var out = [UInt8](repeating: 0, count: algorithm.byteCount)
        EVP_DigestFinal_ex(digest, &out, nil)
        return out
    }
}

/// CRC-64/NVME by slicing-by-8. ISA-L has it only from version 2.31.
private enum CRC64 {
    private static let tables: [UInt64] = {
        let polynomial = Checksum.Algorithm.crc64nvme.polynomial!
        var tables: [UInt64] = []
        for index in 0..<8 * 256 {
            var crc = index < 256 ? UInt64(index) : tables[index - 256]
            for _ in 0..<8 { crc = (crc >> 1) ^ (polynomial * (crc & 1)) }
            tables.append(crc)
        }
        return tables
    }()

    static func update(_ checksum: UInt64, _ bytes: UnsafeRawBufferPointer) -> UInt64 {
        tables.withUnsafeBufferPointer { tables in
            var crc = ~checksum
            for index in 0..<bytes.count / 8 {
                let word = crc ^ UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: index * 8, as: UInt64.self))
                crc = 0
                for byte in 0..<8 { crc ^= tables[(7 - byte) * 256 + Int((word >> (8 * byte)) & 255)] }
            }
            for byte in bytes.suffix(bytes.count % 8) { crc = tables[Int((crc ^ UInt64(byte)) & 255)] ^ (crc >> 8) }
            return ~crc
        }
    }
}
