import Chunks
package import Primitives

extension ChunkStore {
    /// A chunk on its way into a pack. Its bytes are the caller's.
    struct NewFrame {
        let id: ChunkID
        let head: [UInt8]
        let payload: UnsafeRawBufferPointer
        private(set) var checksum: ChunkChecksum?

        /// `raw` must match `id`.
        init(id: ChunkID, codec: ChunkCodec, raw: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer) {
            var head = [UInt8](repeating: 0, count: ChunkFrame.headerSize)
            head.withUnsafeMutableBytes { ChunkFrame.writeHeader(into: $0, codec: codec, rawLength: raw.count, id: id, payload: payload) }
            self.init(id: id, head: head, payload: payload)
            checksum = ChunkChecksum(ofVerified: raw)
        }

        init(id: ChunkID, head: [UInt8], payload: UnsafeRawBufferPointer) {
            self.id = id
            self.head = head
            self.payload = payload
        }
    }

    /// Puts one chunk in; durable on return.
    @discardableResult package func put(_ bytes: [UInt8]) throws(StorageError) -> ChunkReference {
        try put([bytes])[0]
    }

    /// Puts a batch in with one sync; durable on return. Where it throws, some of them may have been stored.
    @discardableResult package func put(_ batch: [[UInt8]]) throws(StorageError) -> [ChunkReference] {
        var references: [ChunkReference] = []
        references.reserveCapacity(batch.count)
        var last = StageTicket.durable
        for bytes in batch {
            let staged = try bytes.withBytes { buffer throws(StorageError) in try stage(buffer) }
            last = try last.merged(with: staged.ticket)
            references.append(staged.reference)
        }
        try sync(through: last)
        return references
    }

    /// Stores the bytes without waiting for the disk; `sync(through:)` makes them durable. Bytes that are stored already cost a read.
    package func stage(_ bytes: UnsafeRawBufferPointer) throws(StorageError) -> StagedChunk {
        guard bytes.count <= ChunkPolicy.largestChunk else {
            throw .tooLarge(what: "a chunk", size: bytes.count, limit: ChunkPolicy.largestChunk)
        }
        return try stage([bytes], mayBeDirect: false, usingReserve: false)[0]
    }

    /// A few chunks with one append, each of a length that a policy allows. `mayBeDirect`: the caller lends them to the cache, and they are
    /// part of something long enough to be written past the system's.
    package func stage(_ chunks: [SharedBytes], mayBeDirect: Bool, usingReserve: Bool = false) throws(StorageError) -> [StagedChunk] {
        try chunks.withMemories { chunks in
            Result { () throws(StorageError) in try stage(chunks, mayBeDirect: mayBeDirect, usingReserve: usingReserve) }
        }.get()
    }

    private func stage(_ all: [UnsafeRawBufferPointer], mayBeDirect: Bool, usingReserve: Bool) throws(StorageError) -> [StagedChunk] {
        let chunks = zip(SHA256.hash(each: all), all)
        var tickets: [ChunkID: StageTicket] = [:]  // looked up only
        var frames: [NewFrame] = []
        // Each but the last holds what it has compressed.
        var borrowed = [compressors.borrow()]
        defer { borrowed.forEach(compressors.giveBack) }
        for (id, bytes) in chunks where !frames.contains(where: { $0.id == id }) {
            tickets[id] = try reusable(id)
            guard tickets[id] == nil else { continue }
            let compressed = borrowed[borrowed.count - 1].compress(bytes)
            frames.append(
                NewFrame(id: id, codec: compressed == nil ? .stored : .zstd, raw: bytes, payload: compressed ?? bytes))
            if compressed != nil { borrowed.append(compressors.borrow()) }
        }
        // The system need not keep what the cache has as it is, for readers and for other nodes.
        let isDirect = mayBeDirect && borrowed.count == 1 && frames.allSatisfy { cache.takes($0.payload.count) }
        var new: [ChunkID] = []
        for (frame, appended) in zip(frames, try append(frames, isDirect: isDirect, usingReserve: usingReserve)) {
            tickets[frame.id] = appended.ticket
            if appended.isNew { new.append(frame.id) }
        }
        return chunks.map { id, bytes in
            defer { new.removeAll { $0 == id } }
            return StagedChunk(
                reference: ChunkReference(id: id, length: UInt32(bytes.count)), ticket: tickets[id]!, isNew: new.contains(id))
        }
    }

    package var reserveBytes: UInt64 { options.reserveBytes }

    /// The free space beyond the reserve, after evicting from the read cache if that is less than `wanted`.
    package func freeBytes(wanting wanted: UInt64) throws(StorageError) -> UInt64 {
        let free = try space().free
        return free < wanted && options.readCache?.freeDisk(options.reserveBytes + wanted) == true ? wanted : free
    }

    /// As `known`, for a caller that has the chunk's bytes. A corrupt copy does not count, so that those bytes replace it.
    /// A copy that is only in the bucket is not read, and nodes that are not sent the bytes do not read theirs.
    func reusable(_ id: ChunkID) throws(StorageError) -> StageTicket? {
        guard let ticket = try known(id) else { return nil }
        // A new chunk is not read back, and a write does not wait for the bucket.
        guard state.withLock({ pending[id] == nil }), !isCold([id], usingMemory: false) else { return ticket }
        return try isIntact(id) ? ticket : nil
    }

    /// The ticket of a chunk that is in the store; nil where it is not.
    func known(_ id: ChunkID) throws(StorageError) -> StageTicket? {
        // Before the look-up, so that no sweep takes what is found.
        touch(id)
        state.lock()
        if isClosed {
            state.unlock()
            throw .closed(path: directory)
        }
        if let found = pending[id] {
            duplicateHits += 1
            let ticket = found.sequence <= synced ? .durable : StageTicket(epoch: epoch, sequence: found.sequence)
            state.unlock()
            return ticket
        }
        state.unlock()
        guard try index.lookup(id) != nil else { return nil }
        state.withLock { duplicateHits += 1 }
        return .durable
    }

    /// Appends the frames of different chunks to the active pack, but for those with which another thread was faster.
    func append(_ frames: [NewFrame], isDirect: Bool = false, usingReserve: Bool = false) throws(StorageError) -> [(
        ticket: StageTicket, isNew: Bool
    )] {
        guard !frames.isEmpty else { return [] }
        return try withBacklogSpace(for: frames) { () throws(StorageError) in
            try appendNew(frames, isDirect: isDirect, usingReserve: usingReserve)
        }
    }

    private func appendNew(_ frames: [NewFrame], isDirect: Bool, usingReserve: Bool) throws(StorageError) -> [(
        ticket: StageTicket, isNew: Bool
    )] {
        writer.lock()
        defer {
            let due = active?.takeWriteback()
            writer.unlock()
            // It may wait for room in the disk's queue, and others append meanwhile.
            if let due { due.file.startWriteback(at: due.offset, count: due.count) }
        }
        let found = try frames.map { frame throws(StorageError) in try known(frame.id) }
        let new = zip(frames, found).filter { $1 == nil }.map(\.0)
        guard !new.isEmpty else { return found.map { ($0!, false) } }
        let ticket = try write(new, isDirect: isDirect, usingReserve: usingReserve) { id, location in
            pending[id] = PendingChunk(location: location, sequence: appended)
            unindexed.append(UnindexedRow(id: id, location: location, sequence: appended, checksum: new.first { $0.id == id }?.checksum))
        }
        return found.map { ($0 ?? ticket, $0 == nil) }
    }

    /// Writes frames at the tail of the active pack; the writer lock must be held. `register` runs
    /// under the state lock, once a frame has its place and sequence. A move may use the reserve, which it gives back.
    func write(
        _ new: [NewFrame], isDirect: Bool = false, usingReserve: Bool = false, register: (ChunkID, ChunkLocation) -> Void
    ) throws(StorageError) -> StageTicket {
        if let failure = state.withLock({ unindexed.count >= Self.unindexedLimit ? indexFailure : nil }) { throw failure }
        let frames = new.map { one in
            do { return try one.head.withUnsafeBytes { try ChunkFrame(header: $0) } } catch {
                preconditionFailure("a frame that was just made is bad: \(error)")
            }
        }
        let size = frames.reduce(0) { $0 + $1.frameSize }
        if options.reserveBytes > 0, !usingReserve, try system.space(directory).free < options.reserveBytes + UInt64(size),
            options.readCache?.freeDisk(options.reserveBytes + UInt64(size)) != true
        {
            throw .noSpace(operation: "put", path: directory)
        }
        let pack = try packForAppending(size)
        defer { bucket?.cache.record(pack.number, size: pack.tail + UInt64(PackFooter.size(entries: pack.entries.count))) }
        // The headers, and zeros for padding behind them.
        try (new.flatMap(\.head) + repeatElement(0, count: ChunkFrame.alignment)).withBytes { small throws(StorageError) in
            let parts = zip(new, frames).enumerated().flatMap { place, one in
                let padding = one.1.frameSize - ChunkFrame.headerSize - one.0.payload.count
                return [
                    small.part(place * ChunkFrame.headerSize, ChunkFrame.headerSize), one.0.payload,
                    small.part(small.count - padding, padding),
                ]
            }
            do throws(StorageError) { try pack.write(parts, through: isDirect ? blocks : nil) } catch {
                // Its first block has the end of earlier frames too, and no sync would tell that these have suffered.
                if isDirect, case .io = error { breakOff(pack) }
                throw error
            }
        }
        state.lock()
        defer { state.unlock() }
        guard !pack.isBroken else { throw .lostBeforeSync(path: pack.file.path) }
        for frame in frames {
            let entry = PackEntry(offset: pack.tail, frame: frame)
            pack.tail += UInt64(frame.frameSize)
            pack.entries.append(entry)
            appended += 1
            register(frame.id, ChunkLocation(pack: pack.number, entry: entry))
        }
        pack.appendedTail = pack.tail
        return StageTicket(epoch: epoch, sequence: appended)
    }

    /// The pack to append to: the active one, or a new one where that is full, broken or missing.
    private func packForAppending(_ frameSize: Int) throws(StorageError) -> ActivePack {
        if let pack = active {
            if state.withLock({ pack.isBroken }) {
                abandon(pack)
            } else if pack.tail + UInt64(frameSize) <= options.packSize || pack.tail <= UInt64(PackHeader.size) {
                return pack
            } else {
                try seal(pack)
            }
        }
        try settlePackNumbers()
        let header = PackHeader(number: nextPack, storeHigh: identity.high, storeLow: identity.low)
        let file = try files.create(header)
        nextPack += 1
        let pack = ActivePack(number: header.number, file: file, tail: UInt64(PackHeader.size), entries: [])
        active = pack
        state.withLock { syncingPack = pack }
        return pack
    }

    /// A pack with the next number may have been removed before this start. The index must not fall back to its rows after a crash.
    private func settlePackNumbers() throws(StorageError) {
        guard !isIndexSettled, options.mutant != .packNumberReused else { return }
        try index.checkpoint()
        isIndexSettled = true
    }

    /// A number for a pack that is not written here. The writer lock must be held.
    func takePackNumber() throws(StorageError) -> UInt64 {
        try settlePackNumbers()
        nextPack += 1
        return nextPack - 1
    }

    /// Stops using a broken active pack. The writer lock must be held.
    func abandon(_ pack: ActivePack) {
        try? pack.file.truncate(to: pack.syncedTail)
        active = nil
    }

    /// Closes the active pack: syncs it, writes its footer and leaves it. The writer lock must be held.
    func seal(_ pack: ActivePack) throws(StorageError) {
        try sync(through: state.withLock { StageTicket(epoch: epoch, sequence: appended) })
        // Compaction takes chunks that the index does not know for dead ones.
        settleIndex()
        let footer = PackFooter.bytes(at: pack.tail, entries: pack.entries)
        bucket?.cache.record(pack.number, size: pack.tail + UInt64(footer.count))
        do throws(StorageError) {
            try pack.cutPadding()
            try pack.file.write(footer, at: pack.tail)
            try pack.file.sync()
            // Where rows wait for a failing index, the pack must be scanned again after a crash.
            let isIndexed = state.withLock { !unindexed.contains { $0.location.pack == pack.number } }
            if isIndexed { try index.seal(pack.number, length: pack.tail + UInt64(footer.count)) }
        } catch {
            // The footer only saves time later; without it the pack is complete too.
            try? pack.file.truncate(to: pack.tail)
        }
        active = nil
        state.withLock { syncingPack = nil }
        bucket?.notify()
    }
}
