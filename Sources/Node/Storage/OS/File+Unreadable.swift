import Glibc

// Reads that tolerate unreadable sectors. Disks report them as EIO; file systems with checksums also use EBADMSG, EILSEQ and
// EUCLEAN.

extension File {
    /// Unit in which reads fail: the kernel reads whole pages.
    static let blockSize: UInt64 = 4_096

    /// Up to `count` bytes, or nil if the range contains an unreadable sector. A failed read is retried once.
    func readIfReadable(at offset: UInt64, count: Int) throws(StorageError) -> [UInt8]? {
        for _ in 0..<2 {
            do throws(StorageError) {
                return try read(at: offset, count: count)
            } catch {
                guard case .io(_, _, let code) = error, [EIO, EBADMSG, EILSEQ, EUCLEAN].contains(code) else { throw error }
            }
        }
        // If this fails too, the whole file system is unavailable, and the sector is not to blame.
        _ = try size()
        return nil
    }

    /// Up to `count` bytes, with zeros in place of unreadable blocks. Checksums then reject whatever was stored in those blocks.
    func readZeroingUnreadable(at offset: UInt64, count: Int) throws(StorageError) -> (bytes: [UInt8], isIntact: Bool) {
        if let whole = try readIfReadable(at: offset, count: count) { return (whole, true) }
        let end = min(offset + UInt64(count), try size())
        var bytes: [UInt8] = []
        var position = offset
        while position < end {
            let length = Int(min(end - position, Self.blockSize - position % Self.blockSize))
            let block = try readIfReadable(at: position, count: length)
            bytes += block ?? [UInt8](repeating: 0, count: length)
            position += UInt64(length)
        }
        return (bytes, false)
    }
}
