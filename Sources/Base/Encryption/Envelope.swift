internal import COpenSSL
internal import Primitives

/// Authenticated encryption of one object, in segments that can be read alone (docs/formats/encryption.md).
///
/// Each object has a random salt, and therefore its own AES-256-GCM key. A segment's nonce is its index. Only the last segment is
/// short, so a truncated object is detected.
package struct Envelope: Sendable {
    package static let segmentBytes = 64 << 10
    private static let saltBytes = 16
    private static let tagBytes = 16
    private static let overhead = saltBytes + tagBytes
    private static let sealedSegmentBytes = segmentBytes + overhead

    private let key: EncryptionKey
    private let purpose: String

    /// An object opens only with the `purpose` that sealed it.
    package init(key: EncryptionKey, purpose: String) { (self.key, self.purpose) = (key, purpose) }

    package static func sealedSize(_ size: UInt64) -> UInt64 { size + (size / UInt64(segmentBytes) + 1) * UInt64(overhead) }

    /// The inverse of `sealedSize`. A truncated object never has the size of the whole one, unless it lacks only its empty last segment.
    package static func plainSize(_ size: UInt64) -> UInt64 {
        let (full, rest) = size.quotientAndRemainder(dividingBy: UInt64(sealedSegmentBytes))
        return full * UInt64(segmentBytes) + rest - min(rest, UInt64(overhead))
    }

    /// The whole segments that hold `range` of the plaintext. They can extend past the end of the object.
    package static func sealedRange(_ range: Range<UInt64>) -> Range<UInt64> {
        let (plain, sealed) = (UInt64(segmentBytes), UInt64(sealedSegmentBytes))
        return range.lowerBound / plain * sealed..<(range.upperBound + plain - 1) / plain * sealed
    }

    package func seal(_ plain: [UInt8]) -> [UInt8] {
        let (salt, size) = (secureRandomBytes(Self.saltBytes), Int(Self.sealedSize(UInt64(plain.count))))
        let cipher = SegmentCipher(key: objectKey(salt), encrypts: true)
        return [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            let sealed = UnsafeMutableRawBufferPointer(buffer)
            plain.withUnsafeBytes { plain in
                for index in 0...plain.count / Self.segmentBytes {
                    let input = UnsafeRawBufferPointer(rebasing: plain[(index * Self.segmentBytes)...].prefix(Self.segmentBytes))
                    let segment = sealed.baseAddress! + index * Self.sealedSegmentBytes
                    segment.copyMemory(from: salt, byteCount: Self.saltBytes)
                    cipher.encrypt(input, index: UInt64(index), into: segment + Self.saltBytes)
                }
            }
            count = size
        }
    }

    /// Nil unless the bytes are one whole, unchanged object.
    package func open(_ sealed: [UInt8]) -> [UInt8]? {
        let salts = stride(from: 0, to: sealed.count, by: Self.sealedSegmentBytes).map { sealed[$0...].prefix(Self.saltBytes) }
        guard sealed.count % Self.sealedSegmentBytes >= Self.overhead, salts.allSatisfy({ $0 == salts[0] }) else { return nil }
        let (plain, isAuthentic) = sealed.withUnsafeBytes { open(segments: $0, at: 0) }
        return isAuthentic ? plain : nil
    }

    /// Decrypts the segments that start at `offset` of the object, a bound of `sealedRange`. A segment that fails authentication
    /// becomes zeros, so that the others stay readable.
    package func open(segments sealed: UnsafeRawBufferPointer, at offset: UInt64) -> (plain: [UInt8], isAuthentic: Bool) {
        let (first, size) = (offset / UInt64(Self.sealedSegmentBytes), Int(Self.plainSize(UInt64(sealed.count))))
        var isAuthentic = !(1..<Self.overhead).contains(sealed.count % Self.sealedSegmentBytes)
        var current: (salt: [UInt8], cipher: SegmentCipher)?
        // One more byte, so that an empty result has an address.
        let plain = [UInt8](unsafeUninitializedCapacity: size + 1) { buffer, count in
            for (index, start) in stride(from: 0, through: sealed.count - Self.overhead, by: Self.sealedSegmentBytes).enumerated() {
                let segment = sealed[start...].prefix(Self.sealedSegmentBytes)
                let salt = Array(segment.prefix(Self.saltBytes))
                let cipher = current.flatMap { $0.salt == salt ? $0.cipher : nil } ?? SegmentCipher(key: objectKey(salt), encrypts: false)
                current = (salt, cipher)
                let input = UnsafeRawBufferPointer(rebasing: segment.dropFirst(Self.saltBytes).dropLast(Self.tagBytes))
                let output = UnsafeMutableRawPointer(buffer.baseAddress!) + index * Self.segmentBytes
                if cipher.decrypt(input, tag: Array(segment.suffix(Self.tagBytes)), index: first + UInt64(index), into: output) { continue }
                output.initializeMemory(as: UInt8.self, repeating: 0, count: input.count)
                isAuthentic = false
            }
            count = size
        }
        return (plain, isAuthentic)
    }

    private func objectKey(_ salt: [UInt8]) -> [UInt8] { key.derive("envelope", salt + purpose.utf8).bytes }

    /// AES-256-GCM of libcrypto with one key. Its calls fail only for lack of memory, apart from the check of a tag.
    private final class SegmentCipher {
        private let context: OpaquePointer

        init(key: [UInt8], encrypts: Bool) {
            context = EVP_CIPHER_CTX_new()!
            Self.require(EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nil, key, nil, encrypts ? 1 : 0))
        }

        deinit { EVP_CIPHER_CTX_free(context) }

        /// Writes the ciphertext, and then the tag.
        func encrypt(_ input: UnsafeRawBufferPointer, index: UInt64, into output: UnsafeMutableRawPointer) {
            transform(input, index, output)
            Self.require(finish())
            Self.require(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, Int32(Envelope.tagBytes), output + input.count))
        }

        func decrypt(_ input: UnsafeRawBufferPointer, tag: [UInt8], index: UInt64, into output: UnsafeMutableRawPointer) -> Bool {
            var tag = tag
            transform(input, index, output)
            Self.require(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, Int32(Envelope.tagBytes), &tag))
            guard finish() != 1 else { return true }
            ERR_clear_error()
            return false
        }

        private func transform(_ input: UnsafeRawBufferPointer, _ index: UInt64, _ output: UnsafeMutableRawPointer) {
            let nonce: [UInt8] = [0, 0, 0, 0] + withUnsafeBytes(of: index.bigEndian) { Array($0) }
            Self.require(EVP_CipherInit_ex(context, nil, nil, nil, nonce, -1))
            guard let source = input.baseAddress?.assumingMemoryBound(to: UInt8.self), !input.isEmpty else { return }
            var count: Int32 = 0
            Self.require(EVP_CipherUpdate(context, output.assumingMemoryBound(to: UInt8.self), &count, source, Int32(input.count)))
        }

        /// GCM produces no bytes at its end.
        private func finish() -> Int32 {
            var unused = [UInt8](repeating: 0, count: Envelope.tagBytes)
            var count: Int32 = 0
            return EVP_CipherFinal_ex(context, &unused, &count)
        }

        private static func require(_ status: Int32) { precondition(status == 1, "AES-256-GCM failed in libcrypto") }
    }
}
