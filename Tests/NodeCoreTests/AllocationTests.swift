import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// fallocate(2), and ALLOCATE of NFS: room is looked for, and none set aside.
@Suite struct AllocationTests {
    private struct Wrong: Error {}

    private struct Client {
        let cluster: TestCluster
        let session: SessionID
        let node: Int

        init(_ cluster: TestCluster, _ filesystem: FilesystemID, on node: Int) throws {
            self.cluster = cluster
            self.node = node
            session = try cluster.open(filesystem, on: node)
        }

        @discardableResult
        func ask(_ operation: FileOperation, _ bytes: [UInt8]? = nil) throws -> FileValue {
            try cluster.perform(operation, session, on: node, bytes: bytes).outcome.value
        }

        /// A new file with these bytes, which are not in it before its handle is closed.
        func make(_ name: String, _ bytes: [UInt8]) throws -> (handle: HandleID, file: FilePath) {
            let mode = OpenMode.create(mode: 0o644, exclusive: true, truncate: false)
            guard case .opened(let handle, let attributes) = try ask(.open(path: FilePath(name)!, mode: mode)) else { throw Wrong() }
            try ask(.write(handle: handle, offset: 0), bytes)
            return (handle, FilePath(base: attributes.inode, components: []))
        }

        func read(_ file: FilePath) throws -> [UInt8] {
            guard case .opened(let handle, _) = try ask(.open(path: file, mode: .read)) else { throw Wrong() }
            defer { _ = try? ask(.close(handle: handle, abandon: false)) }
            return try cluster.perform(.read(handle: handle, offset: 0, length: 4 << 20), session, on: node).data ?? []
        }

        /// The size afterwards.
        func allocate(_ file: FilePath, _ offset: UInt64, _ length: UInt64, extend: Bool = true) throws -> UInt64 {
            let value = try ask(.allocate(path: file, offset: offset, length: length, extend: extend))
            guard case .attributes(let attributes) = value else { throw Wrong() }
            return attributes.size
        }

        func refusal(_ file: FilePath, _ offset: UInt64, _ length: UInt64) -> FileFailure.Code? {
            do {
                _ = try allocate(file, offset, length)
                return nil
            } catch { return (error as? FileFailure)?.code }
        }
    }

    @Test(arguments: [FilesystemKind.nfs, .volume]) func theQuotaCountsAndContentStays(kind: FilesystemKind) throws {
        let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
        var options = FilesystemOptions()
        options.quotaBytes = 1_000_000
        // From another region than the file system's own.
        let client = try Client(cluster, try cluster.create(kind, "f", region: "us", on: 0, options: options), on: 1)
        let bytes = (0..<300_000).map { UInt8(truncatingIfNeeded: $0 / 1_000 + 1) }
        let (handle, file) = try client.make("x", bytes)
        try client.ask(.close(handle: handle, abandon: false))

        #expect(client.refusal(file, 100_000, 900_001) == .quotaExceeded && client.refusal(file, 5, 0) == .invalid)
        #expect(try client.allocate(file, 100_000, 900_000, extend: false) == 300_000)
        #expect(try client.allocate(file, 100_000, 900_000) == 1_000_000)
        #expect(try client.allocate(file, 10, 20) == 1_000_000)
        #expect(try client.read(file) == bytes + [UInt8](repeating: 0, count: 700_000))
        #expect(try client.ask(.seek(path: file, offset: 0, hole: true)) == .position(303_104))
        #expect(cluster.faults.isEmpty, "\(cluster.faults)")
    }

    /// Another client writes beyond the end of the range at every moment from before the question to after its answer.
    @Test func nothingIsCutOff() throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 5)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "f", region: "us", on: 0)
        let (writer, asker) = (try Client(cluster, id, on: 1), try Client(cluster, id, on: 2))
        let bytes = [UInt8](repeating: 7, count: 5_000)
        for round in -60..<60 {
            let (handle, file) = try writer.make("x\(round)", bytes)
            let end = cluster.now + .seconds(60)
            func close() -> RequestID {
                cluster.begin(on: 1) {
                    .operation($0, writer.session, .close(handle: handle, abandon: false), payload: nil, deadline: end)
                }
            }
            func allocate() -> RequestID {
                let operation = FileOperation.allocate(path: file, offset: 0, length: 3_000, extend: true)
                return cluster.begin(on: 2) { .operation($0, asker.session, operation, payload: nil, deadline: end) }
            }
            let first = round < 0 ? close() : allocate()
            cluster.run(for: .microseconds(200 * abs(round)))
            let second = round < 0 ? allocate() : close()
            let (closed, allocated) = round < 0 ? (first, second) : (second, first)
            guard case .outcome? = cluster.wait(closed, on: 1), case .outcome(let outcome, _)? = cluster.wait(allocated, on: 2) else {
                throw Wrong()
            }
            guard case .attributes(let attributes) = outcome.value else { throw Wrong() }
            #expect(attributes.size == 3_000 || attributes.size == 5_000)
            #expect(try asker.read(file) == bytes, "round \(round)")
        }
    }
}
