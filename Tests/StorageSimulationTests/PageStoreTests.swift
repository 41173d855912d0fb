import Chunks
import Consensus
import Namespace
import NodeCore
import Primitives
import ReplicaStorage
import Storage
import StorageSimulation
import Testing

/// What stored pages cost. `PageRun` crosses them with faults.
@Suite struct PageStoreTests {
    private let disk = SimulatedFileSystem(seed: 1)
    private let store: ReplicaSnapshots
    private let source = GroupID(1)
    private let clone = GroupID(2)

    init() throws {
        store = try ReplicaSnapshots("/snapshots", system: disk, segmentBytes: 64 << 10)
        try store.beginLoading([])
    }

    private static func write(_ numbers: some Sequence<Int>, named prefix: String = "f", in state: inout NamespaceState) {
        for number in numbers {
            let put = PutFile(
                path: Array("d\(number / 100)/\(prefix)\(number)".utf8), content: FileContent(inline: [1], size: 1), createParents: true)
            _ = state.apply(.putFile(put), context: CommandContext(time: WallTime(nanoseconds: state.statistics.files > 0 ? 2 : 1)))
        }
    }

    private static let large: NamespaceState = {
        var state = NamespaceState(settings: NamespaceSettings(salt: 3), time: WallTime(nanoseconds: 0))
        write(0..<20_000, in: &state)
        return state
    }()

    private func machine(_ state: NamespaceState) -> GroupMachine { GroupMachine(state, of: FilesystemID(kind: .volume, high: 1, low: 1)) }

    /// Returns the bytes of the new pages.
    @discardableResult private func save(_ state: NamespaceState, of group: GroupID, at index: UInt64) throws -> UInt64 {
        let metadata = SnapshotMetadata(index: index, term: 1, configuration: .empty)
        let written = try #require(try store.save(group, metadata, machine(state)) { true })
        try store.collect()
        return written.pages
    }

    private func recovered(_ group: GroupID, at index: UInt64) -> RecoveredGroup {
        var recovered = RecoveredGroup(group: group)
        (recovered.snapshot, recovered.compactedIndex, recovered.compactedTerm) = ([], index, 1)
        return recovered
    }

    private func segmentBytes() throws -> [UInt8] {
        try disk.names("/snapshots/pages").flatMap { disk.content("/snapshots/pages/" + $0) ?? [] }
    }

    @Test func aSnapshotWritesWhatHasChanged() throws {
        var state = Self.large
        let whole = try save(state, of: source, at: 1)
        #expect(try save(state, of: source, at: 2) == 0)
        Self.write(20_000..<20_050, in: &state)
        #expect(try save(state, of: source, at: 3) < whole / 50)
    }

    @Test func aTransferSendsWhatTheReceiverLacks() throws {
        func transfer(_ state: NamespaceState) throws -> UInt64 {
            var (sender, receiver) = (PageSender(machine(state)), PageReceiver())
            while !receiver.isComplete {
                let answers = try receiver.accept(sender.nextPiece(limit: 100_000), find: store.page)
                let isAccepted = sender.accept(answers)
                try #require(isAccepted)
            }
            let bytes = receiver.receivedBytes
            let received = try receiver.finish(group: source)
            #expect(received.digest == machine(state).digest)
            return bytes
        }
        var state = Self.large
        let whole = try transfer(state)
        try save(state, of: source, at: 1)
        Self.write(20_000..<20_050, in: &state)
        #expect(try transfer(state) < whole / 50)
    }

    @Test func aCorruptedPieceIsRefused() throws {
        var (sender, receiver) = (PageSender(machine(Self.large)), PageReceiver())
        let isAccepted = sender.accept(try receiver.accept(sender.nextPiece(limit: 100_000), find: store.page))
        var piece = sender.nextPiece(limit: 100_000)
        piece[20] ^= 1
        #expect(isAccepted && (try? receiver.accept(piece, find: store.page)) == nil)
    }

    @Test func aCloneSharesPagesOnTheDiskAndAfterALoadAndOutlivesItsSource() throws {
        var state = Self.large
        let copy = try state.clone(info: CommitInfo(), time: WallTime(nanoseconds: 3))
        Self.write(stride(from: 0, to: 20_000, by: 5_000), named: "secret", in: &state)
        let whole = try save(state, of: source, at: 1)
        #expect(try save(copy, of: clone, at: 1) < whole / 20)

        let reopened = try ReplicaSnapshots("/snapshots", system: disk)
        _ = try ReplicaStorage.restore([recovered(source, at: 1), recovered(clone, at: 1)], reopened)
        #expect(reopened.usage == store.usage)

        try store.deleteAll(source)
        #expect(try segmentBytes().firstRange(of: Array("secret".utf8)) != nil)
        #expect(try store.eraseRemovedGroups())
        #expect(try segmentBytes().firstRange(of: Array("secret".utf8)) == nil)
        disk.restart(losesPower: true)
        let restored = try ReplicaStorage.restore([recovered(clone, at: 1)], try ReplicaSnapshots("/snapshots", system: disk))
        #expect(restored.groups.first?.2?.digest == machine(copy).digest)
    }

    @Test func deadPagesAreFreedAndUnknownFilesStay() throws {
        var state = Self.large
        try save(state, of: source, at: 1)
        _ = try disk.open("/snapshots/pages/notes.txt", .create)
        for round in 0..<6 {
            Self.write(stride(from: round, to: 20_000, by: 40), named: "g", in: &state)
            try save(state, of: source, at: UInt64(round) + 2)
            #expect(store.usage.bytes < 2 * store.usage.liveBytes)
        }
        try store.deleteAll(source)
        try store.collect()
        #expect(try disk.names("/snapshots/pages") == ["notes.txt"] && store.usage.pages == 0)
    }

    @Test func aSeedStaysUntilASnapshotHasItsTree() throws {
        let copy = try Self.large.clone(info: CommitInfo(), time: WallTime(nanoseconds: 3))
        try store.saveSeed(machine(copy), of: clone)
        try save(NamespaceState(settings: NamespaceSettings(salt: 9), time: WallTime(nanoseconds: 0)), of: clone, at: 1)
        disk.restart(losesPower: true)
        let reopened = try ReplicaSnapshots("/snapshots", system: disk)
        try reopened.beginLoading([recovered(clone, at: 1)])
        let restored = try ReplicaStorage.restore([recovered(clone, at: 1)], reopened)
        #expect(restored.seeds(of: clone).map(\.digest) == [machine(copy).digest])
        let written = try reopened.save(clone, SnapshotMetadata(index: 2, term: 1, configuration: .empty), machine(copy)) { true }
        #expect(written?.pages == 0)
        #expect(try disk.names("/snapshots/2") == ["2-1.snap"])
    }

    @Test func aSegmentOfANewerVersionIsRefusedAndKept() throws {
        try save(Self.large, of: source, at: 1)
        var header = XDRWriter()
        header.write(fixed: Array("ATOLPAGE".utf8))
        header.write(UInt32(2))
        header.write(UInt64(1))
        header.write(header.bytes.withUnsafeBytes { CRC32C.checksum($0) })
        let file = try disk.open("/snapshots/pages/1.pages", .readWrite)
        try header.bytes.withUnsafeBytes { try file.write([$0], at: 0) }
        #expect(throws: StorageError.newerFormat(path: "/snapshots/pages/1.pages", found: 2, supported: 1)) {
            try ReplicaSnapshots("/snapshots", system: disk)
        }
    }
}
