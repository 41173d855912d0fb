import FileAPI
import FileService
import Glibc
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// Requests that a mount of a network file system answers without its node, and when it must not.
@Suite struct SavedRequestTests {
    private let file = FileOfBytes(Array("old".utf8))
    private let mount: MountedFiles
    private let whole = LockRange(start: 0, length: .max)

    init() { mount = Self.makeMount(file, seconds: 3_600) }

    private static func makeMount(_ session: any MountableSession, seconds: Double) -> MountedFiles {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        options.attributeSeconds = seconds
        return MountedFiles(endpoint: session, options: options)
    }

    private func lookUp() async throws -> UInt64 { try await mount.lookup(NodeTable.root, Array("f".utf8)).number }

    private func read(_ open: UInt64, _ offset: Int = 0, _ length: Int = 4_096) async throws -> [UInt8] {
        try await mount.read(open, offset: UInt64(offset), length: UInt32(length)).flatMap { Array($0.readableBytesView) }
    }

    private var reads: Int { file.state.withLock { $0.reads.count } }
    private var stats: Int { file.state.withLock { $0.stats } }

    // MARK: Early reads

    @Test(arguments: [true, false]) func aSmallFileIsReadWithItsOpenUnlessThatFails(can: Bool) async throws {
        file.state.withLock { $0.wholeContent = can ? $0.bytes : nil }
        let open = try await mount.open(try await lookUp(), flags: O_RDONLY).handle
        #expect(try await read(open) == Array("old".utf8))
        #expect(reads == (can ? 0 : 1))
        #expect(file.state.withLock { $0.wholeReads } == 1)
    }

    /// The early read reaches the leader before another host's write, and the open after it.
    @Test func anEarlyReadThatIsOlderThanTheOpenIsDropped() async throws {
        let number = try await lookUp()
        file.state.withLock { $0.wholeContent = $0.bytes }
        file.replace(Array("new".utf8))
        #expect(try await read(try await mount.open(number, flags: O_RDONLY).handle) == Array("new".utf8))
    }

    @Test(arguments: [true, false]) func aLockOrAWriteDropsAnEarlyRead(locks: Bool) async throws {
        let number = try await lookUp()
        file.state.withLock { $0.wholeContent = $0.bytes }
        let open = try await mount.open(number, flags: O_RDONLY).handle
        if locks {
            file.replace(Array("new".utf8))
            try await mount.lock(LockKey(node: number, kind: .file, owner: 1), through: open, whole, exclusive: false)
        } else {
            _ = try await mount.write(try await mount.open(number, flags: O_WRONLY).handle, offset: 0, ByteBuffer(string: "new"))
        }
        #expect(try await read(open) == Array("new".utf8))
    }

    // MARK: Attributes

    @Test func anOpenFileKeepsItsAttributesUntilItIsLockedOrChanged() async throws {
        let number = try await lookUp()
        let open = try await mount.open(number, flags: O_RDWR).handle
        let before = stats
        _ = try await mount.write(open, offset: 3, ByteBuffer(string: "er"))
        #expect(try await mount.attributes.recentStatus(number).attributes.size == 5)
        #expect(stats == before)
        try await mount.flush(number)
        for _ in 0..<2 { #expect(try await mount.attributes.recentStatus(number).attributes.changeID == 2) }
        #expect(stats == before + 1)
        file.replace(Array("much newer".utf8))
        try await mount.lock(LockKey(node: number, kind: .file, owner: 1), through: open, whole, exclusive: false)
        #expect(try await mount.attributes.recentStatus(number).attributes.size == 10)
        await mount.release(open)
        file.replace([])
        #expect(try await mount.attributes.recentStatus(number).attributes.size == 0)
    }

    @Test func withoutAnAttributeCacheEveryStatusIsRequested() async throws {
        let mount = Self.makeMount(file, seconds: 0)
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        _ = try await mount.open(number, flags: O_RDONLY)
        file.replace([])
        #expect(try await mount.attributes.recentStatus(number).attributes.size == 0)
    }

    @Test(arguments: [8, 100]) func aScanInThePrimaryRegionListsTheDirectory(names: Int) async throws {
        let directory = ManyFiles(100)
        let mount = Self.makeMount(directory, seconds: 3_600)
        for number in 1...names { _ = try await mount.lookup(NodeTable.root, Array("file-\(number)".utf8)) }
        #expect(directory.state.withLock { [$0.stats, $0.listings] } == (names == 8 ? [8, 0] : [11, 1]))
    }

    // MARK: Reads between writes

    /// More writes than one overlay holds.
    @Test func alternatingReadsAndWritesAreServedFromTheCache() async throws {
        var model = (0..<300_000).map { UInt8(truncatingIfNeeded: $0 / 7) }
        file.replace(model)
        let number = try await lookUp()
        let open = try await mount.open(number, flags: O_RDWR).handle
        let before = stats
        for offset in stride(from: 0, to: 250 * 1_100, by: 250) {
            _ = try await mount.attributes.recentStatus(number)
            #expect(try await read(open, offset, 300) == Array(model[offset..<offset + 300]))
            _ = try await mount.write(open, offset: UInt64(offset + 245), ByteBuffer(string: "0123456789"))
            model.replaceSubrange(offset + 245..<offset + 255, with: "0123456789".utf8)
        }
        #expect(reads <= 6 && stats == before, "\(reads) reads")
        try await mount.close(open, owner: 0)
        #expect(file.state.withLock { $0.bytes } == model)
    }

    @Test func writesBeyondTheCachedEndLeaveZeros() async throws {
        let open = try await mount.open(try await lookUp(), flags: O_RDWR).handle
        _ = try await mount.write(open, offset: 0, ByteBuffer(string: "b"))
        #expect(try await read(open) == Array("bld".utf8))
        _ = try await mount.write(open, offset: 6, ByteBuffer(string: "end"))
        #expect(try await read(open) == Array("bld\0\0\0end".utf8))
        #expect(try await read(open, 4, 1) == [0])
        #expect(try await read(open, 9, 1).isEmpty)
        #expect(reads == 1)
    }

    @Test func anOpenShowsAnotherHostsWritesBesidePendingOnes() async throws {
        let number = try await lookUp()
        let open = try await mount.open(number, flags: O_RDWR).handle
        _ = try await mount.write(open, offset: 0, ByteBuffer(string: "b"))
        #expect(try await read(open) == Array("bld".utf8))
        file.replace(Array("oar".utf8))
        #expect(try await read(try await mount.open(number, flags: O_RDONLY).handle) == Array("bar".utf8))
    }
}
