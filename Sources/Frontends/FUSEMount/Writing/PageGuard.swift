import FileAPI
import NIOCore
import Synchronization

/// Takes the kernel's WRITE requests, and keeps its pages consistent with them.
///
/// Invariant: when a write through the page cache returns, every page that the kernel has of that range contains it, and no writeback has
/// undone it. `PageTraffic` explains how a page can miss a write.
final class PageGuard: Sendable {
    /// How often a write checks whether the invalidation of its last page is blocked, which may be by its own thread.
    private static let lockCheckInterval = Duration.milliseconds(100)
    /// The limit of each wait. The writer has locked no other page, unless the kernel caches the file in larger folios.
    private static let timeout = Duration.seconds(5)

    private let writer: FileWriter
    private let inodes: Inodes
    private let kernel: KernelCache
    private let locks: any FileLocks
    /// The files that are open for writing, by node, with the number of those opens.
    private let files = Mutex<[UInt64: (opens: Int, traffic: PageTraffic)]>([:])

    init(_ writer: FileWriter, _ inodes: Inodes, _ kernel: KernelCache, _ locks: any FileLocks) {
        (self.writer, self.inodes, self.kernel, self.locks) = (writer, inodes, kernel, locks)
    }

    func didOpenForWriting(_ number: UInt64) { files.withLock { $0[number, default: (0, PageTraffic())].opens += 1 } }

    func didCloseForWriting(_ number: UInt64) {
        files.withLock { files in
            files[number]?.opens -= 1
            if files[number]?.opens == 0 { files[number] = nil }
        }
    }

    @discardableResult
    private func traffic<Result: Sendable>(_ number: UInt64, _ body: (inout PageTraffic) -> Result) -> Result? {
        files.withLock { files in files.index(forKey: number).map { body(&files.values[$0].traffic) } }
    }

    /// Call on the thread that reads requests, before a READ that fills pages. End the result's `isAnswered` after the reply.
    func beginPageRead(_ number: UInt64, offset: UInt64, length: Int, thread: Int32) -> PageTraffic.Transfer? {
        traffic(number) { $0.beginRead(PageTraffic.pages(offset, length), by: thread) }
    }

    /// The kernel requests `security.capability` just before it copies a write, so earlier reads cannot have raced with that write.
    func didRequestSecurityLabel(of number: UInt64, thread: Int32) { traffic(number) { $0.mayWriteNext(thread) } }

    /// Runs `invalidate`, which drops all pages of a file.
    func invalidatingPages(of number: UInt64, _ invalidate: () -> Void) {
        let mark = traffic(number) { $0.mark }
        invalidate()
        if let mark { traffic(number) { $0.didInvalidate(since: mark) } }
    }

    /// Call on the thread that reads requests. Returns true if the write is complete; otherwise call `perform` or `finish`.
    func admit(_ write: inout KernelWrite) -> Bool {
        if write.source == .writeback { inodes.with { $0.didWriteBack(write.number) } }
        let isContended = traffic(write.number) { traffic -> Bool in
            if write.source == .writeback { write.transfer = traffic.beginWriteback(&write) }
            guard write.source == .cached else { return false }
            traffic.beginWrite(write)
            return traffic.suspectPages != nil
        }
        guard isContended != true, writer.writeToNewFile(write.open, offset: write.offset, write.bytes) else { return false }
        finish(write)
        return true
    }

    /// Returns the number of bytes written.
    func perform(_ write: KernelWrite) async throws(FileFailure) -> UInt32 {
        defer { finish(write) }
        let number = write.number
        // An earlier writeback must not be applied after this write.
        if write.source == .cached { await awaitTransfers(number, in: write.pages) }
        do throws(FileFailure) {
            let confirms = locks.confirmsWrites(to: number)
            try await writer.write(write.open, offset: write.offset, write.bytes, appends: write.appends, confirms: confirms)
        } catch {
            // The program made a writeback's stores long ago, so they count as acknowledged, and it does not get this error.
            inodes.with { if write.source == .writeback { $0.fail(number, error) } else { $0.didReturnFailure(of: number) } }
            // The kernel has copied the refused bytes into its pages already.
            if write.source == .cached { await invalidate(write.pages, after: write, isApplied: false) }
            throw error
        }
        // Reads that begin from here on contain the write.
        if write.source == .cached, let suspects = traffic(number, { $0.suspectPages }) ?? nil { await invalidate(suspects, after: write) }
        return UInt32(write.bytes.readableBytes)
    }

    func finish(_ write: KernelWrite) {
        write.transfer?.isAnswered.end()
        if write.source == .cached { traffic(write.number) { $0.endWrite() } }
    }

    /// Returns false if no transfer was in flight.
    @discardableResult
    private func awaitTransfers(_ number: UInt64, in range: Range<UInt64>) async -> Bool {
        let transfers = traffic(number) { $0.transfers(in: range) } ?? []
        for transfer in transfers { await transfer.isAnswered.wait() }
        return !transfers.isEmpty
    }

    /// The writer holds the lock of its last page until the reply if it wrote only part of that page and the page was not cached. Such
    /// a page is not stale, but its invalidation blocks. So that wait ends once the invalidating thread is seen asleep in the kernel.
    private func invalidate(_ suspects: Range<UInt64>, after write: KernelWrite, isApplied: Bool = true) async {
        let lastPage = write.pages.upperBound - PageTraffic.pageSize
        let fillsLastPage = write.offset <= lastPage && write.range.upperBound == write.pages.upperBound
        let split = fillsLastPage ? suspects.upperBound : min(suspects.upperBound, lastPage)
        for (range, mayBeLocked) in [(suspects.lowerBound..<split, false), (split..<suspects.upperBound, true)] where !range.isEmpty {
            await awaitTransfers(write.number, in: range)
            // The invalidation continues after this task has stopped waiting.
            let (done, thread) = (Flight(), InvalidatingThread())
            if isApplied { traffic(write.number) { $0.protectWrite(in: range, invalidation: done) } }
            Task.immediate { [kernel] in
                await InvalidatingThread.$current.withValue(thread) { await kernel.invalidate(write.number, .pages(range)) }
                done.end()
            }
            var deadline = ContinuousClock.now + Self.timeout
            while !done.isOver, !Task.isCancelled, .now < deadline {
                await done.wait(atMost: Self.lockCheckInterval)
                // A page that is being read or written back is locked for that, not by the writer.
                if !done.isOver, await awaitTransfers(write.number, in: range) {
                    deadline = .now + Self.timeout
                } else if mayBeLocked, thread.isBlocked.function?() == true {
                    break
                }
            }
        }
    }
}
