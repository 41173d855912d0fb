internal import COpenSSL
internal import Glibc
package import Primitives

/// Why a key cannot be read or unwrapped. The text never contains a secret.
package enum KeyError: Error, Hashable, Sendable, CustomStringConvertible {
    case file(path: String, cause: String)
    /// The data key is wrapped by the key with the id `needed`.
    case wrongKey(needed: String, given: [String])
    case corrupt

    package var description: String {
        switch self {
        case .file(let path, let cause): "cannot use the key file \(path): \(cause)"
        case .wrongKey(let needed, []): "it is encrypted with key \(needed), and no key was given"
        case .wrongKey(let needed, let given): "it is encrypted with key \(needed), not with key \(given.joined(separator: " or "))"
        case .corrupt: "its wrapped data key is corrupt"
        }
    }
}

/// 256 secret bits: an operator's key, or the data key that it wraps (docs/formats/encryption.md). Printing one shows only its id.
package struct EncryptionKey: Sendable, CustomStringConvertible, CustomReflectable {
    package static let byteCount = Digest.byteCount
    private static let wrapPurpose = "data key"

    private let secret: Digest

    package init(_ secret: Digest) { self.secret = secret }

    package static func random() -> EncryptionKey { EncryptionKey(Digest(secureRandomBytes(byteCount))) }

    /// Reads a file or a pipe of exactly 32 bytes. With `mustBePrivate`, a file that other users may read is refused.
    package init(file path: String, mustBePrivate: Bool = false) throws(KeyError) {
        guard let file = fopen(path, "re") else { throw .file(path: path, cause: String(cString: strerror(errno))) }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: Self.byteCount + 1)
        let count = Int(fread(&bytes, 1, Self.byteCount + 1, file))
        guard ferror(file) == 0 else { throw .file(path: path, cause: String(cString: strerror(errno))) }
        guard count == Self.byteCount else {
            let found = count > Self.byteCount ? "more than 32" : "\(count)"
            throw .file(path: path, cause: "it has \(found) bytes; a key is exactly 32, as from `head -c 32 /dev/urandom`")
        }
        var status = stat()
        guard !mustBePrivate || fstat(fileno(file), &status) == 0 && status.st_mode & 0o077 == 0 else {
            throw .file(path: path, cause: "other users can read it; run chmod 600 on it")
        }
        secret = Digest(bytes[..<count])
    }

    /// 16 hexadecimal digits that identify the key. They are not secret.
    package var id: String { String(derive("key id", []).hex.prefix(16)) }
    package var description: String { "key \(id)" }
    package var customMirror: Mirror { Mirror(self, children: [:]) }

    /// A name for `digest` that reveals nothing about it without this key.
    package func conceal(_ digest: Digest) -> Digest { derive("object name", digest.bytes) }

    /// HKDF-Expand with SHA-256 (RFC 5869 §2.3), for one block. A uniformly random key needs no extraction (§3.3).
    func derive(_ label: String, _ context: [UInt8]) -> Digest {
        SHA256.authenticate(Array("atoll \(label)\0".utf8) + context + [1], key: secret)
    }

    /// Encrypts `dataKey` with this key, as text: this key's id, a hyphen, and an envelope in hexadecimal.
    package func wrap(_ dataKey: EncryptionKey) -> String {
        "\(id)-\(Hex.encode(Envelope(key: self, purpose: Self.wrapPurpose).seal(dataKey.secret.bytes)))"
    }

    /// Decrypts the result of `wrap` with whichever of `keys` wrapped it.
    package init(unwrapping text: String, with keys: [EncryptionKey]) throws(KeyError) {
        let fields = text.split(separator: "-", omittingEmptySubsequences: false).map(String.init)
        guard fields.count == 2, Self.isID(fields[0]), let sealed = Hex.decode(fields[1]) else { throw .corrupt }
        guard let key = keys.first(where: { $0.id == fields[0] }) else { throw .wrongKey(needed: fields[0], given: keys.map(\.id)) }
        guard let bytes = Envelope(key: key, purpose: Self.wrapPurpose).open(sealed), bytes.count == Self.byteCount else { throw .corrupt }
        secret = Digest(bytes)
    }

    package static func isID(_ text: String) -> Bool { text.utf8.count == 16 && Hex.decode(text).map { Hex.encode($0) } == text }
}

func secureRandomBytes(_ count: Int) -> [UInt8] {
    var bytes = [UInt8](repeating: 0, count: count)
    let status = RAND_bytes(&bytes, Int32(count))
    precondition(status == 1, "libcrypto has no random bytes")
    return bytes
}
