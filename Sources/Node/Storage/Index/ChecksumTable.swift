import Primitives

/// The `ChunkChecksum` of each large chunk, taken while its bytes were known to match their SHA-256. Reads from the local disk verify it
/// instead of the hash.
///
/// A checksum depends only on the chunk's id, so it cannot become stale. If it is missing or differs, the hash decides. Versions that
/// do not know the table ignore it. The index's lock must be held.
///
/// The CRC detects a faulty disk several times faster than the hash. It does not resist forgery by someone who can write to the data
/// directory. After an upgrade or a rebuild of the index, a chunk has no checksum until it is scrubbed.
struct ChecksumTable {
    private let select: SQLiteStatement
    private let insert: SQLiteStatement

    init(_ database: SQLiteDatabase) throws(StorageError) {
        try database.execute(
            """
            CREATE TABLE IF NOT EXISTS checksums (id BLOB PRIMARY KEY, crc64 INTEGER NOT NULL) WITHOUT ROWID;
            CREATE TRIGGER IF NOT EXISTS drop_checksum AFTER DELETE ON chunks BEGIN DELETE FROM checksums WHERE id = old.id; END;
            """)
        select = try database.prepare("SELECT crc64 FROM checksums WHERE id = ?1")
        insert = try database.prepare("INSERT OR REPLACE INTO checksums SELECT id, ?2 FROM chunks WHERE id = ?1")
    }

    func lookup(_ id: ChunkID) throws(StorageError) -> ChunkChecksum? {
        select.bind(1, id)
        defer { select.reset() }
        return try select.step() ? ChunkChecksum(values: select.words(0)) : nil
    }

    /// Skips chunks that the index does not have.
    func add(_ checksums: [(id: ChunkID, value: ChunkChecksum)]) throws(StorageError) {
        for (id, value) in checksums {
            insert.bind(1, id)
            insert.bind(2, words: value.values)
            try insert.run()
        }
    }
}
