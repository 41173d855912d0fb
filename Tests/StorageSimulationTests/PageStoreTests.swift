import Chunks
import Consensus
import Dispatch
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

    /// Stores the large state, and loads it as a starting node does.
    private func loadCold(cacheBytes: Int) throws -> (store: ReplicaSnapshots, state: NamespaceState) {
        try save(Self.large, of: source, at: 1)
        var leaves = LeafOptions(cacheBytes: cacheBytes)
        leaves.open = { [disk] path throws(StorageError) in try disk.peek(path) }
        let reopened = try ReplicaSnapshots("/snapshots", system: disk, segmentBytes: 64 << 10, leaves: leaves)
        try reopened.beginLoading([recovered(source, at: 1)])
        let restored = try ReplicaStorage.restore([recovered(source, at: 1)], reopened, readsLeaves: false)
        return (reopened, try #require(restored.groups.first?.2?.files?.namespace))
    }

    private static func hasSameRecords(_ state: NamespaceState, as other: NamespaceState) -> Bool {
        state.tree.records.elementsEqual(other.tree.records) { $0.key == $1.key && $0.value == $1.value }
    }

    @Test func aStartAndASummarisedScanReadNoLeaf() throws {
        let (store, state) = try loadCold(cacheBytes: .max)
        #expect(state.deduplicatedBytes() == Self.large.deduplicatedBytes() && state.tree.digest == Self.large.tree.digest)
        #expect(store.leafReads == 0 && store.hasColdLeaves)
        store.warmCache()
        let reads = store.leafReads
        #expect(!store.hasColdLeaves && Self.hasSameRecords(state, as: Self.large) && store.leafReads == reads)
    }

    @Test func theCacheStaysWithinItsCapacityAndKeepsWhatIsUsed() throws {
        let (store, state) = try loadCold(cacheBytes: 100_000)
        store.warmCache()
        #expect((90_000...100_000).contains(store.cachedBytes))
        let hot = try #require(Self.large.tree.records.last).key
        var hotReads: UInt64 = 0
        for (key, value) in Self.large.tree.records {
            let before = store.leafReads
            _ = state.tree.records[hot]
            hotReads += store.leafReads - before
            if state.tree.records[key] != value || store.cachedBytes > 150_000 { Issue.record("\(key), \(store.cachedBytes) bytes") }
        }
        #expect(hotReads <= 2)
        store.resizeCache(to: 0)
        #expect(store.cachedBytes == 0)
    }

    @Test func aColdTreeCanBeChangedAndOutlivesItsSegments() throws {
        let (store, old) = try loadCold(cacheBytes: 10_000)
        var (state, model) = (old, Self.large)
        for round in 0..<3 {
            Self.write(stride(from: round, to: 20_000, by: 30), named: "g", in: &state)
            Self.write(stride(from: round, to: 20_000, by: 30), named: "g", in: &model)
            _ = try store.save(source, SnapshotMetadata(index: UInt64(round) + 2, term: 1, configuration: .empty), machine(state)) { true }
            try store.collect()
        }
        try store.deleteAll(source)
        try store.collect()
        #expect(try disk.names("/snapshots/pages") == [])
        #expect(Self.hasSameRecords(old, as: Self.large) && Self.hasSameRecords(state, as: model))
        // No snapshot refers to these leaves any more, and only `state` to the last tree.
        Self.write(20_000..<20_100, in: &state)
        Self.write(20_000..<20_100, in: &model)
        try store.collect()
        #expect(
            Self.hasSameRecords(state, as: model) && AddressedPage(rootOf: state.tree).address == AddressedPage(rootOf: model.tree).address)
    }

    @Test func threadsReadWhileLeavesAreEvicted() throws {
        let (store, state) = try loadCold(cacheBytes: 0)
        let expected = Array(Self.large.tree.records.prefix(200))
        DispatchQueue.concurrentPerform(iterations: 4) { thread in
            for _ in 0..<200 {
                if thread == 0 { store.resizeCache(to: 0) }
                if expected.contains(where: { state.tree.records[$0.key] != $0.value }) { Issue.record("a wrong record") }
            }
        }
        #expect(store.leafReads > 200)
    }

    @Test(arguments: [false, true]) func aDamagedLeafIsRepairedFromAnotherNode(isFoundByScrub: Bool) throws {
        let (store, state) = try loadCold(cacheBytes: .max)
        let peer = try ReplicaSnapshots("/peer", system: disk)
        _ = try peer.save(source, SnapshotMetadata(index: 1, term: 1, configuration: .empty), machine(Self.large)) { true }
        disk.rot("/snapshots/pages/2.pages", at: 100)
        if isFoundByScrub { while let step = try store.scrub() { #expect(step.repaired == nil) } } else { store.warmCache() }
        let address = try #require(store.damagedPages.first).address
        let copy = try #require(peer.bytes(ofPageAt: address))
        #expect(store.bytes(ofPageAt: address) == nil && store.usage.damagedPages == 1)
        #expect(try store.repair(with: [copy.dropLast(4)]) == 0 && store.repair(with: [copy[...], copy[...]]) == 1)
        #expect(store.damagedPages.isEmpty && Self.hasSameRecords(state, as: Self.large))
        _ = try ReplicaStorage.restore([recovered(source, at: 1)], try ReplicaSnapshots("/snapshots", system: disk))
    }

    @Test func aTransferNeedsNoMemoryForItsLeavesAndResumes() throws {
        store.resizeCache(to: 50_000)
        func transfer(pieces: Int) throws -> PageReceiver {
            var (sender, receiver) = (PageSender(machine(Self.large)), PageReceiver())
            for _ in 0..<pieces where !receiver.isComplete {
                let isAccepted = sender.accept(try receiver.accept(sender.nextPiece(limit: 100_000), find: store.page))
                try #require(isAccepted)
                if let leaves = receiver.takeLeaves(atLeast: 1) { try store.stage(leaves, of: source) }
                try store.collect()
            }
            return receiver
        }
        let interrupted = try transfer(pieces: 20).receivedBytes
        let staged = store.usage.leafBytes
        let receiver = try transfer(pieces: 1_000)
        #expect(staged > interrupted / 2 && Int(receiver.receivedBytes) < store.usage.leafBytes - staged / 2)
        let received = try #require(try receiver.finish(group: source).files?.namespace)
        #expect(store.cachedBytes < 100_000 && Self.hasSameRecords(received, as: Self.large))
        store.unstage(source)
        try store.collect()
        #expect(store.usage.pages == 0)
    }

    @Test func smallSegmentsAreMerged() throws {
        var state = NamespaceState(settings: NamespaceSettings(salt: 3), time: WallTime(nanoseconds: 0))
        let store = try ReplicaSnapshots("/merged", system: disk)
        try store.beginLoading([])
        for round in 0..<30 {
            Self.write(round * 400..<round * 400 + 400, in: &state)
            _ = try store.save(source, SnapshotMetadata(index: UInt64(round) + 1, term: 1, configuration: .empty), machine(state)) { true }
            try store.collect()
            #expect(store.usage.segments < 8)
        }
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
        #expect(reopened.usage.pages == store.usage.pages && reopened.usage.liveBytes == store.usage.liveBytes)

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

    @Test func anImageStaysUntilASnapshotHasItsTree() throws {
        let copy = try Self.large.clone(info: CommitInfo(), time: WallTime(nanoseconds: 3))
        try store.saveImage(machine(copy), of: clone)
        try save(NamespaceState(settings: NamespaceSettings(salt: 9), time: WallTime(nanoseconds: 0)), of: clone, at: 1)
        disk.restart(losesPower: true)
        let reopened = try ReplicaSnapshots("/snapshots", system: disk)
        try reopened.beginLoading([recovered(clone, at: 1)])
        let restored = try ReplicaStorage.restore([recovered(clone, at: 1)], reopened)
        #expect(restored.images(of: clone).map(\.digest) == [machine(copy).digest])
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
