import Chunks
import Primitives

// An uploaded pack's local copies can be evicted at any time, so only its object shows whether the store still has a chunk.

extension ChunkStore {
    /// Frames that are at most `gap` apart are fetched in one request of about `bytes`.
    private static let span: (gap: UInt64, bytes: UInt64) = (256 << 10, 8 << 20)

    private typealias Row = (id: ChunkID, location: ChunkLocation)

    /// The chunks that can be read where they are kept for good: in the bucket once they are uploaded, and otherwise on the disk.
    func intactCopies(among ids: [ChunkID]) throws(StorageError) -> Set<ChunkID> {
        var intact: Set<ChunkID> = []
        var uploaded: [Row] = []
        for id in ids {
            if let bucket, let location = try locate(id), bucket[location.pack] != nil {
                uploaded.append((id, location))
            } else if try isIntact(id) {
                intact.insert(id)
            }
        }
        var rest = uploaded.sorted { ($0.location.pack, $0.location.offset) < ($1.location.pack, $1.location.offset) }[...]
        while let first = rest.first?.location {
            var end = first.end
            let rows = rest.prefix { row in
                guard row.location.pack == first.pack, row.location.offset <= end + Self.span.gap, end - first.offset < Self.span.bytes
                else { return row.location.isSame(as: first) }
                end = row.location.end
                return true
            }
            rest = rest.dropFirst(rows.count)
            intact.formUnion(try verifyInBucket(rows, first.pack, first.offset..<end))
        }
        return intact
    }

    private func verifyInBucket(_ rows: ArraySlice<Row>, _ number: UInt64, _ range: Range<UInt64>) throws(StorageError) -> [ChunkID] {
        // Compaction has moved them meanwhile.
        guard let bucket, let pack = bucket[number] else { return Array(try intactCopies(among: rows.map(\.id))) }
        let bytes = try bucket.reader.download(pack, range)
        let corrupt = rows.filter { id, location in
            let start = Int(location.offset - range.lowerBound) + ChunkFrame.headerSize
            let payload = bytes[start..<start + Int(location.storedLength)].array
            let chunk = StoredChunk(reference: ChunkReference(id: id, length: location.rawLength), codec: location.codec, payload: payload)
            return (try? proved(chunk)) == nil
        }
        if !corrupt.isEmpty, try requeue(pack) { return Array(try intactCopies(among: rows.map(\.id))) }
        for (id, location) in corrupt { try setApart(id, at: location, because: "its data in the bucket does not match its hash") }
        return Array(Set(rows.map(\.id)).subtracting(corrupt.map(\.id)))
    }

    /// Returns a cached pack to the backlog, which is never evicted. Its object becomes an orphan, so adoption keeps what only that has.
    /// False if the pack is not cached.
    private func requeue(_ pack: RemotePack) throws(StorageError) -> Bool {
        guard let bucket else { return false }
        compactor.lock()
        defer { compactor.unlock() }
        bucket.ledger.lock()
        defer { bucket.ledger.unlock() }
        try requireOpen()
        guard bucket[pack.number] == pack else { return true }
        guard bucket.cache.requeue(pack.number) else { return false }
        try bucket.remove(pack.number)
        bucket.forget(bucket.key(pack))
        bucket.notify()
        return true
    }
}
