/// Decodes a body in the `aws-chunked` encoding as it arrives. Nothing that it emits may be published before `finish` returns.
package struct ChunkedDecoder {
    private static let lineLimit = 512
    private static let malformed = S3Error(.incompleteBody, "The aws-chunked body is malformed or truncated.")

    private enum State {
        case header
        case data(left: Int)
        case endOfData
        case trailer(lines: Int)
    }

    private let signer: SignatureV4?
    private var previousSignature: String
    private var chunk: (hash: Checksum, signature: String)?
    private var state = State.header
    private var line: [UInt8] = []
    private var trailers: [String: String] = [:]

    /// `seed` is the request's signature. Without a signer, the chunks are unsigned.
    package init(signer: SignatureV4?, seed: String) {
        self.signer = signer
        previousSignature = seed
    }

    package mutating func feed(_ bytes: UnsafeRawBufferPointer, emit: (UnsafeRawBufferPointer) -> Void) throws(S3Error) {
        var position = 0
        while position < bytes.count {
            if case .data(let left) = state {
                let data = UnsafeRawBufferPointer(rebasing: bytes[position...].prefix(left))
                chunk?.hash.update(data)
                emit(data)
                position += data.count
                state = data.count == left ? .endOfData : .data(left: left - data.count)
                continue
            }
            if bytes[position] == UInt8(ascii: "\n") { try endLine() } else { line.append(bytes[position]) }
            guard line.count <= Self.lineLimit else { throw Self.malformed }
            position += 1
        }
    }

    /// Returns the trailing headers, by their lower-case names.
    package mutating func finish() throws(S3Error) -> [String: String] {
        guard case .trailer = state, line.isEmpty else { throw Self.malformed }
        let signature = trailers.removeValue(forKey: "x-amz-trailer-signature")
        if let signer, !trailers.isEmpty {
            let text = trailers.map { "\($0):\($1)\n" }.sorted().joined()
            try SignatureV4.verify(signature ?? "", expected: signer.sign(trailer: text, after: previousSignature))
        }
        return trailers
    }

    private mutating func endLine() throws(S3Error) {
        if line.last == UInt8(ascii: "\r") { line.removeLast() }
        let text = String(decoding: line, as: UTF8.self)
        line.removeAll(keepingCapacity: true)
        switch state {
        case .header:
            let fields = text.split { $0 == ";" || $0 == "=" }
            guard let size = fields.first.flatMap({ Int($0, radix: 16) }), size >= 0 else { throw Self.malformed }
            if signer != nil { chunk = (Checksum(.sha256), String(fields[fields.count - 1])) }
            if size == 0 { try verifyChunk() }
            state = size == 0 ? .trailer(lines: 0) : .data(left: size)
        case .endOfData, .data:
            guard text.isEmpty else { throw Self.malformed }
            try verifyChunk()
            state = .header
        case .trailer(let lines):
            let fields = text.split(separator: ":", maxSplits: 1)
            guard lines < 16, text.isEmpty || fields.count == 2 else { throw Self.malformed }
            if !text.isEmpty { trailers[fields[0].lowercased()] = String(fields[1].drop { $0 == " " }) }
            state = .trailer(lines: lines + 1)
        }
    }

    private mutating func verifyChunk() throws(S3Error) {
        guard let signer, let chunk else { return }
        try SignatureV4.verify(chunk.signature, expected: signer.sign(chunkHash: chunk.hash.finish(), after: previousSignature))
        previousSignature = chunk.signature
    }
}
