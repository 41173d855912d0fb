import FileAPI
import NIOCore
import Synchronization

// Invariant: when a write through the page cache returns, every page that the kernel has of that range contains it, and no writeback has
// undone it. `PageTraffic` explains how a page can miss a write.

extension MountedFiles {
    /// How long a write waits for the invalidation of a page that its own thread may have locked.
    private static let lockedPageTimeout = Duration.milliseconds(100)
    /// How long it waits for other pages. Its thread has locked none of them, unless the kernel caches the file in larger folios.
    private static let unlockedPageTimeout = Duration.seconds(5)

    @discardableResult
    private func traffic<Result: Sendable>(_ number: UInt64, _ body: (inout PageTraffic) -> Result) -> Result? {
        state.withLock { $0.traffic(number, body) }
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
        if write.source == .cached, state.withLock({ $0.files[write.open]?.isDirect == true }) { write.source = .direct }
        let isContended = traffic(write.number) { traffic -> Bool in
            if write.source == .writeback { write.transfer = traffic.beginWriteback(&write) }
            guard write.source == .cached else { return false }
            traffic.beginWrite(write)
            return traffic.suspectPages != nil
        }
        guard isContended != true, writeToNewFile(write.open, offset: write.offset, write.bytes, appends: write.appends) else {
            return false
        }
        finish(write)
        return true
    }

    /// Returns the number of bytes written.
    func perform(_ request: KernelWrite) async throws(FileFailure) -> UInt32 {
        defer { finish(request) }
        let number = request.number
        // An earlier writeback must not be applied after this write.
        if request.source == .cached { await awaitTransfers(number, in: request.pages) }
        let count = try await write(request.open, offset: request.offset, request.bytes, appends: request.appends)
        if request.source == .direct, request.appends { await invalidateOutgrownPages(number) }
        guard request.source == .cached else { return count }
        if request.appends, didMisplaceAppend(request.open, offset: request.offset, length: count) {
            // The whole file, so that the next append finds no page and does not wait.
            await startInvalidation(number, .content).wait(atMost: Self.lockedPageTimeout)
        } else if let suspects = traffic(number, { $0.suspectPages }) ?? nil {
            // Reads that begin from here on contain the write.
            await invalidate(suspects, after: request)
        }
        return count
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
    /// a page is not stale, but its invalidation blocks. FUSE does not report which case applies, so that wait has a short limit.
    private func invalidate(_ suspects: Range<UInt64>, after write: KernelWrite) async {
        let lastPage = write.pages.upperBound - PageTraffic.pageSize
        let fillsLastPage = write.offset <= lastPage && write.range.upperBound == write.pages.upperBound
        let split = fillsLastPage ? suspects.upperBound : min(suspects.upperBound, lastPage)
        let parts = [(suspects.lowerBound..<split, Self.unlockedPageTimeout), (split..<suspects.upperBound, Self.lockedPageTimeout)]
        for (range, timeout) in parts where !range.isEmpty {
            await awaitTransfers(write.number, in: range)
            let done = startInvalidation(write.number, .pages(range))
            // A page that is being read or written back is locked for that, not by the writer.
            while !done.isOver, !Task.isCancelled {
                await done.wait(atMost: timeout)
                guard !done.isOver, await awaitTransfers(write.number, in: range) else { break }
            }
            if !done.isOver { traffic(write.number) { $0.protectWrite(until: done) } }
        }
    }

    /// The invalidation continues after its caller has stopped waiting.
    private func startInvalidation(_ number: UInt64, _ what: Staleness) -> Flight {
        let done = Flight()
        Task.immediate {
            await self.notify.function?(number, what)
            done.end()
        }
        return done
    }
}

extension MountedFiles.State {
    /// Nil unless the file is open for writing.
    fileprivate mutating func traffic<Result>(_ number: UInt64, _ body: (inout PageTraffic) -> Result) -> Result? {
        nodes.update(number) { $0.writer == nil ? nil : body(&$0.use.traffic) } ?? nil
    }
}
