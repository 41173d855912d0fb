import FileAPI
import Foundation
import Glibc
import NIOCore
import Synchronization
import Testing

@testable import FUSEMount

/// A page that is read while a write to it is in flight must not outlive that write.
@Suite struct CachedWriteTests {
    private final class Invalidations: Sendable { let ranges = Mutex<[Range<UInt64>]>([]) }

    private static let page = PageTraffic.pageSize
    private let writer: Int32 = 100
    private let reader: Int32 = 200
    private let file = FileOfBytes([UInt8](repeating: 1, count: 4 * Int(page)))
    private let invalidations = Invalidations()
    private let mount: MountedFiles
    private let number: UInt64
    private let open: UInt64

    init() async throws {
        mount = MountedFiles(endpoint: file, options: MountOptions(kind: .nfs, source: "nfs/test"))
        number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        open = try await mount.open(number, flags: O_RDWR).handle
        mount.kernel.notify.set { [invalidations] _, what in
            if case .pages(let range) = what { invalidations.ranges.withLock { $0.append(range) } }
        }
    }

    private func admit(_ byte: UInt8, _ range: Range<UInt64>, _ source: KernelWrite.Source = .cached) -> KernelWrite {
        var write = KernelWrite(
            number: number, open: open, offset: range.lowerBound, bytes: ByteBuffer(repeating: byte, count: range.count), source: source,
            appends: false, thread: writer)
        #expect(!mount.pages.admit(&write))
        return write
    }

    private func read(page index: UInt64, by thread: Int32) {
        mount.pages.beginPageRead(number, offset: index * Self.page, length: Int(Self.page), thread: thread)?.isAnswered.end()
    }

    private func invalidated(byWriting range: Range<UInt64>) async throws -> [Range<UInt64>] {
        _ = try await mount.pages.perform(admit(2, range))
        return invalidations.ranges.withLock { exchange(&$0, with: []) }
    }

    @Test func onlyPagesThatAnotherThreadHasReadSinceTheLastWriteAreInvalidated() async throws {
        let page = Self.page
        read(page: 0, by: writer)
        read(page: 3, by: reader)
        #expect(try await invalidated(byWriting: 10..<20) == [])
        read(page: 1, by: reader)
        #expect(try await invalidated(byWriting: 10..<3 * page) == [page..<2 * page])
        #expect(try await invalidated(byWriting: 10..<3 * page) == [])
        read(page: 0, by: reader)
        mount.pages.invalidatingPages(of: number) {}
        #expect(try await invalidated(byWriting: 10..<20) == [])
        mount.pages.invalidatingPages(of: number) { read(page: 0, by: reader) }
        #expect(try await invalidated(byWriting: 10..<20) == [0..<page])
    }

    @Test func readsFromBeforeTheWriteBeganAreIgnored() async throws {
        for (thread, expected) in [(writer, []), (reader, [0..<Self.page])] {
            read(page: 0, by: reader)
            mount.pages.didRequestSecurityLabel(of: number, thread: thread)
            #expect(try await invalidated(byWriting: 10..<20) == expected)
        }
        mount.pages.didRequestSecurityLabel(of: number, thread: writer)
        read(page: 0, by: reader)
        #expect(try await invalidated(byWriting: 10..<20) == [0..<Self.page])
    }

    @Test func thePagesOfARefusedWriteAreInvalidated() async throws {
        let key = LockKey(node: number, kind: .file, owner: 1)
        try await mount.lock(key, through: open, LockRange(start: 0, length: .max), exclusive: true)
        file.state.withLock { $0.refusal = .quotaExceeded }
        await #expect(throws: FileFailure.self) { try await mount.pages.perform(admit(2, 10..<20)) }
        #expect(invalidations.ranges.withLock { $0 } == [0..<Self.page])
    }

    @Test func manyReadsAreNotForgotten() async throws {
        read(page: 0, by: reader)
        for _ in 0..<3 * PageTraffic.readsMax { read(page: 3, by: writer) }
        #expect(try await invalidated(byWriting: 10..<20) == [0..<Self.page])
    }

    @Test(arguments: [false, true]) func aStalePageThatIsWrittenBackDoesNotUndoTheWrite(isReadAfterArrival: Bool) async throws {
        if !isReadAfterArrival { read(page: 0, by: reader) }
        let write = admit(2, 10..<20)
        if isReadAfterArrival { read(page: 0, by: reader) }
        // The invalidation makes the kernel write back the page, which a mapping has filled with threes.
        mount.kernel.notify.set { _, _ in _ = try? await mount.pages.perform(admit(3, 0..<Self.page, .writeback)) }
        _ = try await mount.pages.perform(write)
        mount.kernel.notify.set { _, _ in }
        try await mount.flush(number)
        let expected = [UInt8](repeating: 3, count: 10) + [UInt8](repeating: 2, count: 10) + [3]
        #expect(file.state.withLock { Array($0.bytes[...20]) } == expected)
    }

    @Test func anEarlierWritebackIsAppliedFirst() async throws {
        let writeback = admit(3, 0..<Self.page, .writeback)
        let write = admit(2, 10..<20)
        let writing = Task.immediate { try await mount.pages.perform(write) }
        _ = try await mount.pages.perform(writeback)
        _ = try await writing.value
        try await mount.flush(number)
        #expect(file.state.withLock { Array($0.bytes[9...10]) } == [3, 2])
    }

    /// `isOver`: before Linux 6.16, an invalidation ends although a writeback of the stale page is still queued.
    @Test(.timeLimit(.minutes(1)), arguments: [false, true], [false, true])
    func aLateWritebackDoesNotUndoTheWriteUntilThePageIsReadAgain(isOver: Bool, isReadAgain: Bool) async throws {
        let unlocked = Flight()
        defer { unlocked.end() }
        mount.kernel.notify.set { _, _ in
            InvalidatingThread.current?.isBlocked.set { true }
            if !isOver { await unlocked.wait() }
        }
        read(page: 0, by: reader)
        #expect(try await mount.pages.perform(admit(2, 10..<20)) == 10)
        // Another page says nothing about this one.
        read(page: 1, by: reader)
        _ = try await mount.pages.perform(admit(2, Self.page..<Self.page + 1))
        if isReadAgain { read(page: 0, by: reader) }
        _ = try await mount.pages.perform(admit(3, 0..<Self.page, .writeback))
        try await mount.flush(number)
        #expect(file.state.withLock { $0.bytes[10] } == (isReadAgain ? 3 : 2))
    }

    @Test(.timeLimit(.minutes(1))) func aWriteWaitsForAnInvalidationThatIsOnlyLate() async throws {
        let (checks, checked) = AsyncStream.makeStream(of: Void.self)
        mount.kernel.notify.set { [invalidations] _, _ in
            InvalidatingThread.current?.isBlocked.set {
                checked.yield()
                return false
            }
            for await _ in checks.prefix(2) {}
            invalidations.ranges.withLock { $0.append(0..<Self.page) }
        }
        read(page: 0, by: reader)
        #expect(try await invalidated(byWriting: 10..<20) == [0..<Self.page])
    }

    @Test(.timeLimit(.minutes(1))) func aThreadIsBlockedOnlyWhileItSleeps() async throws {
        let (running, sleeping, wake) = (InvalidatingThread(), InvalidatingThread(), DispatchSemaphore(value: 0))
        running.begin()
        #expect(running.isBlocked.function?() == false)
        defer { wake.signal() }
        Thread.detachNewThread {
            sleeping.begin()
            wake.wait()
        }
        while sleeping.isBlocked.function?() != true { try await Task.sleep(for: .milliseconds(1)) }
    }
}
