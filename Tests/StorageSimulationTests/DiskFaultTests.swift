import Chunks
import Primitives
import Storage
import StorageSimulation
import Synchronization
import Testing

/// Unreadable sectors, and failed syncs of the chunk index.
@Suite struct DiskFaultTests {
    private static let pack = "/chunks/packs/0000000001.pack"

    private final class Faults: Sendable { let all = Mutex<[StoreFault]>([]) }

    private func options(packSize: UInt64 = 1 << 20) -> ChunkStoreOptions {
        var options = ChunkStoreOptions()
        options.packSize = packSize
        options.cacheBytes = 0
        options.reserveBytes = 0
        options.hollowBytes = 1
        return options
    }

    /// Incompressible, with a frame of exactly one block. Frame `n` of a pack begins 64 bytes into block `n`.
    private func chunk(_ seed: Int) -> [UInt8] {
        var generator = SeededGenerator(seed: UInt64(seed))
        return (0..<(4_096 - ChunkFrame.headerSize)).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
    }

    private func id(_ seed: Int) -> ChunkID { SHA256.hash(chunk(seed)) }

    private func fill(_ store: ChunkStore, count: Int) throws {
        let chunks: [[UInt8]] = (0..<count).map { chunk($0) }
        try store.put(chunks)
    }

    @Test func anUnreadableChunkIsQuarantinedReportedAndRepaired() throws {
        let disk = SimulatedFileSystem(seed: 1)
        let store = try ChunkStore("/chunks", options: options(), system: disk)
        let faults = Faults()
        store.onFault { fault in faults.all.withLock { $0.append(fault) } }
        try fill(store, count: 4)
        disk.makeUnreadable(Self.pack, at: 0)
        // A reader is told to fetch the chunk, not given an error.
        let reference = ChunkReference(id: id(0), length: UInt32(chunk(0).count))
        let extent = Extent(offset: 0, length: 100, chunk: reference, chunkOffset: 0)
        var out = [UInt8](repeating: 0, count: 100)
        let missing = try out.withUnsafeMutableBytes { try store.read([extent], at: 0, into: $0) }
        #expect(missing == [reference])
        #expect(try store.has([id(0), id(1)]) == [false, true])
        let reported = faults.all.withLock { $0.count }
        #expect(reported == 1)
        try store.put(chunk(0))
        #expect(try store.get(id(0)) == chunk(0))
        #expect(try store.quarantined().isEmpty)
        try store.close()
    }

    @Test func copyingACompressedChunkToAPeerQuarantinesIt() throws {
        let disk = SimulatedFileSystem(seed: 2)
        let store = try ChunkStore("/chunks", options: options(), system: disk)
        let name = try store.put([UInt8](repeating: 7, count: 9_000)).id
        #expect(try store.getStored(name).codec == .zstd)
        disk.makeUnreadable(Self.pack, at: 0)
        #expect(throws: StorageError.self) { try store.getStored(name) }
        #expect(try store.quarantined() == [name])
        try store.close()
    }

    @Test func aChunkComesBackWhenItsSectorDoes() throws {
        let disk = SimulatedFileSystem(seed: 3)
        let store = try ChunkStore("/chunks", options: options(), system: disk)
        try fill(store, count: 1)
        disk.makeUnreadable(Self.pack, at: 4_096)
        #expect(throws: StorageError.self) { try store.get(id(0)) }
        // The append rewrites the block.
        try store.put(chunk(1))
        #expect(try store.get(id(0)) == chunk(0))
        #expect(try store.has([id(0)]) == [true])
        try store.close()
    }

    @Test func scrubContinuesPastAnUnreadableSector() throws {
        let disk = SimulatedFileSystem(seed: 4)
        let store = try ChunkStore("/chunks", options: options(), system: disk)
        try fill(store, count: 8)
        disk.makeUnreadable(Self.pack, at: 3 * 4_096)
        let step = try store.scrub(budget: 1 << 20)
        #expect(step.isRoundComplete && step.chunks == 8)
        #expect(Set(step.corrupt) == [id(2), id(3)])
        try store.close()
    }

    /// With and without the footer, which lists the frames.
    @Test(arguments: [false, true]) func compactionContinuesPastAnUnreadableSector(losesFooter: Bool) throws {
        let disk = SimulatedFileSystem(seed: 5)
        let store = try ChunkStore("/chunks", options: options(packSize: 64 + 10 * 4_096), system: disk)
        try fill(store, count: 11)
        try store.delete([0, 1, 2, 4, 6, 7, 8, 9].map { id($0) })
        disk.makeUnreadable(Self.pack, at: 3 * 4_096)
        if losesFooter { disk.makeUnreadable(Self.pack, at: 10 * 4_096) }
        #expect(try store.compact(budget: 1 << 20).removedPacks == 0)
        #expect(try store.quarantined() == [id(3)])
        try store.put(chunk(3))
        #expect(try store.compact(budget: 1 << 20).removedPacks == 1)
        #expect(try store.get(id(5)) == chunk(5))
        try store.close()
    }

    @Test(arguments: [0, 3, 8]) func aStoreRebuildsItsIndexPastAnUnreadableSector(block: Int) throws {
        let disk = SimulatedFileSystem(seed: 6)
        do {
            let store = try ChunkStore("/chunks", options: options(), system: disk)
            try fill(store, count: 8)
            try store.close()
        }
        for suffix in ["", "-wal"] { try disk.remove("/chunks/index.sqlite" + suffix) }
        let size = disk.content(Self.pack)?.count
        disk.makeUnreadable(Self.pack, at: block * 4_096)
        let store = try ChunkStore("/chunks", options: options(), system: disk)
        for seed in 0..<8 where seed != block && seed != block - 1 { #expect(try store.get(id(seed)) == chunk(seed)) }
        #expect(!store.openFindings.isEmpty)
        #expect(disk.content(Self.pack)?.count == size, "an unreadable tail is not cut off")
        try store.close()
    }

    /// With two failing syncs the marker file cannot be written either.
    @Test(arguments: [1, 2], [false, true]) func aFailedIndexSyncStopsTheStoreAndLosesNothing(failures: Int, losesPower: Bool) throws {
        for seed in 1...10 as ClosedRange<UInt64> {
            let disk = SimulatedFileSystem(seed: seed)
            do {
                let store = try ChunkStore("/chunks", options: options(packSize: 64 + 4 * 4_096), system: disk)
                try fill(store, count: 10)
                // The first pack is empty, so the only sync of this compaction is the checkpoint before its removal.
                try store.delete((0..<4).map { id($0) })
                disk.failingSyncs = failures
                #expect(throws: StorageError.self) { try store.compact(budget: 1 << 20) }
                #expect(store.failure != nil)
                #expect(throws: StorageError.self) { try store.compact(budget: 1 << 20) }
                #expect(throws: StorageError.self) { try store.put(chunk(99)) }
                disk.restart(losesPower: losesPower)
            }
            let store = try ChunkStore("/chunks", options: options(), system: disk)
            #expect(store.failure == nil)
            for kept in 4..<10 { #expect(try store.get(id(kept)) == chunk(kept), "seed \(seed)") }
            try store.close()
        }
    }
}
