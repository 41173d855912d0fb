import Chunks
package import Primitives

extension ChunkStore {
    /// The chunk's location and checksum, or nil if it is not stored. A chunk has no checksum until it is in the index.
    func entry(_ id: ChunkID) throws(StorageError) -> IndexEntry? {
        if let cached = index.entries.get(id) { return cached }
        if let found = state.withLock({ pending[id] }) { return IndexEntry(location: found.location, checksum: nil) }
        return try index.loadEntry(id)
    }

    func locate(_ id: ChunkID) throws(StorageError) -> ChunkLocation? { try entry(id)?.location }

    /// Copies a range of a chunk into `out`. The range must be within the chunk.
    package func read(_ id: ChunkID, at offset: Int, into out: UnsafeMutableRawBufferPointer) throws(StorageError) {
        try copy(id, try get(id), from: offset, into: out)
    }

    func copy(_ id: ChunkID, _ bytes: [UInt8], from offset: Int, into out: UnsafeMutableRawBufferPointer) throws(StorageError) {
        guard offset >= 0, offset <= bytes.count, out.count <= bytes.count - offset else {
            throw .invalid(
                operation: "read of chunk \(id.hex)",
                what: "bytes \(offset)..<\(offset + out.count) requested, but its size is \(bytes.count)")
        }
        bytes.withUnsafeBytes { source in
            out.copyMemory(from: UnsafeRawBufferPointer(rebasing: source[offset..<offset + out.count]))
        }
    }

    /// The raw bytes, verified if they come from the disk. Throws `.missingChunk` or `.corruptChunk`.
    package func get(_ id: ChunkID) throws(StorageError) -> [UInt8] { try get(id, isScan: false) }

    func get(_ id: ChunkID, isScan: Bool) throws(StorageError) -> [UInt8] {
        if let cached = cache.get(id) {
            refreshReadCache(id, cached)
            return cached
        }
        let bytes = try loadForReading(id, isScan: isScan)
        cache.put(id, bytes)
        return bytes
    }

    /// Reads like `read(_:at:into:)`, but only from memory. Returns false if a chunk is not cached; `out` is then undefined.
    package func readKept(_ extents: [Extent], at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError) -> Bool {
        try assemble(extents, at: offset, into: out) { chunk, place, target throws(StorageError) in
            let id = chunk.id
            guard options.readCache?.origin(ofDropped: id) == nil, let bytes = cache.look(id) else { throw .missingChunk(id) }
            try copy(id, bytes, from: place, into: target)
        }.isEmpty
    }

    /// Reads and verifies a chunk, bypassing the cache. With `byHash`, a matching checksum is not enough.
    func load(_ id: ChunkID, byHash: Bool = false, isScan: Bool = false) throws(StorageError) -> [UInt8] {
        // Compaction may move a chunk between the lookup and the open. The next lookup then finds it.
        for _ in 0..<4 {
            guard let found = try entry(id) else {
                guard let place = try index.quarantined(id) else { throw .missingChunk(id) }
                if let bytes = try? readAgain(id, pack: place.pack, offset: place.offset) { return bytes }
                throw .corruptChunk(id, path: files.path(place.pack), offset: place.offset, what: "its data is corrupt")
            }
            let location: ChunkLocation = found.location
            guard let (file, checksum) = try source(of: found, isScan: isScan) else { continue }
            do throws(StorageError) {
                return try read(id, at: location, in: file, checksum: byHash ? nil : checksum)
            } catch {
                // Compaction may also move the chunk and truncate its pack during the read.
                guard case .corruptChunk = error, let moved = try locate(id), !moved.isSame(as: location) else { throw error }
            }
        }
        throw .missingChunk(id)
    }

    /// The chunk's pack, and the checksum that may verify it there. Bytes from a bucket have none, because others can write to it.
    func source(of entry: IndexEntry, isScan: Bool) throws(StorageError) -> (file: File, checksum: ChunkChecksum?)? {
        let location: ChunkLocation = entry.location
        guard let file = try reader(location.pack) else { return nil }
        guard ChunkChecksum.covers(Int(location.rawLength)), bucket == nil || file.path == files.path(location.pack) else {
            return (file, nil)
        }
        // The kernel's readahead serves the short chunks of patches and batches better.
        let isDirect = isScan && options.directBytes != nil && location.rawLength > 64 << 10
        return (isDirect ? file.direct : file, entry.checksum)
    }

    /// Reads a quarantined chunk at its old location and stores it again if it is intact. A read error can be transient, and this
    /// may be the only copy.
    private func readAgain(_ id: ChunkID, pack: UInt64, offset: UInt64) throws(StorageError) -> [UInt8]? {
        if let uploaded = bucket?[pack] { bucket?.cache.evict(uploaded) }
        guard let file = try reader(pack) else { return nil }
        let head = try file.read(at: offset, count: ChunkFrame.headerSize)
        guard let frame = head.withUnsafeBytes({ try? ChunkFrame(header: $0) }), frame.id == id else { return nil }
        let payload = try file.read(at: offset + UInt64(ChunkFrame.headerSize), count: Int(frame.storedLength))
        let chunk = StoredChunk(reference: ChunkReference(id: id, length: frame.rawLength), codec: frame.codec, payload: payload)
        let bytes = try proved(chunk)
        // The reader gets the bytes even if the disk rejects writes.
        try? put([chunk])
        return bytes
    }

    static let unreadable = "the disk cannot read it"

    /// Reads and verifies the payload. A corrupt chunk is quarantined, so that an intact copy can be stored.
    private func read(_ id: ChunkID, at location: ChunkLocation, in file: File, checksum: ChunkChecksum? = nil, mayBeCached: Bool = true)
        throws(StorageError) -> [UInt8]
    {
        let start = location.offset + UInt64(ChunkFrame.headerSize)
        var problem: String?
        var raw: [UInt8] = []
        let found = try file.readIfReadable(at: start, count: Int(location.storedLength))
        let stored = found ?? []
        if found == nil {
            problem = Self.unreadable
        } else if stored.count < Int(location.storedLength) {
            problem = "the pack ends within the chunk"
        } else {
            switch location.codec {
            case .stored: raw = stored
            case .zstd:
                let compressor = compressors.borrow()
                defer { compressors.giveBack(compressor) }
                raw = [UInt8](unsafeUninitializedCapacity: Int(location.rawLength)) { buffer, count in
                    let out = UnsafeMutableRawBufferPointer(UnsafeMutableBufferPointer(rebasing: buffer[..<Int(location.rawLength)]))
                    let isSound = stored.withUnsafeBytes { compressor.decompress($0, into: out) }
                    count = isSound ? out.count : 0
                }
                if raw.count != Int(location.rawLength) { problem = "its bytes do not decompress" }
            }
        }
        let isIntact = raw.withUnsafeBytes { checksum?.matches($0) == true }
        if problem == nil, !isIntact, options.mutant != .packChecksumIgnored, SHA256.hash(raw) != id {
            problem = "its data does not match its hash"
        }
        guard let problem else { return raw }
        if mayBeCached, let original = uncachedReader(location.pack) { return try read(id, at: location, in: original, mayBeCached: false) }
        try setApart(id, at: location, because: problem)
        throw .corruptChunk(id, path: file.path, offset: location.offset, what: problem)
    }

    func setApart(_ id: ChunkID, at location: ChunkLocation, because problem: String) throws(StorageError) {
        cache.remove(id)
        try? flush()
        guard try index.quarantine(id, at: location) else { return }
        let path = bucket?.open(location.pack)?.path ?? files.path(location.pack)
        report(.quarantined(StorageFinding(path: path, offset: location.offset, what: "chunk \(id.hex): \(problem)")))
    }

    /// Callers rely on a positive answer, so staged chunks are made durable first. If that fails, this throws `.lostBeforeSync` or the
    /// error of the sync.
    package func has(_ ids: [ChunkID]) throws(StorageError) -> [Bool] {
        let (waiting, ticket) = state.withLock {
            let waiting = ids.map { pending[$0]?.sequence }
            return (waiting.map { $0 != nil }, StageTicket(epoch: epoch, sequence: waiting.compactMap { $0 }.max() ?? 0))
        }
        try sync(through: ticket)
        let found = try index.lookup(ids)
        return zip(waiting, found).map { $0 || $1 != nil }
    }

    /// The chunk's raw length in bytes; nil if it is not stored.
    package func length(_ id: ChunkID) throws(StorageError) -> UInt32? { try locate(id)?.rawLength }

    /// Up to `limit` readable chunks after `after`, ordered by id.
    package func list(after: ChunkID?, limit: Int) throws(StorageError) -> [ChunkReference] {
        try flush()
        return try index.rows(after: after, limit: limit).map { ChunkReference(id: $0.id, length: $0.location.rawLength) }
    }

    /// Up to `limit` chunks that were found corrupt and are waiting for an intact copy.
    package func quarantined(limit: Int = 1_000) throws(StorageError) -> [ChunkID] { try index.quarantinedChunks(limit: limit) }

    package func quarantined(among ids: [ChunkID]) throws(StorageError) -> [ChunkID] {
        try ids.map { id throws(StorageError) in try index.quarantined(id) == nil ? nil : id }.compactMap { $0 }
    }

    /// Reads quarantined chunks at their old locations, and stores again those that are intact.
    package func readAgain(_ ids: [ChunkID]) { for id in ids { _ = try? load(id) } }

    /// Returns how many of the chunks were stored. The caller must ensure that nothing references them.
    @discardableResult package func delete(_ ids: [ChunkID]) throws(StorageError) -> Int {
        try flush()
        let removed = try index.delete(ids)
        for id in ids { cache.remove(id) }
        return removed.count
    }

    /// Verifies the hashes of about `budget` raw bytes of chunks, in id order, and records missing checksums. Each call continues where
    /// the last one stopped, also after a restart. Call it at the rate that the disk can spare.
    package func scrub(budget: Int) throws(StorageError) -> ScrubStep {
        compactor.lock()
        defer { compactor.unlock() }
        var position = scrubPosition ?? ScrubPosition(in: directory, system: system)
        defer {
            position.save()
            scrubPosition = position
        }
        var step = ScrubStep()
        var learned: [(id: ChunkID, value: ChunkChecksum)] = []
        // A full disk must not stop the scrub; the next round tries again.
        defer { if !learned.isEmpty { try? index.add([], checksums: learned) } }
        while step.bytes < budget {
            let rows = try index.rows(after: position.last, limit: 32)
            guard !rows.isEmpty else {
                position.last = nil
                step.isRoundComplete = true
                return step
            }
            for (id, location) in rows {
                position.last = id
                step.chunks += 1
                step.bytes += Int(location.rawLength)
                do throws(StorageError) {
                    // A bucket scrubs its own objects, and downloads cost money.
                    if bucket?[location.pack] == nil,
                        let checksum = try load(id, byHash: true).withUnsafeBytes({ ChunkChecksum(ofVerified: $0) }),
                        (try? index.checksum(id)) != checksum
                    {
                        learned.append((id, checksum))
                    }
                } catch {
                    guard case .corruptChunk(_, let path, let offset, let what) = error else {
                        if case .missingChunk = error { continue }
                        throw error
                    }
                    step.corrupt.append(id)
                    step.findings.append(StorageFinding(path: path, offset: offset, what: "chunk \(id.hex): \(what)"))
                }
                if step.bytes >= budget { break }
            }
        }
        return step
    }
}

/// The result of one call of `ChunkStore.scrub`.
package struct ScrubStep: Hashable, Sendable {
    package var chunks = 0
    /// Raw bytes verified.
    package var bytes = 0
    /// Corrupt chunks. They are quarantined, and must be fetched from another node.
    package var corrupt: [ChunkID] = []
    package var findings: [StorageFinding] = []
    /// Whether all chunks have been verified. The next call starts a new round.
    package var isRoundComplete = false
}
