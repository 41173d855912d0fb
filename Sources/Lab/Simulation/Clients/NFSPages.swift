import Primitives

/// What an NFS client has of a file that it alone writes. It keeps each block until that is said to be durable, and sends it again where the
/// server has lost what was not committed, which its verifier tells (RFC 8881 §18.3, §18.32).
struct NFSPages {
    private struct Page {
        /// Counts what its programs wrote there.
        var written: UInt64 = 0
        /// The last of it that was acknowledged as durable.
        var durable: UInt64 = 0
        var isDirty = false
        /// Sent, and not committed, under this verifier.
        var verifier: [UInt8]?
    }

    static let blocks = 4
    /// More than a file system keeps inline.
    static let blockBytes = 16_384
    /// The client's, in each word that it writes.
    let stamp: UInt64
    private var pages = Array(repeating: Page(), count: blocks)

    init(client: Int) { stamp = UInt64(client + 1) << 48 }

    var dirty: Int? { pages.firstIndex(where: \.isDirty) }
    var isUnstable: Bool { pages.contains { $0.verifier != nil } }

    /// A program writes a block.
    mutating func change(_ block: Int) {
        pages[block].written += 1
        (pages[block].isDirty, pages[block].verifier) = (true, nil)
    }

    func content(_ block: Int) -> [UInt8] {
        var writer = XDRWriter(reserving: Self.blockBytes)
        for _ in 0..<Self.blockBytes / 8 { writer.write(word(block, pages[block].written)) }
        return writer.bytes
    }

    private func word(_ block: Int, _ count: UInt64) -> UInt64 { stamp | UInt64(block) << 40 | count }

    mutating func sent(_ block: Int, _ results: NFSResults) {
        pages[block].isDirty = false
        if results.isDurable { pages[block].durable = pages[block].written } else { pages[block].verifier = results.verifier }
    }

    mutating func committed(_ verifier: [UInt8]) {
        for block in pages.indices where pages[block].verifier != nil {
            if pages[block].verifier == verifier { pages[block].durable = pages[block].written } else { pages[block].isDirty = true }
            pages[block].verifier = nil
        }
    }

    /// What is wrong with the bytes of a block: they must be one of its writes, and none before the last that was acknowledged.
    func fault(_ block: Int, _ data: [UInt8]) -> (kind: Violation.Kind, text: String)? {
        var reader = XDRReader(data)
        let first = (try? reader.uint64()) ?? 0
        // Beyond the end of the file, or in a hole.
        let found = first == 0 ? 0 : first ^ word(block, 0)
        let (durable, written) = (pages[block].durable, pages[block].written)
        guard found <= written, data.isEmpty || data.count == Self.blockBytes else {
            return (.content, "block \(block) begins with \(first) and has \(data.count) bytes, which nobody wrote")
        }
        while let word = try? reader.uint64() {
            guard word == first else { return (.content, "block \(block) has parts of write \(found) and of another") }
        }
        guard found >= durable else {
            return (.durability, "block \(block) has write \(found), though \(durable) was acknowledged by COMMIT")
        }
        return nil
    }
}
