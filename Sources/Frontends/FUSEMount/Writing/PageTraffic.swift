import Glibc
import NIOCore

/// The READ and writeback requests of one file that may have raced with a write through the page cache.
///
/// The kernel copies a write into its pages, unlocks them, and only then sends WRITE (`fuse_fill_write_pages` in fs/fuse/file.c). If a page
/// is invalidated and read again in between, the new page lacks the write: programs read old bytes, and a shared mapping writes them back.
///
/// The kernel runs one such write per file at a time. A stale page therefore comes from a READ that another thread caused after the
/// previous write was answered.
///
/// A store through a mapping to the same bytes during the write is overwritten.
struct PageTraffic {
    static let pageSize = UInt64(getpagesize())
    /// More reads than this are merged into one range.
    static let readsMax = 32
    /// The latest writes that are protected from stale writebacks. Each keeps its bytes in memory.
    static let protectedMax = 16

    /// A READ or a writeback that has not been answered.
    struct Transfer {
        let range: Range<UInt64>
        let isAnswered = Flight()
    }

    private struct Read {
        let range: Range<UInt64>
        /// 0 if it is unknown, or if several threads have read.
        let thread: Int32
        /// `fills` when it arrived.
        let order: UInt64
    }

    /// A write whose stale pages the kernel may still write back.
    private struct Protected {
        let write: KernelWrite
        var pages: RangeSet<UInt64>
        let invalidation: Flight
    }

    private var reads: [Read] = []
    private var transfers: [Transfer] = []
    /// Counts the requests that can fill a page.
    private var fills: UInt64 = 0
    /// A thread that was not yet writing when `fills` had this value.
    private var nextWriter: (thread: Int32, order: UInt64)?
    private var current: KernelWrite?
    private var protected: [Protected] = []

    /// The whole pages that hold these bytes.
    static func pages(_ offset: UInt64, _ length: Int) -> Range<UInt64> {
        offset / pageSize * pageSize..<(offset + UInt64(length) + pageSize - 1) / pageSize * pageSize
    }

    // MARK: Transfers

    mutating func beginRead(_ range: Range<UInt64>, by thread: Int32) -> Transfer {
        didFillPages()
        unprotect(range) { _ in true }
        if let last = reads.last, last.thread == thread, last.range.upperBound == range.lowerBound {
            reads[reads.count - 1] = Read(range: last.range.covering(range), thread: thread, order: fills)
        } else if reads.count < Self.readsMax {
            reads.append(Read(range: range, thread: thread, order: fills))
        } else {
            let thread = reads.allSatisfy { $0.thread == thread } ? thread : 0
            reads = [Read(range: reads.reduce(range) { $0.covering($1.range) }, thread: thread, order: fills)]
        }
        return begin(range)
    }

    /// Applies to `writeback` the writes that its pages may lack.
    mutating func beginWriteback(_ writeback: inout KernelWrite) -> Transfer {
        for entry in protected { for pages in entry.pages.ranges { writeback.apply(entry.write, within: pages) } }
        if let current, suspectPages != nil { writeback.apply(current, within: current.pages) }
        return begin(writeback.range)
    }

    private mutating func begin(_ range: Range<UInt64>) -> Transfer {
        let transfer = Transfer(range: range)
        transfers.removeAll { $0.isAnswered.isOver }
        transfers.append(transfer)
        return transfer
    }

    func transfers(in range: Range<UInt64>) -> [Transfer] { transfers.filter { $0.range.overlaps(range) && !$0.isAnswered.isOver } }

    // MARK: Writes

    /// Call for any request that shows that `thread` has not begun to copy a write.
    mutating func mayWriteNext(_ thread: Int32) { if thread != 0 { nextWriter = (thread, fills) } }

    mutating func beginWrite(_ write: KernelWrite) {
        unprotect(write.pages) { $0.invalidation.isOver || $0.write.range.overlaps(write.range) }
        current = write
    }

    /// The pages that may lack the write in progress. Reads of the writing thread began before its write.
    var suspectPages: Range<UInt64>? {
        guard let current else { return nil }
        let (written, thread) = (current.pages, current.thread)
        let since = nextWriter.flatMap { $0.thread == thread ? $0.order : nil } ?? 0
        return reads.reduce(nil) { found, read in
            guard read.order > since, read.range.overlaps(written), read.thread != thread || thread == 0 else { return found }
            let shared = read.range.clamped(to: written)
            return found?.covering(shared) ?? shared
        }
    }

    /// Keeps applying the write in progress to writebacks of `pages`, also after its reply. Call before `invalidation` begins.
    ///
    /// The end of the invalidation proves nothing: before Linux 6.16 it does not wait for a writeback that is queued in the kernel.
    mutating func protectWrite(in pages: Range<UInt64>, invalidation: Flight) {
        guard let current else { return }
        if protected.count == Self.protectedMax { protected.removeFirst() }
        protected.append(Protected(write: current, pages: RangeSet(pages), invalidation: invalidation))
    }

    /// The kernel reads or writes a page only when its earlier writebacks are answered (`fuse_wait_on_page_writeback`). A mapping needs
    /// one of the two to get a dropped page back, so its later stores are never overwritten.
    private mutating func unprotect(_ pages: Range<UInt64>, where isReplaced: (Protected) -> Bool) {
        for index in protected.indices where isReplaced(protected[index]) { protected[index].pages.remove(contentsOf: pages) }
        protected.removeAll { $0.pages.isEmpty }
    }

    /// Call before the write is answered.
    mutating func endWrite() {
        if let write = current.take(), UInt64(write.bytes.readableBytes) >= Self.pageSize { didFillPages() }
        reads.removeAll(keepingCapacity: true)
    }

    // MARK: Invalidations

    private mutating func didFillPages() { fills += 1 }

    /// Take this before the kernel drops all pages, and pass it to `didInvalidate` afterwards.
    var mark: UInt64 { fills }

    mutating func didInvalidate(since mark: UInt64) {
        guard mark == fills else { return }
        reads.removeAll(keepingCapacity: true)
    }
}

extension Range<UInt64> {
    fileprivate func covering(_ other: Self) -> Self {
        Swift.min(lowerBound, other.lowerBound)..<Swift.max(upperBound, other.upperBound)
    }
}
