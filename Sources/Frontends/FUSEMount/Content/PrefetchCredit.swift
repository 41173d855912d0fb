/// The bytes that a mount may fetch beyond what the kernel has requested.
///
/// A request that was prefetched earns 1.5 times its size, so correct predictions grow. Any other request earns a quarter of its size,
/// which lets prefetching start again. A mount therefore fetches at most 1.5 times what is requested, plus the initial credit. The kernel
/// requests up to twice what it would of a local disk (`MountOptions.kernelReadahead`).
///
/// Together, that keeps a mount within three times the bytes that a local disk would read (Tests/MountTests/test_readahead.py). For records
/// of just over 1 MiB some kernels request that much by themselves, so `ScatteredReads` adds nothing unless the link is slow. The credit
/// does not cover a network file system's reads between writes to the same file, nor whole chunks that a node or a disk cache fetches.
struct PrefetchCredit {
    private(set) var bytes: Int
    private let limit: Int

    init(initial: Int, limit: Int) { (bytes, self.limit) = (initial, limit) }

    mutating func earn(hit: Int = 0, missed: Int = 0) { bytes = min(limit, bytes + hit * 3 / 2 + missed / 4) }

    /// Returns false, and spends nothing, if the credit is too small.
    mutating func spend(_ amount: Int) -> Bool {
        guard amount <= bytes else { return false }
        bytes -= amount
        return true
    }
}
