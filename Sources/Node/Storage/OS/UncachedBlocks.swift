import Glibc

/// Appends to a file past the system's cache (O_DIRECT, open(2)), which takes whole blocks from aligned memory only. The block in which the
/// file's content ends is written again with what it had, as the system would write its page again, and the last one is filled up with zeros.
/// One thread at a time.
///
/// Preallocating zeros ahead of the tail is not worthwhile: it gains little and writes every byte twice.
final class UncachedBlocks {
    static let size = 4_096

    private var memory = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    /// Where the last append ended. What it put into its last block is at the front of `memory`.
    private var end: (path: String, offset: UInt64)?

    deinit { memory.deallocate() }

    /// In huge pages where the system has some: of small ones a request to the disk takes only so many, and each is pinned by itself.
    static func allocate(_ count: Int) -> UnsafeMutableRawBufferPointer {
        let huge = 2 << 20
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: (count + huge - 1) / huge * huge, alignment: huge)
        madvise(memory.baseAddress, memory.count, MADV_HUGEPAGE)
        // The allocator may have used it before, in small pages.
        madvise(memory.baseAddress, memory.count, MADV_DONTNEED)
        return memory
    }

    /// Afterwards the file may go on to the end of their last block, also where it fails.
    func append(_ parts: [UnsafeRawBufferPointer], to file: File, at offset: UInt64) throws(StorageError) {
        let lead = Int(offset % UInt64(Self.size))
        let count = parts.reduce(lead) { $0 + $1.count }
        let whole = (count + Self.size - 1) / Self.size * Self.size
        var hasLead = end.take().map { $0 == (file.path, offset) } ?? false
        if memory.count < whole {
            memory.deallocate()
            memory = Self.allocate(whole)
            hasLead = false
        }
        if !hasLead, try file.read(at: offset - UInt64(lead), into: UnsafeMutableRawBufferPointer(rebasing: memory[..<lead])) < lead {
            throw .corrupt(path: file.path, offset: offset, what: "the file was truncated while it was being written")
        }
        var place = lead
        for part in parts {
            UnsafeMutableRawBufferPointer(rebasing: memory[place...]).copyMemory(from: part)
            place += part.count
        }
        memory[count..<whole].initializeMemory(as: UInt8.self, repeating: 0)
        try file.writeDirect(UnsafeRawBufferPointer(rebasing: memory[..<whole]), at: offset - UInt64(lead))
        memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: memory[count - count % Self.size..<count]))
        end = (file.path, offset + UInt64(count - lead))
    }
}
