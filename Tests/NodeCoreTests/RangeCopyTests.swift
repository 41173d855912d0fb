import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// Ranges of files copied by reference, in both kinds of file system.
@Suite struct RangeCopyTests {
    private let cluster: TestCluster

    init() throws {
        cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
    }

    private struct Client {
        let cluster: TestCluster
        let session: SessionID
        let node: Int

        func write(_ name: String, _ bytes: [UInt8]) throws {
            let handle = try open(name, .create(mode: 0o644, exclusive: false, truncate: true))
            var done = 0
            while done < bytes.count {
                let part = Array(bytes[done..<min(done + 1 << 20, bytes.count)])
                _ = try cluster.perform(.write(handle: handle, offset: UInt64(done)), session, on: node, bytes: part)
                done += part.count
            }
            _ = try cluster.perform(.close(handle: handle, abandon: false), session, on: node)
        }

        func open(_ name: String, _ mode: OpenMode) throws -> HandleID {
            let value = try cluster.perform(.open(path: FilePath(name)!, mode: mode), session, on: node).outcome.value
            guard case .opened(let handle, _) = value else {
                throw FileFailure(.ioError, operation: "open", object: name, cause: "\(value)")
            }
            return handle
        }

        func read(_ name: String) throws -> [UInt8] {
            let handle = try open(name, .read)
            defer { _ = try? cluster.perform(.close(handle: handle, abandon: false), session, on: node) }
            return try cluster.perform(.read(handle: handle, offset: 0, length: 4 << 20), session, on: node).data ?? []
        }

        func copy(_ from: String, _ source: Int, _ to: String, _ target: Int, _ length: Int, isWhole: Bool = false) throws -> (
            UInt64, OperationCost
        ) {
            let range = RangeCopy(source: UInt64(source), target: UInt64(target), length: UInt64(length), isWhole: isWhole)
            let outcome = try cluster.perform(.copyRange(from: FilePath(from)!, to: FilePath(to)!, range), session, on: node).outcome
            guard case .copied(let length) = outcome.value else {
                throw FileFailure(.ioError, operation: "copy", object: from, cause: "\(outcome.value)")
            }
            return (length, outcome.cost)
        }
    }

    private func client(_ filesystem: FilesystemID, on node: Int = 0) throws -> Client {
        Client(cluster: cluster, session: try cluster.open(filesystem, on: node), node: node)
    }

    @Test(arguments: [FilesystemKind.nfs, .volume]) func whateverTheBorders(kind: FilesystemKind) throws {
        // From another region than the file system's own.
        let filesystem = try cluster.create(kind, "f", region: "us", on: 0)
        let client = try client(filesystem, on: 1)
        var chance = SeededGenerator(seed: 4)
        let big = (0..<1_500_000).map { _ in UInt8(truncatingIfNeeded: chance.next()) }
        let small = Array("some bytes that are kept inline".utf8)
        try client.write("big", big)
        try client.write("small", small)
        try client.write("target", Array("target".utf8))
        var expected = Array("target".utf8)
        func put(_ bytes: ArraySlice<UInt8>, at offset: Int) {
            while expected.count < offset + bytes.count { expected.append(0) }
            expected.replaceSubrange(offset..<offset + bytes.count, with: bytes)
        }
        // Odd borders, and beyond the end of the source.
        let (count, cost) = try client.copy("big", 4_321, "target", 3, 1_200_001)
        #expect(count == 1_200_001 && cost.wideAreaBytes < 20_000, "\(cost)")
        put(big[4_321..<4_321 + 1_200_001], at: 3)
        #expect(try client.copy("big", 1_499_990, "target", 100, 5_000).0 == 10)
        put(big[1_499_990...], at: 100)
        // Inline bytes: where they may be inline, and where they can not.
        #expect(try client.copy("small", 5, "target", 0, 4).0 == 4)
        put(small[5..<9], at: 0)
        #expect(try client.copy("small", 0, "target", 700_000, 1_000, isWhole: true).0 == UInt64(small.count))
        put(small[...], at: 700_000)
        // Within one file.
        #expect(try client.copy("target", 0, "target", 1_300_000, 50_000).0 == 50_000)
        put(expected[..<50_000], at: 1_300_000)
        #expect(try client.read("target") == expected)
        #expect(try client.read("big") == big && client.read("small") == small)
        #expect(throws: FileFailure.self) { try client.copy("target", 0, "target", 10, 50) }
        #expect(throws: FileFailure.self) { try client.copy("target", 0, "nothing", 10, 50) }
        if kind == .volume { _ = try cluster.perform(.commit(CommitOptions()), client.session, on: 1) }
        // As others see it, who have to fetch it.
        let other = try self.client(filesystem, on: 2)
        if kind == .volume { _ = try cluster.perform(.reload(.latest, discard: false), other.session, on: 2) }
        #expect(try other.read("target") == expected)
        cluster.run(for: .seconds(2))
        #expect(cluster.buffersHeld() == 0 && cluster.stagesHeld() == 0 && cluster.faults.isEmpty, "\(cluster.faults)")
    }
}
