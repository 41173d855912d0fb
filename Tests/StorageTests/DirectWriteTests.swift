import Chunks
import Foundation
import Primitives
import Storage
import Synchronization
import Testing

/// Chunks that stay in the store's cache, and are written past the system's.
@Suite struct DirectWriteTests {
    private static let pack = "packs/0000000001.pack"

    private func store(_ scratch: Scratch, system: any FileSystem = .posix, cacheBytes: Int = 16 << 20) throws -> ChunkStore {
        var options = ChunkStoreOptions()
        options.cacheBytes = cacheBytes
        options.reserveBytes = 0
        return try ChunkStore(scratch.path, options: options, system: system)
    }

    @discardableResult private func write(_ bytes: [UInt8], to store: ChunkStore, keeps: Bool = true) throws -> [Extent] {
        let ingest = ChunkIngest(store, keeps: keeps)
        try ingest.feed(bytes)
        return try ingest.finish()
    }

    private func read(_ extents: [Extent], from store: ChunkStore) throws -> [UInt8] { try extents.flatMap { try store.get($0.chunk.id) } }

    /// What is short, compresses, or does not stay in the cache is left to the system's: only a direct write ends with a block.
    @Test func onlyWhatTheCacheHasAsItIs() throws {
        let cases: [(bytes: [UInt8], keeps: Bool, cacheBytes: Int, isDirect: Bool)] = [
            (Sample.random(1, 200_000), true, 16 << 20, true), (Sample.random(1, 100_000), true, 16 << 20, false),
            (Sample.text(1, 200_000), true, 16 << 20, false), (Sample.random(1, 200_000), false, 16 << 20, false),
            (Sample.random(1, 200_000), true, 0, false),
        ]
        for (place, one) in cases.enumerated() {
            let scratch = try Scratch()
            let store = try store(scratch, cacheBytes: one.cacheBytes)
            try write(one.bytes, to: store, keeps: one.keeps)
            #expect(try (scratch.bytes(Self.pack).count % 4_096 == 0) == one.isDirect, "case \(place)")
            try store.close()
            #expect(try scratch.bytes(Self.pack).count % 4_096 != 0, "case \(place)")
        }
    }

    /// Both kinds of write share blocks, and the system's cache, which reading fills, must not keep what a block was before.
    @Test func theyTakeTurnsWithOthersAndOutliveAKill() throws {
        let scratch = try Scratch()
        let store = try store(scratch)
        var files: [(bytes: [UInt8], extents: [Extent])] = []
        for (seed, count) in [150_001, 333, 700_000, 140_000, 9_000, 17, 3_000_000, 131_072].enumerated() {
            let bytes = Sample.random(UInt64(seed), count)
            files.append((bytes, try write(bytes, to: store)))
            #expect(try store.scrub(budget: 1 << 30).findings == [])
        }
        let killed = try scratch.copy()
        try store.close()
        #expect(try killed.bytes(Self.pack).count > scratch.bytes(Self.pack).count)
        #expect(try StoreCheck.run(killed.path).findings == [])
        let again = try self.store(killed)
        #expect(again.openFindings == [])
        let more = Sample.random(99, 400_000)
        files.append((more, try write(more, to: again)))
        try again.close()
        let last = try self.store(killed)
        for file in files { #expect(try read(file.extents, from: last) == file.bytes) }
        try last.close()
        #expect(try StoreCheck.run(killed.path).isSound)
    }

    @Test func aPackThatIsFullEndsWithItsFooter() throws {
        let scratch = try Scratch()
        var options = ChunkStoreOptions()
        options.packSize = 200 << 10
        let store = try ChunkStore(scratch.path, options: options)
        for seed in 0..<5 as Range<UInt64> { try write(Sample.random(seed, 150_000), to: store) }
        try store.close()
        #expect(try scratch.names("packs").count >= 5 && scratch.bytes(Self.pack).suffix(8) == Array("ATOLSEAL".utf8)[...])
        #expect(try StoreCheck.run(scratch.path).isSound)
    }

    @Test func aFullDiskLeavesWhatSharesTheBlock() throws {
        let scratch = try Scratch()
        let saboteur = Saboteur()
        let store = try store(scratch, system: saboteur.system)
        let (first, second) = (Sample.random(1, 150_000), Sample.random(2, 150_000))
        var extents = try write(first, to: store)
        saboteur.fillDisk(".pack", after: 10_000)
        guard case .noSpace = storageError({ try write(second, to: store) }) else { return #expect(Bool(false)) }
        saboteur.set(nil)
        extents += try write(second, to: store)
        try store.close()
        let again = try self.store(scratch)
        #expect(try read(extents, from: again) == first + second)
        try again.close()
    }

    /// What was staged before it shares its first block, and is not durable by a sync that succeeds.
    @Test func aWriteThatTheDiskFailsIsAsBadAsASyncThatItFails() throws {
        let scratch = try Scratch()
        let saboteur = Saboteur()
        let store = try store(scratch, system: saboteur.system)
        let (first, second) = (Sample.random(1, 150_000), Sample.random(2, 150_000))
        var extents = try write(first, to: store)
        let staged = try Sample.random(3, 500).withUnsafeBytes { try store.stage($0) }
        saboteur.set { if case .write(let path, _, _) = $0, path.hasSuffix(".pack") { .fail(errno: EIO) } else { .proceed } }
        guard case .io = storageError({ try write(second, to: store) }) else { return #expect(Bool(false)) }
        saboteur.set(nil)
        guard case .lostBeforeSync = storageError({ try store.sync(through: staged.ticket) }) else { return #expect(Bool(false)) }
        extents += try write(second, to: store)
        try store.close()
        #expect(try scratch.names("packs").count == 2 && StoreCheck.run(scratch.path).isSound)
        let again = try self.store(scratch)
        #expect(try read(extents, from: again) == first + second)
        try again.close()
    }

    /// By mincore(2), where the temporary files are on ext4: a file system in memory has them there whatever is asked for.
    @Test(arguments: [true, false]) func theSystemKeepsNoCopy(isOn: Bool) throws {
        let scratch = try Scratch()
        let mounted = try String(contentsOfFile: "/proc/self/mounts", encoding: .utf8).split(separator: "\n").map {
            $0.split(separator: " ")
        }
        let own = mounted.filter { scratch.path.hasPrefix($0[1]) }.reversed().max { $0[1].count < $1[1].count }
        guard own?[2] == "ext4", getpagesize() == 4_096 else { return print("SKIPPED theSystemKeepsNoCopy: it needs ext4") }
        var options = ChunkStoreOptions()
        if !isOn { options.directBytes = nil }
        let store = try ChunkStore(scratch.path, options: options)
        try write(Sample.random(1, 1 << 20), to: store)
        let file = open(scratch.path + "/" + Self.pack, O_RDONLY)
        let mapped = try #require(mmap(nil, 1 << 20, PROT_READ, MAP_SHARED, file, 0))
        var pages = [UInt8](repeating: 0, count: 256)
        #expect(mincore(mapped, 1 << 20, &pages) == 0)
        #expect((pages.count { $0 & 1 == 1 } < 64) == isOn)
        munmap(mapped, 1 << 20)
        close(file)
        try store.close()
    }

    /// Before and after the cache has made its copies, readers and other nodes get them without the disk.
    @Test func whatIsLentIsNotReadFromTheDisk() throws {
        let scratch = try Scratch()
        let saboteur = Saboteur()
        let store = try store(scratch, system: saboteur.system)
        let bytes = Sample.random(1, 6 << 20)
        let ingest = ChunkIngest(store, keeps: true)
        try ingest.feed(bytes)
        let extents = try ingest.end().extents
        saboteur.set { if case .read = $0 { .fail(errno: EIO) } else { .proceed } }
        let half = extents.count / 2
        let early = try extents[..<half].flatMap { try store.getStored($0.chunk.id).payload }
        #expect(try store.statistics().cacheBytes == bytes.count)
        ingest.keepStored()
        #expect(try early + read(Array(extents[half...]), from: store) == bytes)
        #expect(try store.statistics().cacheBytes == bytes.count)
        try store.close()
    }

    /// The requests do not stay in memory for a stream that was given up, and a chunk that was deleted does not come back with them.
    @Test func loansEnd() throws {
        let scratch = try Scratch()
        let store = try store(scratch)
        func lend(_ seed: UInt64, _ then: (ChunkIngest, [Extent]) throws -> Void) throws {
            let ingest = ChunkIngest(store, keeps: true)
            try ingest.feed(Sample.random(seed, 1 << 20))
            let stored = try ingest.end()
            try store.sync(through: stored.ticket)
            #expect(try store.statistics().cacheBytes == 1 << 20)
            try then(ingest, stored.extents)
            #expect(try store.statistics().cacheBytes == 0)
        }
        try lend(1) { ingest, _ in ingest.cancel() }
        try lend(2) { ingest, extents in
            try store.delete(extents.map(\.chunk.id))
            ingest.keepStored()
        }
        try store.close()
    }
}
