import Chunks

/// The pack that is appended to. It belongs to whoever holds the store's writer lock, but for
/// `appendedTail`, `syncedTail` and `isBroken`, which belong to whoever holds its state lock.
final class ActivePack {
    private static let writebackBytes: UInt64 = 2 << 20

    let number: UInt64
    let file: File
    var tail: UInt64
    var entries: [PackEntry]
    private var writebackFrom: UInt64
    /// A direct write has filled up its last block: there may be zeros behind the tail.
    private var isPadded = false

    var appendedTail: UInt64
    var syncedTail: UInt64
    /// A sync failed: what lies behind `syncedTail` cannot be trusted, and nothing more goes in here.
    var isBroken = false

    init(number: UInt64, file: File, tail: UInt64, entries: [PackEntry]) {
        self.number = number
        self.file = file
        self.tail = tail
        self.entries = entries
        writebackFrom = tail
        appendedTail = tail
        syncedTail = tail
    }

    /// At the tail, which stays where it is. With `blocks` past the system's cache.
    func write(_ parts: [UnsafeRawBufferPointer], through blocks: UncachedBlocks?) throws(StorageError) {
        do throws(StorageError) {
            guard let blocks else { return try file.write(parts, at: tail) }
            isPadded = true
            try blocks.append(parts, to: file, at: tail)
            writebackFrom = parts.reduce(tail) { $0 + UInt64($1.count) }
        } catch {
            // Half a frame lies behind the tail. The next append overwrites it; cutting it gives its space back.
            try? file.truncate(to: tail)
            throw error
        }
    }

    /// What is to go to the disk now, so that a sync finds little to do: whole pages, for the last one is written to again.
    func takeWriteback() -> (file: File, offset: UInt64, count: Int)? {
        let end = tail - tail % UInt64(UncachedBlocks.size)
        guard end >= writebackFrom + Self.writebackBytes else { return nil }
        defer { writebackFrom = end }
        return (file, writebackFrom, Int(end - writebackFrom))
    }

    /// The file ends at the tail again.
    func cutPadding() throws(StorageError) {
        guard isPadded else { return }
        try file.truncate(to: tail)
        isPadded = false
    }
}
