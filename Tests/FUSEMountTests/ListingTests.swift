import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// What a mount tells of a directory from a page that it fetched before.
@Suite struct ListingTests {
    private let file = FileOfBytes([1, 2, 3])
    private let mount: MountedFiles

    init() {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        // Nothing grows old while a busy machine runs the test.
        options.attributeSeconds = 3_600
        mount = MountedFiles(endpoint: file, options: options)
    }

    private func names(_ items: [DirectoryItem]) -> [String] { items.map { String(decoding: $0.name, as: UTF8.self) } }
    private var listings: Int { file.state.withLock { $0.listings } }

    /// An entry whose object was looked at since goes out by its name alone; the kernel knows the rest better.
    @Test func sizesOfAPageGrowOld() async throws {
        let directory = try mount.openDirectory(NodeTable.root)
        let page = try await mount.entries(directory, after: 2)
        #expect(names(page) == ["a", "f", "z"])
        let first = try #require(mount.give(page[0], in: NodeTable.root))
        #expect(first.seconds > 0 && first.seconds <= 3_600)
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        let open = try await mount.open(number, flags: O_WRONLY).handle
        _ = try await mount.write(open, offset: 3, ByteBuffer(string: "more"))
        try await mount.close(open, owner: 0)
        let rest = try await mount.entries(directory, after: page[0].offset)
        #expect(names(rest) == ["f", "z"] && listings == 1)
        #expect(mount.give(rest[0], in: NodeTable.root) == nil)
        #expect(mount.inodes[number]?.size == 7)
        #expect(mount.give(rest[1], in: NodeTable.root) != nil)
        // A listing that begins now knows it.
        let again = try await mount.entries(try mount.openDirectory(NodeTable.root), after: 2)
        #expect(mount.give(again[1], in: NodeTable.root)?.attributes.size == 7)
    }

    /// A directory costs one question, `.` and `..` and the end of it included; beginning again costs another.
    @Test func oneQuestionForAPage() async throws {
        let directory = try mount.openDirectory(NodeTable.root)
        let page = try await mount.entries(directory, after: 0)
        #expect(names(page) == [".", "..", "a", "f", "z"])
        #expect(page.map(\.isDot) == [true, true, false, false, false])
        #expect(page[0].attributes.type == .directory && page[0].attributes.inode == .root)
        // The kernel keeps the entries, and the dots' numbers only.
        #expect(page.map { mount.give($0, in: NodeTable.root) != nil } == [false, false, true, true, true])
        #expect(names(try await mount.entries(directory, after: 1)) == ["..", "a", "f", "z"])
        #expect(names(try await mount.entries(directory, after: 2)) == ["a", "f", "z"])
        #expect(try await mount.entries(directory, after: page[4].offset).isEmpty)
        #expect(listings == 1)
        file.state.withLock { $0.names = [] }
        #expect(names(try await mount.entries(directory, after: 0)) == [".", ".."])
        #expect(try await mount.entries(directory, after: 2).isEmpty)
        #expect(listings == 2)
        #expect(file.state.withLock { $0.stats } == 0)
    }

    /// What was removed here while a program reads the directory does not come back.
    @Test func removedNames() async throws {
        let directory = try mount.openDirectory(NodeTable.root)
        let page = try await mount.entries(directory, after: 2)
        for item in page { _ = mount.give(item, in: NodeTable.root) }
        try await mount.remove(NodeTable.root, Array("z".utf8))
        #expect(names(try await mount.entries(directory, after: page[0].offset)) == ["f"])
        #expect(listings == 2)
    }
}
