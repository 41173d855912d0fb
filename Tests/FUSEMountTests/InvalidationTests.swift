import Foundation
import Synchronization
import Testing

@testable import FUSEMount

/// Invalidations that block in the kernel must take few threads, and none that a reply needs.
@Suite(.timeLimit(.minutes(1))) struct InvalidationTests {
    /// Blocks the invalidations of the nodes from `firstLocked` on, until `unlock`.
    private final class Kernel: Sendable {
        static let firstLocked: UInt64 = 100

        private let begun = Mutex<[KernelCache.Staleness]>([])
        private let lock = DispatchSemaphore(value: 0)

        var sent: [KernelCache.Staleness] { begun.withLock { $0 } }

        func send(_ number: UInt64, _ what: KernelCache.Staleness) {
            guard number >= Self.firstLocked else { return }
            begun.withLock { $0.append(what) }
            lock.wait()
            lock.signal()
        }

        func unlock() { lock.signal() }

        func waitUntilBlocked(_ count: Int) async throws {
            while sent.count < count { try await Task.sleep(for: .milliseconds(1)) }
        }
    }

    private let kernel: Kernel
    private let queue: InvalidationQueue

    init() {
        let kernel = Kernel()
        self.kernel = kernel
        queue = InvalidationQueue { number, what in kernel.send(number, what) }
    }

    /// The invalidation is queued when this returns.
    private func start(_ number: UInt64, _ what: KernelCache.Staleness) -> Task<Void, Never> {
        Task.immediate { [queue] in await queue.invalidate(number, what) }
    }

    private static func name(_ index: Int) -> KernelCache.Staleness { .name(Array("file-\(index)".utf8)) }

    @Test func aLockedDirectoryTakesOneThread() async throws {
        defer { kernel.unlock() }
        let blocked = (0..<500).map { start(Kernel.firstLocked, Self.name($0)) }
        try await kernel.waitUntilBlocked(1)
        await queue.invalidate(1, Self.name(0))
        #expect(kernel.sent.count == 1)
        kernel.unlock()
        for task in blocked { await task.value }
        #expect(kernel.sent == (0..<500).map { Self.name($0) })
    }

    /// A lookup holds its directory's lock while it waits for an invalidation of content, and a write holds a page's.
    @Test func aKindWhoseThreadsAreAllBlockedDelaysNoOther() async throws {
        defer { kernel.unlock() }
        let limits = InvalidationQueue.threadLimits
        let kinds: [(what: KernelCache.Staleness, limit: Int)] = [
            (Self.name(0), limits.names), (.content, limits.content), (.pages(0..<4_096), limits.pages), (.attributes, limits.attributes),
        ]
        var blocked: [Task<Void, Never>] = []
        var threads = 0
        for (what, limit) in kinds {
            await queue.invalidate(1, what)
            for offset in UInt64(0)..<200 { blocked.append(start(Kernel.firstLocked + offset, what)) }
            threads += limit
            try await kernel.waitUntilBlocked(threads)
        }
        #expect(kernel.sent.count == threads)
        kernel.unlock()
        for task in blocked { await task.value }
        #expect(kernel.sent.count == blocked.count)
    }

    @Test func callersShareAQueuedInvalidationButNotARunningOne() async throws {
        defer { kernel.unlock() }
        let first = start(Kernel.firstLocked, .content)
        try await kernel.waitUntilBlocked(1)
        let later = (0..<100).map { _ in start(Kernel.firstLocked, .content) }
        kernel.unlock()
        for task in later {
            await task.value
            #expect(kernel.sent == [.content, .content])
        }
        await first.value
    }

    @Test func queuedRangesOfAFileMerge() async throws {
        defer { kernel.unlock() }
        let limit = InvalidationQueue.threadLimits.pages
        var blocked: [Task<Void, Never>] = []
        for count in 1...limit {
            blocked.append(start(Kernel.firstLocked, .pages(0..<4_096)))
            try await kernel.waitUntilBlocked(count)
        }
        blocked.append(start(Kernel.firstLocked, .pages(16_384..<20_480)))
        blocked.append(start(Kernel.firstLocked, .pages(4_096..<8_192)))
        kernel.unlock()
        for task in blocked { await task.value }
        #expect(kernel.sent.count == limit + 1)
        #expect(kernel.sent.last == .pages(4_096..<20_480))
    }

    @Test func aNameThatManyListingsMissIsQueuedOnce() async throws {
        let mount = MountedFiles(endpoint: FileOfBytes([1]), options: MountOptions(kind: .nfs, source: "nfs/test"))
        let unlocked = Flight()
        let (sent, send) = AsyncStream.makeStream(of: KernelCache.Staleness.self)
        mount.kernel.notify.set { _, what in
            await unlocked.wait()
            send.yield(what)
        }
        func expire(_ name: UInt8) { mount.kernel.expireInBackground([Place(parent: NodeTable.root, name: [name])], of: 2, asked: 1) }
        expire(1)
        for _ in 0..<100 { expire(2) }
        unlocked.end()
        var seen: [KernelCache.Staleness] = []
        for await what in sent.prefix(3) {
            seen.append(what)
            if seen.count == 2 { expire(3) }
        }
        #expect(seen == [.name([1]), .name([2]), .name([3])])
    }
}
