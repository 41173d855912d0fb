import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// Session owners, locks of read-only sessions, and changes that are conditional on a file's version.
@Suite struct SessionAccessTests {
    private let cluster: TestCluster
    private let share: FilesystemID
    private let writer: SessionID

    init() throws {
        let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
        let share = try cluster.create(.nfs, "f", region: "us", on: 0)
        let writer = try cluster.open(share, on: 0)
        try cluster.put([1], as: "x", writer, on: 0)
        self.cluster = cluster
        self.share = share
        self.writer = writer
    }

    private func code(_ body: () throws -> Void) -> FileFailure.Code? {
        do {
            try body()
            return nil
        } catch {
            return (error as? FileFailure)?.code ?? .ioError
        }
    }

    private func lock(_ session: SessionID, on node: Int, exclusive: Bool) throws -> FileFailure.Code? {
        let handle = try cluster.openFile("x", .read, session, on: node).handle
        let operation = FileOperation.lock(handle: handle, range: LockRange(start: 0, length: .max), exclusive: exclusive, wait: false)
        return code { _ = try cluster.perform(operation, session, on: node) }
    }

    private func content() throws -> [UInt8]? {
        let handle = try cluster.openFile("x", .read, writer, on: 0).handle
        return try cluster.perform(.read(handle: handle, offset: 0, length: 10), writer, on: 0).data
    }

    /// A session on another node that expects the present version of the file.
    private func conditionalSession() throws -> SessionID {
        var options = SessionOptions(attributeCache: .zero)
        options.expectedFile = FileVersion(try cluster.openFile("x", .read, writer, on: 0).attributes)
        return try cluster.open(share, on: 1, options: options)
    }

    @Test func anIDNamesItsOwner() throws {
        let owners: [SessionOwner?] = [nil, SessionOwner.administrator, SessionOwner(token: 1), SessionOwner(token: 0x3fff_ffff)]
        for owner in owners {
            var options = SessionOptions()
            options.owner = owner
            let session = try cluster.open(share, on: 1, options: options)
            #expect(session.owner == owner)
            #expect(!session.isNFSClient)
        }
        #expect(SessionOwner(token: 0x4000_0000) == nil)
    }

    @Test func aWrappedSerialNumberSkipsOpenSessions() throws {
        var options = SessionOptions()
        options.owner = SessionOwner(token: 1)
        let identifiers = cluster.hosts[1].state.node.identifiers
        let first = try cluster.open(share, on: 1, options: options)
        cluster.hosts[1].state.node.identifiers = identifiers
        let second = try cluster.open(share, on: 1, options: options)
        #expect(first != second)
    }

    @Test func aReadOnlySessionTakesOnlySharedLocks() throws {
        let reader = try cluster.open(share, on: 1, options: SessionOptions(readOnly: true))
        #expect(try lock(reader, on: 1, exclusive: true) == .readOnly)
        #expect(try lock(reader, on: 1, exclusive: false) == nil)
    }

    @Test func anUnchangedFileIsReplacedAndRemoved() throws {
        try cluster.put([2], as: "x", try conditionalSession(), on: 1)
        #expect(try content() == [2])
        _ = try cluster.perform(.remove(path: FilePath("x")!, recursive: false), try conditionalSession(), on: 1)
        let missing = code { _ = try cluster.openFile("x", .read, writer, on: 0) }
        #expect(missing == .notFound)
    }

    @Test(arguments: [true, false]) func aChangedFileIsKept(inPlace: Bool) throws {
        let late = try conditionalSession()
        let mode: OpenMode = inPlace ? .write : .replace(mode: 0o644, refuseExisting: false)
        let handle = try cluster.openFile("x", mode, writer, on: 0).handle
        _ = try cluster.perform(.write(handle: handle, offset: 0), writer, on: 0, bytes: [3])
        _ = try cluster.perform(.close(handle: handle, abandon: false), writer, on: 0)
        let replacing = code { try cluster.put([4], as: "x", late, on: 1) }
        let removing = code { _ = try cluster.perform(.remove(path: FilePath("x")!, recursive: false), late, on: 1) }
        #expect(replacing == .conflict)
        #expect(removing == .conflict)
        #expect(try content() == [3])
    }
}
