import Chunks
import Primitives

/// Where compaction is within a pack.
struct CompactionCursor {
    let pack: UInt64
    let frames: [(id: ChunkID, location: ChunkLocation)]
    /// The list comes from the index, so it has every live frame. A list read from a damaged pack may lack some.
    var isComplete = false
    var next = 0
}

/// What one call of `ChunkStore.compact` did.
package struct CompactionStep: Hashable, Sendable {
    /// Bytes of frames copied.
    package var copiedBytes = 0
    /// Bytes of packs removed or cut off.
    package var freedBytes: UInt64 = 0
    package var removedPacks = 0
    /// Whether nothing is worth compacting any more.
    package var isIdle = false
    /// The disk has no free space for the next copy.
    package var isOutOfSpace = false
}

extension ChunkStore {
    /// A thorough compaction rewrites a pack if one byte in this many is dead.
    private static let thoroughDivisor: UInt64 = 20

    /// The number of the newest pack; pass it to `compact` as `thoroughUpTo`.
    package var newestPack: UInt64 { writer.withLock { nextPack - 1 } }

    /// Frees the space of dead chunks: copies what lives in the most fragmented pack to the active one,
    /// about `budget` bytes a call, and removes packs that nothing lives in. Call it at the rate that the disk
    /// can spare. Only packs below `fragmentationThreshold` are touched, so a byte is copied a bounded number of times.
    ///
    /// With `thoroughUpTo`, every pack up to that number is rewritten if 5% of it is dead. The bound lets the work end beside writers.
    /// With `erases` too, one dead chunk is enough. A pack in the bucket that lacks the store's encryption is always rewritten.
    ///
    /// A pack with a quarantined chunk stays until that chunk is stored again or swept: the fault may be transient, and the copy the last.
    ///
    /// Safe at any crash: a pack goes only when the copies are synced and the index that names them is
    /// durable; copies that the index does not know are dead bytes of the active pack.
    package func compact(budget: Int, thoroughUpTo: UInt64? = nil, erases: Bool = false) throws(StorageError) -> CompactionStep {
        compactor.lock()
        defer { compactor.unlock() }
        var step = CompactionStep()
        while step.copiedBytes < budget {
            guard let number = try packToCompact(thoroughUpTo, erases: erases), let file = try reader(number) else {
                compaction = nil
                step.isIdle = true
                return step
            }
            if let room = try limitedRoom(forCopying: number) {
                compaction = nil
                guard try shrink(number, file, room: room, budget: budget - step.copiedBytes, &step) else { break }
                continue
            }
            var cursor: CompactionCursor
            if let current = compaction.take() {
                cursor = current
            } else {
                let stub = bucket?[number] == nil ? nil : try bucket?.stubs.read(number)
                let entries = if let stub { stub.entries } else { try PackScanner.entries(file) }
                cursor = CompactionCursor(
                    pack: number, frames: entries.map { (id: $0.id, location: ChunkLocation(pack: number, entry: $0)) })
            }
            step.copiedBytes += try copy(&cursor, budget: budget - step.copiedBytes)
            if cursor.next < cursor.frames.count {
                compaction = cursor
            } else if try !retire(number, &step), try !holdsQuarantined(number) {
                guard !cursor.isComplete else { break }
                compaction = CompactionCursor(pack: number, frames: try index.rows(inPack: number), isComplete: true)
            }
        }
        return step
    }

    /// The pack in progress, or else the most fragmented one.
    private func packToCompact(_ thoroughUpTo: UInt64?, erases: Bool) throws(StorageError) -> UInt64? {
        if let compaction { return compaction.pack }
        try flush()
        try sealHollow(thoroughUpTo, erases: erases)
        let (current, next) = writer.withLock { (active?.number, nextPack) }
        var best: (number: UInt64, share: Double)?
        let held = try index.packsWithQuarantinedChunks()
        let sealed = try index.packs().filter { $0.number != current && $0.number < next && !held.contains($0.number) }
        for row in sealed {
            let share = Double(row.liveBytes) / Double(max(row.length, 1))
            var isFragmented = share < options.fragmentationThreshold
            // A pack that was sealed for its age can be mostly header and footer, and so would its copy be.
            if bucket != nil, !Self.hasDeadBytes(row, length: row.length) { isFragmented = false }
            // A pack that was shrunk has no footer, so it can be shorter than needed and still hold a dead chunk.
            let hasDead = erases ? row.length != Self.neededLength(row) : Self.hasDeadBytes(row, length: row.length)
            if let thoroughUpTo { isFragmented = row.number <= thoroughUpTo && hasDead }
            let needsEncryption = row.number <= thoroughUpTo ?? .max && bucket?.needsEncryption(row.number) == true
            if row.liveBytes == 0 || isFragmented || needsEncryption, share < best?.share ?? .infinity { best = (row.number, share) }
        }
        return best?.number ?? (thoroughUpTo == nil ? smallPackToMerge(among: sealed) : nil)
    }

    /// Each pack is an object that every inventory lists. All small ones are merged in one round, because a single one would only
    /// become another small pack.
    private func smallPackToMerge(among sealed: [PackRow]) -> UInt64? {
        guard let limits = bucket?.options.smallPacks else { return nil }
        let small = sealed.filter { $0.length < min(limits.bytes, UInt64(options.packSize) / 4) }.map(\.number)
        if small.count >= limits.count { mergingUpTo = small.max() ?? 0 }
        return small.filter { $0 <= mergingUpTo }.min()
    }

    /// Whether a thorough compaction rewrites the pack. The header and the footer do not count as dead.
    private static func hasDeadBytes(_ row: PackRow, length: UInt64) -> Bool { length > neededLength(row) + length / thoroughDivisor }

    private static func neededLength(_ row: PackRow) -> UInt64 {
        row.liveBytes + UInt64(PackHeader.size + PackFooter.size(entries: row.liveChunks))
    }

    /// Closes the pack that is being written where most of it is dead, so that its space comes back too.
    private func sealHollow(_ thoroughUpTo: UInt64?, erases: Bool) throws(StorageError) {
        guard let written = writer.withLock({ active }), let row = try index.packs().first(where: { $0.number == written.number })
        else { return }
        // The index's length leaves out what compaction has moved there last.
        let (number, length) = (written.number, max(row.length, state.withLock { written.syncedTail }))
        if let thoroughUpTo {
            let hasDead = erases ? length > row.liveBytes + UInt64(PackHeader.size) : Self.hasDeadBytes(row, length: length)
            guard number <= thoroughUpTo, hasDead else { return }
        } else {
            // If the header counted as dead, each copy of a tiny chunk would be sealed alone, and merged again without end.
            let needed = row.liveBytes + UInt64(PackHeader.size)
            guard length > needed, length - needed >= options.hollowBytes,
                Double(row.liveBytes) / Double(length) < options.fragmentationThreshold
            else { return }
        }
        writer.lock()
        defer { writer.unlock() }
        guard let pack = active, pack.number == number else { return }
        try seal(pack)
    }

    /// Bytes that may be copied now, if the pack's live chunks need more; nil if they fit. Half of the free space is left to the
    /// log and the index. A store without a reserve does not watch free space, and one with a bucket evicts instead.
    private func limitedRoom(forCopying number: UInt64) throws(StorageError) -> Int? {
        guard options.reserveBytes > 0, bucket == nil else { return nil }
        let room = try system.space(directory).free / 2
        guard room < options.packSize, let row = try index.packs().first(where: { $0.number == number }), row.liveBytes > room
        else { return nil }
        return Int(room)
    }

    /// Compacts a pack on a nearly full disk: moves the last live frames out and truncates the pack behind those that remain, so
    /// each step returns the space that it takes. Returns false if it made no progress.
    private func shrink(_ number: UInt64, _ file: File, room: Int, budget: Int, _ step: inout CompactionStep) throws(StorageError) -> Bool {
        guard !state.withLock({ unindexed.contains { $0.location.pack == number } }) else { return false }
        var moving: [(id: ChunkID, location: ChunkLocation)] = []
        var bytes = 0
        for row in try index.rows(inPack: number).reversed() {
            guard bytes < budget, bytes + row.location.frameSize <= room else { break }
            bytes += row.location.frameSize
            moving.append(row)
        }
        var cursor = CompactionCursor(pack: number, frames: Array(moving.reversed()))
        step.copiedBytes += try copy(&cursor, budget: .max)
        let remaining = try index.rows(inPack: number)
        if try holdsQuarantined(number) { return true }
        guard let end = remaining.last?.location.end else { return try retire(number, &step) }
        let size = try file.size()
        guard end < size else {
            step.isOutOfSpace = true
            return false
        }
        // The index must not name the old places after a crash. If the truncation is lost, the next open scans the rest again.
        try index.seal(number, length: end)
        try index.checkpoint()
        let writable = try files.writer(number)
        try writable.truncate(to: end)
        try writable.sync()
        step.freedBytes += size - end
        state.withLock { freedBytes += size - end }
        return true
    }

    /// Copies live frames as they are, verified, and moves their rows.
    private func copy(_ cursor: inout CompactionCursor, budget: Int) throws(StorageError) -> Int {
        guard var file = try reader(cursor.pack) else { return 0 }
        var moves: [(id: ChunkID, from: ChunkLocation, to: ChunkLocation)] = []
        var last = StageTicket.durable
        var copied = 0
        while cursor.next < cursor.frames.count, copied < budget {
            let (id, from) = cursor.frames[cursor.next]
            cursor.next += 1
            guard let row = try index.lookup(id), row.isSame(as: from) else { continue }
            guard let bytes = try verifiedFrame(id, at: from, in: &file) else { continue }
            let ticket = try bytes.withBytes { buffer throws(StorageError) in
                let frame = NewFrame(
                    id: id, head: Array(bytes[..<ChunkFrame.headerSize]),
                    payload: buffer.part(ChunkFrame.headerSize, Int(from.storedLength)))
                return try withBacklogSpace(for: [frame]) { () throws(StorageError) in
                    writer.lock()
                    defer { writer.unlock() }
                    return try write([frame], usingReserve: true) { moved, to in moves.append((moved, from, to)) }
                }
            }
            last = try last.merged(with: ticket)
            copied += from.frameSize
        }
        try sync(through: last)
        try index.relocate(moves)
        state.withLock { movedBytes += UInt64(copied) }
        return copied
    }

    /// Reads a frame, or quarantines its chunk and returns nil. If a cached copy is corrupt, `file` becomes the one in the bucket.
    private func verifiedFrame(_ id: ChunkID, at place: ChunkLocation, in file: inout File, mayBeCached: Bool = true)
        throws(StorageError) -> [UInt8]?
    {
        let bytes = try file.readIfReadable(at: place.offset, count: ChunkFrame.headerSize + Int(place.storedLength))
        if let bytes, bytes.withUnsafeBytes({ (try? ChunkFrame(verifying: $0)) != nil }) { return bytes }
        if mayBeCached, let original = uncachedReader(place.pack) {
            file = original
            return try verifiedFrame(id, at: place, in: &file, mayBeCached: false)
        }
        try setApart(id, at: place, because: bytes == nil ? Self.unreadable : "its frame does not match its checksum")
        return nil
    }

    private func holdsQuarantined(_ number: UInt64) throws(StorageError) -> Bool { try index.packsWithQuarantinedChunks().contains(number) }

    /// Removes a pack in which nothing lives; false where something still does.
    private func retire(_ number: UInt64, _ step: inout CompactionStep) throws(StorageError) -> Bool {
        guard !state.withLock({ unindexed.contains { $0.location.pack == number } }) else { return false }
        guard let row = try index.packs().first(where: { $0.number == number }), row.liveChunks == 0 else { return false }
        // After the count of live chunks, since a reader can quarantine one at any time.
        guard try !holdsQuarantined(number) else { return false }
        if options.mutant != .packRetiredEarly { try index.checkpoint() }
        let size = try reader(number)?.size() ?? 0
        try removePack(number)
        _ = try index.drop(pack: number, scanningRows: false)
        step.freedBytes += size
        state.withLock { freedBytes += size }
        step.removedPacks += 1
        return true
    }
}
