import FileAPI
import Glibc
import Primitives
import Testing

@testable import AtollClient
@testable import FUSEMount

/// A reader of a volume's mount sees another host's appends after a reload, and no other change.
@Suite struct MountStackGrowthTests {
    private let bytes = ClusterDriver.bytes(200_000, seed: 1)

    private struct Hosts {
        let cluster: InProcessCluster
        let mount: TestMount
        let other: TestMount

        /// The other host writes to `log` and commits.
        func write(_ bytes: ArraySlice<UInt8>, at offset: Int) async throws {
            let file = try await other.open("log", writes: true)
            try await other.write(Array(bytes), at: offset, to: file)
            try await other.close(file)
            try await other.commit()
        }

        var outdated: [String] { mount.files.commits.outdatedFiles.paths }
    }

    /// Both mounts begin with the first `size` bytes as `log`.
    private func run(size: Int, _ body: (Hosts) async throws -> Void) async throws {
        let cluster = try InProcessCluster(seed: 1)
        defer { cluster.stop() }
        let other = TestMount(try await cluster.endpoint(on: cluster.farNode))
        try await other.put(Array(bytes[..<size]), as: "log")
        try await other.commit()
        let mount = TestMount(try await cluster.endpoint())
        try await mount.reload()
        try await body(Hosts(cluster: cluster, mount: mount, other: other))
    }

    /// The file is empty, then inline, then inline beneath chunks.
    @Test func aReaderFollowsAppendsAndAFailoverKeepsThem() async throws {
        try await run(size: 0) { hosts in
            let file = try await hosts.mount.open("log", writes: false)
            var size = 0
            for end in [10, 4_000, 5_000, 70_000, 200_000] {
                try await hosts.write(bytes[size..<end], at: size)
                #expect(try await hosts.mount.read(file) == Array(bytes[..<size]))
                try await hosts.mount.reload()
                if end == 5_000 { hosts.cluster.killRegion() }
                // From a block that the mount has cached with the former end.
                #expect(try await hosts.mount.read(file, offset: 1, length: 200_000) == Array(bytes[1..<end]))
                #expect(hosts.mount.size(file) == end)
                size = end
            }
            #expect(try await hosts.mount.lookUp("log") == file.number)
            #expect(hosts.outdated.isEmpty)
        }
    }

    @Test(arguments: [100, 70_000], [false, true])
    func aLongerFileWithAChangedByteStaysOld(size: Int, changesLastByte: Bool) async throws {
        try await run(size: size) { hosts in
            let file = try await hosts.mount.open("log", writes: false)
            let offset = changesLastByte ? size - 1 : 0
            try await hosts.write([bytes[offset] ^ 1], at: offset)
            try await hosts.write(bytes[size..<size + 50], at: size)
            try await hosts.mount.reload()
            #expect(try await hosts.mount.read(file) == Array(bytes[..<size]))
            #expect(hosts.outdated == ["log"])
            try await hosts.mount.closeAndRelease(file)
            #expect(hosts.outdated.isEmpty)
        }
    }

    /// The reader has seen zeros there.
    @Test func aWriteIntoAHoleIsNoAppend() async throws {
        try await run(size: 100) { hosts in
            let writer = try await hosts.other.open("log", writes: true)
            try await hosts.other.truncate(writer, to: 200)
            try await hosts.other.close(writer)
            try await hosts.other.commit()
            let file = try await hosts.mount.open("log", writes: false)
            try await hosts.mount.reload()
            try await hosts.write(bytes[100..<300], at: 100)
            try await hosts.mount.reload()
            let expected = Array(bytes[..<100]) + [UInt8](repeating: 0, count: 100)
            #expect(try await hosts.mount.read(file) == expected)
        }
    }

    /// Its program would write at the end that it has read.
    @Test(arguments: [false, true]) func aFileThatIsAlsoOpenForWritingStaysOld(hasOwnReader: Bool) async throws {
        try await run(size: 5_000) { hosts in
            let writer = try await hosts.mount.open("log", flags: hasOwnReader ? O_WRONLY : O_RDWR)
            let reader = hasOwnReader ? try await hosts.mount.open("log", writes: false) : writer
            try await hosts.write(bytes[5_000..<6_000], at: 5_000)
            try await hosts.mount.reload()
            await #expect(throws: FileFailure.self) { try await hosts.mount.append([1], to: writer) }
            try await hosts.mount.put([2, 2], as: "log")
            #expect(try await hosts.mount.read(reader) == Array(bytes[..<5_000]))
            #expect(hosts.outdated == ["log"])
        }
    }

    /// The successor has no earlier view to compare with.
    @Test func aFailoverDuringTheReloadLeavesTheFileGrownOrNamed() async throws {
        try await run(size: 5_000) { hosts in
            let file = try await hosts.mount.open("log", writes: false)
            try await hosts.write(bytes[5_000..<6_000], at: 5_000)
            hosts.cluster.injectOnce(.deathAfterExecution) { if case .reload = $0 { true } else { false } }
            try await hosts.mount.reload()
            let size = hosts.outdated == ["log"] ? 5_000 : 6_000
            #expect(try await hosts.mount.read(file) == Array(bytes[..<size]))
            #expect(hosts.mount.size(file) == size)
        }
    }
}
