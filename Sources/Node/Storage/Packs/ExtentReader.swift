import Chunks
package import Primitives

extension ChunkStore {
    /// Assembles `out.count` bytes of a file from `offset` on. `extents` must be sorted by offset and must not
    /// overlap; where none covers a byte the file has a hole and the byte is zero. Returns the chunks
    /// that are missing, corrupt or in an unreachable bucket, each once, in file order; their bytes in `out` are zero. Fetch them and
    /// read again: a non-empty answer must not be served.
    ///
    /// With `isScan`, whole uncompressed chunks go straight from their packs into `out`, and do not enter the cache.
    package func read(
        _ extents: [Extent], at offset: UInt64, into out: UnsafeMutableRawBufferPointer, isScan: Bool = false
    ) throws(StorageError) -> [ChunkReference] {
        let filled = isScan ? try readInPlace(extents, at: offset, into: out) : []
        return try assemble(extents, at: offset, into: out) { id, place, target throws(StorageError) in
            if !filled.contains(target.baseAddress) { try copy(id, try get(id, isScan: isScan), from: place, into: target) }
        }
    }

    /// Returns the addresses in `out` of the chunks that it has read and verified. It leaves each failure to the ordinary read, which
    /// retries and quarantines.
    private func readInPlace(_ extents: [Extent], at offset: UInt64, into out: UnsafeMutableRawBufferPointer) throws(StorageError)
        -> Set<UnsafeMutableRawPointer?>
    {
        var filled: Set<UnsafeMutableRawPointer?> = []
        var unverified: [(id: ChunkID, bytes: UnsafeMutableRawBufferPointer)] = []
        for extent in extents[firstIndex(in: extents, reaching: offset)...].prefix(while: { $0.end <= offset + UInt64(out.count) }) {
            let id = extent.chunk.id
            guard extent.offset >= offset, extent.chunkOffset == 0, ChecksumTable.covers(Int(extent.length)), !cache.contains(id),
                let location = try locate(id), location.codec == .stored, UInt64(location.rawLength) == extent.length,
                let (file, checksum) = try source(of: id, at: location, isScan: true)
            else { continue }
            let target = UnsafeMutableRawBufferPointer(rebasing: out[Int(extent.offset - offset)..<Int(extent.end - offset)])
            guard (try? file.read(at: location.offset + UInt64(ChunkFrame.headerSize), into: target)) == target.count else { break }
            if let checksum, checksum == CRC64.checksum(UnsafeRawBufferPointer(target)) {
                filled.insert(target.baseAddress)
            } else {
                unverified.append((id, target))
            }
        }
        for start in stride(from: 0, to: unverified.count, by: Self.hashedTogether) {
            let group = unverified[start...].prefix(Self.hashedTogether)
            for (chunk, hash) in zip(group, SHA256.hash(each: group.map { UnsafeRawBufferPointer($0.bytes) })) where hash == chunk.id {
                filled.insert(chunk.bytes.baseAddress)
            }
        }
        cache.countMisses(filled.count)
        return filled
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
        from read: (ChunkID, Int, UnsafeMutableRawBufferPointer) throws(StorageError) -> Void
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
                try read(extent.chunk.id, Int(UInt64(extent.chunkOffset) + (start - extent.offset)), target)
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
