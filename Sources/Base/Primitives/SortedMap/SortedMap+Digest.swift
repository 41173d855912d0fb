extension SortedMap where Key: XDRCodable, Value: SortedMapValue {
    /// The Merkle root. Computed when asked for and kept in the pages, so a later call hashes only
    /// what changed since. A page hashes as: height, number of keys, then for a leaf each key and
    /// value, for an inner page each separator and each child's digest.
    package var digest: SortedMapDigest {
        if let known = root.hash.digest { return known }
        var writer = XDRWriter(reserving: 4_096)
        return hash(root, &writer)
    }

    /// `writer` is scratch space that all pages share.
    private func hash(_ page: Page, _ writer: inout XDRWriter) -> SortedMapDigest {
        if let known = page.hash.digest { return known }
        let children = page.children.map { hash($0, &writer) }
        writer.removeAll()
        writer.write(UInt32(page.height))
        var volatile: UInt64 = 0
        if page.height == 0 {
            let entries = page.entries
            writer.write(UInt32(entries.count))
            for index in 0..<entries.count {
                entries.read(at: index) { unpacker in
                    Key(unpacking: &unpacker).encode(to: &writer)
                    let value = Value(unpacking: &unpacker)
                    value.encodeForDigest(to: &writer)
                    volatile = Self.fold(volatile, value.volatileHash(salt: salt))
                }
            }
        } else {
            writer.write(UInt32(page.keys.count))
            for key in page.keys { key.encode(to: &writer) }
            for child in children {
                child.content.encode(to: &writer)
                volatile = Self.fold(volatile, child.volatile)
            }
        }
        let digest = SortedMapDigest(content: SHA256.hash(writer.bytes), volatile: volatile)
        page.hash.fill(digest)
        return digest
    }

    /// In order, and not linear, so that what moves between entries shows.
    private static func fold(_ sum: UInt64, _ word: UInt64) -> UInt64 {
        SeededGenerator.mix((sum ^ word) &+ 0x9E37_79B9_7F4A_7C15)
    }
}

/// What a page or a map holds, in 40 bytes: `content` is the Merkle hash (SHA-256) over keys and
/// values as they encode for the digest, `volatile` is a 64-bit hash of what they leave out.
package struct SortedMapDigest: Hashable, Sendable {
    package let content: Digest
    package let volatile: UInt64
    package init(content: Digest, volatile: UInt64) {
        self.content = content
        self.volatile = volatile
    }
}
