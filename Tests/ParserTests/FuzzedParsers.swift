import Encryption
import Primitives
import S3Protocol

@testable import CSIDriver

/// Gives arbitrary bytes to a parser, which the first byte chooses. It ends the process if the parser breaks a promise.
enum FuzzedParsers {
    private static let key = EncryptionKey(Digest(Array(0..<32)))
    private static let envelope = Envelope(key: key, purpose: "fuzz")
    private static let signer = SignatureV4(secret: "secret", time: WallTime(nanoseconds: 0), region: "east")

    static var samples: [[UInt8]] {
        let pair = ProtobufField.message(3, [.string(1, "name"), .string(2, "value")])
        let message = [ProtobufField.string(1, "volume"), .number(2, 1 << 40), pair, .message(4, [pair])].flatMap(\.bytes)
        let first = signer.sign(chunkHash: SHA256.hash(Array("hello".utf8)).bytes, after: "seed")
        let last = signer.sign(chunkHash: SHA256.hash([UInt8]()).bytes, after: first)
        let inputs: [(UInt8, [UInt8])] = [
            (0, [0, 0, 0, 0, UInt8(message.count)] + message),
            (1, Array(#"<?xml version="1.0"?><Delete xmlns:a="b"><Object><a:Key>x&amp;&#10;<![CDATA[<]]></a:Key></Object></Delete>"#.utf8)),
            (2, Array("5\r\nhello\r\n0\r\nx-amz-checksum-crc32:NhCmhg==\r\n\r\n".utf8)),
            (3, Array("5;chunk-signature=\(first)\r\nhello\r\n0;chunk-signature=\(last)\r\n\r\n".utf8)),
            (4, envelope.seal(Array("content".utf8))), (5, [0, 1, 0, 0, 9, 0, 255, 255, 0, 0, 2]), (6, Array(key.wrap(key).utf8)),
        ]
        return inputs.map { [$0] + $1 }
    }

    /// Returns whether the parser accepted the input.
    @discardableResult static func run(_ input: [UInt8]) -> Bool {
        let bytes = Array(input.dropFirst())
        switch (input.first ?? 0) % 7 {
        case 0: return (try? ProtobufMessage(framed: bytes)).map { read($0, depth: 0) } != nil
        case 1: return xml(bytes)
        case 2: return chunked(bytes, signer: nil)
        case 3: return chunked(bytes, signer: signer)
        case 4: return opens(bytes)
        case 5: return damagedEnvelope(bytes)
        default:
            let unwrapped = try? EncryptionKey(unwrapping: String(decoding: bytes, as: UTF8.self), with: [key])
            precondition(unwrapped == nil || unwrapped?.id == key.id, "a forged key was unwrapped")
            return unwrapped != nil
        }
    }

    private static func read(_ message: ProtobufMessage, depth: Int) {
        for field in 1...4 as ClosedRange<UInt64> {
            _ = (message.number(field), try? message.map(field), try? message.message(field))
            let copy = try! ProtobufMessage(message.copies(of: field, as: 9).flatMap(\.bytes)[...])
            precondition((try? copy.strings(9)) == (try? message.strings(field)), "a field changed when it was encoded again")
            if depth < 3 { for inner in (try? message.messages(field)) ?? [] { read(inner, depth: depth + 1) } }
        }
    }

    private static func xml(_ bytes: [UInt8]) -> Bool {
        guard let parsed = XML(parsing: bytes) else { return false }
        let echo = XML("Key", text: parsed.text + (parsed.children.first?.text ?? ""))
        precondition(XML(parsing: echo.document)?.text.utf8.elementsEqual(echo.text.utf8) == true, "text changed when it was written")
        return true
    }

    private static func chunked(_ bytes: [UInt8], signer: SignatureV4?) -> Bool {
        func decode(inPiecesOf size: Int) -> [UInt8]? {
            var (decoder, content) = (ChunkedDecoder(signer: signer, seed: "seed"), [UInt8]())
            do {
                for start in stride(from: 0, to: bytes.count, by: size) {
                    try bytes[start...].prefix(size).withUnsafeBytes { try decoder.feed($0) { content += $0 } }
                }
                _ = try decoder.finish()
                return content
            } catch { return nil }
        }
        let content = decode(inPiecesOf: 1 << 20)
        precondition(content == decode(inPiecesOf: 3), "the result depends on how the body arrives")
        precondition(signer == nil || content == nil || content == Array("hello".utf8), "unsigned content was accepted")
        return content != nil
    }

    private static func opens(_ bytes: [UInt8]) -> Bool {
        let part = bytes.withUnsafeBytes { envelope.open(segments: $0, at: 0) }
        precondition(part.plain == Array("content".utf8) || part.plain.allSatisfy { $0 == 0 }, "forged bytes were decrypted")
        return envelope.open(bytes) != nil
    }

    /// The input chooses a size, a range, a byte to change and a length to cut off, so that envelopes of several segments are covered.
    private static func damagedEnvelope(_ bytes: [UInt8]) -> Bool {
        func number(_ index: Int) -> Int { bytes.dropFirst(3 * index).prefix(3).reduce(0) { $0 << 8 | Int($1) } }
        let plain = [UInt8](repeating: 7, count: number(0) % (3 * Envelope.segmentBytes))
        let intact = envelope.seal(plain)
        var sealed = Array(intact.dropLast(number(4)))
        if number(3) > 0, !sealed.isEmpty { sealed[number(3) % sealed.count] ^= 1 }
        precondition(envelope.open(sealed) == (sealed == intact ? plain : nil), "a change was not noticed")
        let range = Envelope.sealedRange(UInt64(number(1))..<UInt64(number(1) + number(2)))
        let part = sealed.dropFirst(Int(range.lowerBound)).prefix(range.count).withUnsafeBytes {
            envelope.open(segments: $0, at: range.lowerBound)
        }
        let segments = stride(from: 0, to: part.plain.count, by: Envelope.segmentBytes).map {
            part.plain[$0...].prefix(Envelope.segmentBytes)
        }
        precondition(
            segments.allSatisfy { $0 == plain.prefix($0.count) || !part.isAuthentic && $0 == ArraySlice(repeating: 0, count: $0.count) },
            "a ranged read returned wrong bytes")
        return true
    }
}
