import Chunks
package import Primitives

extension ChunkStore {
    /// Assembles `out.count` bytes of a file from `offset` on. `extents` must be sorted by offset and must not
    /// overlap; where none covers a byte the file has a hole and the byte is zero. Returns the chunks
    /// that are missing, corrupt or in an unreachable bucket, each once, in file order; their bytes in `out` are zero. Fetch them and
    /// read again: a non-empty answer must not be served.
    ///
    /// Uncompressed chunks go from their packs into `out`, and only the blocks that are needed. They enter the cache when they are read
    /// often, but never with `isScan`.
    package func read(
        _ extents: [Extent], at offset: UInt64, into out: UnsafeMutableRawBufferPointer, isScan: Bool = false
    ) throws(StorageError) -> [ChunkReference] {
        try assemble(extents, at: offset, into: out) { chunk, place, target throws(StorageError) in
            let bypassesCache =
                ChunkChecksum.covers(Int(chunk.length)) && !cache.contains(chunk.id)
                && (isScan || !admission.admits(chunk, reading: target.count))
            if bypassesCache, try readBlocks(chunk, from: place, into: target, isScan: isScan) { return cache.countMisses(1) }
            try copy(chunk.id, try get(chunk.id, isScan: isScan), from: place, into: target)
        }
    }

    /// Returns false unless it has read and verified the bytes. It leaves each failure to the ordinary read, which retries and quarantines.
    private func readBlocks(_ chunk: ChunkReference, from place: Int, into target: UnsafeMutableRawBufferPointer, isScan: Bool)
        throws(StorageError) -> Bool
    {
        let part = place..<place + target.count
        guard let location = try locate(chunk.id), location.codec == .stored, part.upperBound <= location.rawLength,
            let (file, checksum) = try source(of: chunk.id, at: location, isScan: isScan)
        else { return false }
        func read(at offset: Int, into memory: UnsafeMutableRawBufferPointer) -> Bool {
            (try? file.read(at: location.offset + UInt64(ChunkFrame.headerSize + offset), into: memory)) == memory.count
        }
        guard let checksum else {
            guard isScan, part.count == location.rawLength, read(at: 0, into: target) else { return false }
            return SHA256.hash(UnsafeRawBufferPointer(target)) == chunk.id
        }
        let blocks = checksum.blocks(around: part, length: Int(location.rawLength))
        if blocks == part { return read(at: place, into: target) && checksum.matches(UnsafeRawBufferPointer(target), at: place) }
        // Without checksums of its blocks, the chunk is read whole, and is worth keeping.
        guard checksum.values.count > 1 else { return false }
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: blocks.count, alignment: 16)
        defer { memory.deallocate() }
        guard read(at: blocks.lowerBound, into: memory), checksum.matches(UnsafeRawBufferPointer(memory), at: blocks.lowerBound) else {
            return false
        }
        target.copyMemory(from: UnsafeRawBufferPointer(rebasing: memory[(place - blocks.lowerBound)...].prefix(part.count)))
        return true
    }

    /// Copies extents of one chunk into `out`, which holds a file's bytes from `offset` on, and loads the chunk once. Each extent must
    /// overlap `out`. Throws `.missingChunk` or `.corruptChunk`.
    package func read(sharingChunk extents: [Extent], at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError) {
        guard let id = extents.first?.chunk.id else { return }
        let bytes = try get(id)
        for extent in extents {
            let (start, stop) = (max(extent.offset, offset), min(extent.end, offset + UInt64(out.count)))
            let target = UnsafeMutableRawBufferPointer(rebasing: out[Int(start - offset)..<Int(stop - offset)])
            try copy(id, bytes, from: Int(UInt64(extent.chunkOffset) + (start - extent.offset)), into: target)
        }
    }

    func assemble(
        _ extents: [Extent], at offset: UInt64, into out: UnsafeMutableRawBufferPointer,
        from read: (ChunkReference, Int, UnsafeMutableRawBufferPointer) throws(StorageError) -> Void
    ) throws(StorageError) -> [ChunkReference] {
        guard !out.isEmpty else { return [] }
        let end = offset + UInt64(out.count)
        var missing: [ChunkReference] = []
        var position = offset
        for extent in extents[firstIndex(in: extents, reaching: offset)...] {
            guard extent.offset < end else { break }
            let start = max(extent.offset, position)
            let stop = min(extent.end, end)
            guard start < stop else { continue }
            zero(out, from: position - offset, to: start - offset)
            position = stop
            let target = UnsafeMutableRawBufferPointer(rebasing: out[Int(start - offset)..<Int(stop - offset)])
            do throws(StorageError) {
                try read(extent.chunk, Int(UInt64(extent.chunkOffset) + (start - extent.offset)), target)
            } catch {
                switch error {
                case .missingChunk, .corruptChunk, .objectStore:
                    zero(out, from: start - offset, to: stop - offset)
                    if !missing.contains(extent.chunk) { missing.append(extent.chunk) }
                default: throw error
                }
            }
        }
        zero(out, from: position - offset, to: UInt64(out.count))
        return missing
    }

    /// The first extent that ends behind `offset` (binary search).
    private func firstIndex(in extents: [Extent], reaching offset: UInt64) -> Int {
        var low = 0
        var high = extents.count
        while low < high {
            let middle = (low + high) / 2
            if extents[middle].end <= offset { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private func zero(_ out: UnsafeMutableRawBufferPointer, from: UInt64, to: UInt64) {
        guard from < to else { return }
        UnsafeMutableRawBufferPointer(rebasing: out[Int(from)..<Int(to)]).initializeMemory(as: UInt8.self, repeating: 0)
    }
}
