import Foundation
import Primitives
import Storage
import Synchronization
import Testing

/// A disk on which only the packs take space.
private struct SmallDisk: FileSystem {
    let packs: String
    let capacity: UInt64
    private let inner: any FileSystem

    init(_ scratch: Scratch, capacity: UInt64) {
        let packs = scratch.path + "/packs"
        self.packs = packs
        self.capacity = capacity
        inner = FileFaults { operation in
            guard case .write(_, _, let count) = operation else { return .proceed }
            return SmallDisk.used(packs) + UInt64(count) > capacity ? .fail(errno: ENOSPC) : .proceed
        }
    }

    static func used(_ packs: String) -> UInt64 {
        var total: UInt64 = 0
        for name in (try? FileManager.default.contentsOfDirectory(atPath: packs)) ?? [] {
            let attributes = try? FileManager.default.attributesOfItem(atPath: packs + "/" + name)
            total += (attributes?[.size] as? UInt64) ?? 0
        }
        return total
    }

    func space(_ path: String) throws(StorageError) -> DiskSpace {
        DiskSpace(capacity: capacity, free: capacity - min(capacity, Self.used(packs)))
    }

    var databaseSystem: String? { nil }
    func open(_ path: String, _ mode: FileMode) throws(StorageError) -> any OpenFile { try inner.open(path, mode) }
    func makeDirectory(_ path: String) throws(StorageError) { try inner.makeDirectory(path) }
    func names(_ path: String) throws(StorageError) -> [String] { try inner.names(path) }
    func exists(_ path: String) -> Bool { inner.exists(path) }
    func remove(_ path: String) throws(StorageError) { try inner.remove(path) }
    func removeEmptyDirectory(_ path: String) { inner.removeEmptyDirectory(path) }
    func rename(_ from: String, to: String) throws(StorageError) { try inner.rename(from, to: to) }
    func syncDirectory(_ path: String) throws(StorageError) { try inner.syncDirectory(path) }
    func lock(_ directory: String) throws(StorageError) -> any DirectoryHold { try inner.lock(directory) }
}

private final class ManualClock: Sendable {
    private let seconds = Atomic<Int64>(1_000)
    var now: Instant { Instant(nanoseconds: seconds.load(ordering: .relaxed) * 1_000_000_000) }
    func advance(_ count: Int64) { seconds.add(count, ordering: .relaxed) }
}

/// The store's part of `atoll gc`.
@Suite struct ReclaimTests {
    private let clock = ManualClock()

    private func options() -> ChunkStoreOptions {
        var options = Sample.smallStore
        options.packSize = 1 << 20
        options.touchSpan = .seconds(100)
        options.now = { [clock] in clock.now }
        return options
    }

    private func compactThoroughly(_ store: ChunkStore) throws {
        let newest = store.newestPack
        var steps = 0
        while try !store.compact(budget: 1 << 20, thoroughUpTo: newest).isIdle {
            steps += 1
            try #require(steps < 100)
        }
    }

    @Test func aFullDiskIsCompactedWithoutRoomForTheLiveChunks() throws {
        let scratch = try Scratch()
        let disk = SmallDisk(scratch, capacity: 240_000)
        var options = options()
        options.reserveBytes = 30_000
        let store = try ChunkStore(scratch.path, options: options, system: disk)
        var chunks: [[UInt8]] = []
        while chunks.count < 200, (try? store.put(Sample.random(UInt64(chunks.count), 2_000))) != nil {
            chunks.append(Sample.random(UInt64(chunks.count), 2_000))
        }
        try #require(chunks.count > 90 && chunks.count < 200)
        let live = chunks.indices.filter { $0 % 3 == 0 }
        try store.delete(chunks.indices.filter { $0 % 3 != 0 }.map { SHA256.hash(chunks[$0]) })
        try compactThoroughly(store)
        #expect(SmallDisk.used(disk.packs) < 90_000)
        try store.put(Sample.random(999, 50_000))
        try store.close()
        let again = try ChunkStore(scratch.path, options: options)
        for position in live { #expect(try again.get(SHA256.hash(chunks[position])) == chunks[position]) }
        try again.close()
    }

    @Test func thoroughCompactionFreesWhatTheThresholdLeaves() throws {
        let scratch = try Scratch()
        let store = try ChunkStore(scratch.path, options: options())
        let chunks = (0..<40).map { Sample.random($0, 2_000) }
        try store.put(chunks)
        try store.delete(chunks[..<10].map { SHA256.hash($0) })
        #expect(try store.compact(budget: 1 << 20).freedBytes == 0)
        try compactThoroughly(store)
        let statistics = try store.statistics()
        #expect(statistics.freedBytes >= statistics.movedBytes + 20_000)
        for bytes in chunks[10...] { #expect(try store.get(SHA256.hash(bytes)) == bytes) }
        try store.close()
    }

    @Test func anEpochSeparatesEarlierTouchesFromLaterOnes() throws {
        let scratch = try Scratch()
        let store = try ChunkStore(scratch.path, options: options())
        let chunks = (0..<4).map { Sample.random($0, 500) }
        let ids = chunks.map { SHA256.hash($0) }
        clock.advance(1)
        try store.put(chunks)
        clock.advance(1)
        store.beginTouchEpoch()
        store.touch([ids[0]])
        clock.advance(1)
        #expect(try store.sweep(ids, idle: .seconds(1)).chunks == 3)
        #expect(try store.has(ids) == [true, false, false, false])
        let spared = try #require(store.takeSpared()?.bytes)
        #expect(spared >= 500 && spared < 1_000)
        try store.close()
    }

    /// While a file system has no leader, sweeps keep asking about the same moment.
    @Test func touchesSinceAnOldHorizonAreRemembered() throws {
        let scratch = try Scratch()
        let store = try ChunkStore(scratch.path, options: options())
        let old = try store.put(Sample.random(1, 500)).id
        clock.advance(200)
        let horizon = clock.now
        for round in 0..<20 {
            #expect(try store.listIdle(after: nil, limit: 100, idle: clock.now - horizon).ids == [old], "round \(round)")
            try store.put(Sample.random(UInt64(100 + round), 500))
            clock.advance(100)
        }
        try store.close()
    }
}
