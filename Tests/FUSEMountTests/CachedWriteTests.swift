import FileAPI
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
        mount.notify.set { [invalidations] _, what in
            if case .pages(let range) = what { invalidations.ranges.withLock { $0.append(range) } }
        }
    }

    private func admit(_ byte: UInt8, _ range: Range<UInt64>, _ source: KernelWrite.Source = .cached) -> KernelWrite {
        var write = KernelWrite(
            number: number, open: open, offset: range.lowerBound, bytes: ByteBuffer(repeating: byte, count: range.count), source: source,
            appends: false, thread: writer)
        #expect(!mount.admit(&write))
        return write
    }

    private func read(page index: UInt64, by thread: Int32) {
        mount.beginPageRead(number, offset: index * Self.page, length: Int(Self.page), thread: thread)?.isAnswered.end()
    }

    private func invalidated(byWriting range: Range<UInt64>) async throws -> [Range<UInt64>] {
        _ = try await mount.perform(admit(2, range))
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
        mount.invalidatingPages(of: number) {}
        #expect(try await invalidated(byWriting: 10..<20) == [])
        mount.invalidatingPages(of: number) { read(page: 0, by: reader) }
        #expect(try await invalidated(byWriting: 10..<20) == [0..<page])
    }

    @Test func readsFromBeforeTheWriteBeganAreIgnored() async throws {
        for (thread, expected) in [(writer, []), (reader, [0..<Self.page])] {
            read(page: 0, by: reader)
            mount.didRequestSecurityLabel(of: number, thread: thread)
            #expect(try await invalidated(byWriting: 10..<20) == expected)
        }
        mount.didRequestSecurityLabel(of: number, thread: writer)
        read(page: 0, by: reader)
        #expect(try await invalidated(byWriting: 10..<20) == [0..<Self.page])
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
        mount.notify.set { _, _ in _ = try? await mount.perform(admit(3, 0..<Self.page, .writeback)) }
        _ = try await mount.perform(write)
        mount.notify.set { _, _ in }
        try await mount.flush(number)
        let expected = [UInt8](repeating: 3, count: 10) + [UInt8](repeating: 2, count: 10) + [3]
        #expect(file.state.withLock { Array($0.bytes[...20]) } == expected)
    }

    @Test func anEarlierWritebackIsAppliedFirst() async throws {
        let writeback = admit(3, 0..<Self.page, .writeback)
        let write = admit(2, 10..<20)
        let writing = Task.immediate { try await mount.perform(write) }
        _ = try await mount.perform(writeback)
        _ = try await writing.value
        try await mount.flush(number)
        #expect(file.state.withLock { Array($0.bytes[9...10]) } == [3, 2])
    }

    /// An invalidation that does not end looks the same as one that waits for the writer's page lock.
    @Test(.timeLimit(.minutes(1)), arguments: [false, true]) func aLateInvalidationStillProtectsTheWrite(isReadAgain: Bool) async throws {
        let unlocked = Flight()
        defer { unlocked.end() }
        mount.notify.set { _, _ in await unlocked.wait() }
        read(page: 0, by: reader)
        #expect(try await mount.perform(admit(2, 10..<20)) == 10)
        if isReadAgain { read(page: 0, by: reader) }
        _ = try await mount.perform(admit(3, 0..<Self.page, .writeback))
        try await mount.flush(number)
        #expect(file.state.withLock { $0.bytes[10] } == (isReadAgain ? 3 : 2))
    }

    @Test func aMisplacedAppendInvalidatesOnlyWhileTheKernelMayHavePages() {
        #expect(!mount.didMisplaceAppend(open, offset: 4 * Self.page - 5, length: 5))
        #expect(mount.didMisplaceAppend(open, offset: 0, length: 5))
        mount.invalidatingPages(of: number) {}
        #expect(!mount.didMisplaceAppend(open, offset: 0, length: 5))
        read(page: 0, by: reader)
        #expect(mount.didMisplaceAppend(open, offset: 0, length: 5))
    }
}
