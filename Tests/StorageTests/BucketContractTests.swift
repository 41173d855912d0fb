import Primitives
import Storage
import Testing

/// What a chunk store needs from a bucket, and how it recovers with one. Runs against real servers too (`TestBucket`).
@Suite struct BucketContractTests {
    let scratch: Scratch
    let objects: any ObjectStore
    let samples = (0..<20).map { Sample.random($0, 5_000) }

    init() throws { (scratch, objects) = (try Scratch(), try TestBucket.make()) }

    func open(cacheBytes: UInt64 = 1) throws -> ChunkStore {
        try ChunkStore(scratch.path, options: Sample.store(in: objects, cacheBytes: cacheBytes))
    }

    /// Writes the samples in format 1, then opens the store with the bucket and uploads them.
    func migrated(cacheBytes: UInt64 = 1) throws -> ChunkStore {
        let local = try ChunkStore(scratch.path, options: Sample.smallStore)
        try local.put(samples)
        try local.close()
        let store = try open(cacheBytes: cacheBytes)
        try store.uploadAll()
        return store
    }

    func expectSamples(in store: ChunkStore) throws {
        for bytes in samples { #expect(try store.get(SHA256.hash(bytes)) == bytes) }
        try store.close()
    }

    func adopt(into store: ChunkStore) throws {
        let inventory = try #require(BucketInventory(store))
        for orphan in try inventory.orphans(in: "node-1/", of: 1) { try inventory.adopt(orphan) }
        try store.uploadAll()
    }

    @Test func smallPacksAreMergedOnceThereAreMany() throws {
        var options = Sample.store(in: objects, cacheBytes: 1 << 20)
        options.bucket?.smallPacks.count = 10
        let store = try ChunkStore(scratch.path, options: options)
        let tiny = (0..<10).map { Sample.random($0, 100) }
        func packs() throws -> Int { try objects.list(prefix: "node-1/").count { $0.key.hasSuffix(".pack") } }
        for (index, bytes) in tiny.enumerated() {
            try store.put(bytes)
            try store.uploadAll()
            #expect(try packs() == index + 1)
            #expect(try store.compact(budget: .max).removedPacks == (index == 9 ? 10 : 0))
        }
        try store.uploadAll()
        #expect(try packs() == 1 && store.compact(budget: .max).copiedBytes == 0)
        for bytes in tiny { #expect(try store.get(SHA256.hash(bytes)) == bytes) }
        try store.close()
    }

    @Test func objectsAreReadCopiedAndDeleted() throws {
        let key = "a b+&é/c"
        try objects.put([1, 2, 3, 4], to: key)
        #expect(try objects.get(key, range: 1..<3)?.array == [2, 3])
        #expect(try objects.get(key, range: 3..<9)?.array == [4])
        #expect(try objects.get(key, range: 4..<9)?.array == [])
        #expect(try objects.copy(key, to: "b"))
        #expect(try objects.list(prefix: "a ") == [StoredObject(key: key, size: 4)])
        for _ in 0..<2 { try objects.delete(key) }
        #expect(try objects.get(key, range: 0..<1) == nil)
        #expect(try !objects.copy(key, to: "c"))
        #expect(try objects.list(prefix: "") == [StoredObject(key: "b", size: 4)])
    }

    @Test func listingsSpanPages() throws {
        let keys = (1_000..<2_005).map { "\($0)" }
        for key in keys { try objects.put([0], to: key) }
        #expect(try objects.list(prefix: "").map(\.key) == keys)
    }

    @Test func aMigratedStoreNeedsItsBucket() throws {
        try expectSamples(in: migrated())
        #expect(try scratch.names("packs").allSatisfy { $0.hasSuffix(".stub") })
        #expect(try String(decoding: scratch.bytes("store.json"), as: UTF8.self).contains("\"format\": 3"))
        #expect(storageError { _ = try ChunkStore(scratch.path) }?.description.contains("object_store") == true)
        try expectSamples(in: open())
    }

    @Test func writesContinueDuringAMigration() throws {
        let local = try ChunkStore(scratch.path, options: Sample.smallStore)
        try local.put(Array(samples.dropLast()))
        try local.close()
        let store = try open(cacheBytes: 32 << 10)
        #expect(try PackUploader(store)?.step() == true)
        try store.put(samples[samples.count - 1])
        try expectSamples(in: store)
    }

    @Test func anOfflineRepairKeepsUploadedChunks() throws {
        try migrated().close()
        for repair in [false, true] {
            let result = try StoreCheck.run(scratch.path, repair: repair)
            #expect(result.isSound && result.lostChunks.isEmpty && result.indexedChunks == samples.count && result.uploadedPacks > 0)
        }
        try expectSamples(in: open())
    }

    @Test(arguments: [0, 30]) func aCorruptStubIsRecreated(offset: Int) throws {
        try migrated().close()
        try scratch.flip("packs/0000000001.stub", at: offset)
        let store = try open()
        #expect(try store.openFindings + (BucketInventory(store)?.dropMissing() ?? []) != [])
        try adopt(into: store)
        try expectSamples(in: store)
    }

    @Test func anEmptyDiskAdoptsThePacks() throws {
        try migrated().close()
        let other = try Scratch()
        defer { withExtendedLifetime(other) {} }
        let store = try ChunkStore(other.path, options: Sample.store(in: objects, prefix: "node-2/", owner: 2, cacheBytes: 1))
        try adopt(into: store)
        #expect(try objects.list(prefix: "node-1/").allSatisfy { $0.key.hasPrefix("node-1/owner/") })
        try expectSamples(in: store)
    }

    /// Flips a byte of every sample in the objects below the prefix.
    func corrupt(_ prefix: String) throws {
        for object in try objects.list(prefix: prefix) where object.key.hasSuffix(".pack") {
            var bytes = try #require(try objects.get(object.key, range: 0..<object.size)).array
            for sample in samples { if let place = bytes.firstRange(of: sample.prefix(16)) { bytes[place.lowerBound] ^= 1 } }
            try objects.put(bytes, to: object.key)
        }
    }

    @Test(arguments: [false, true]) func aVerifiedChunkSurvivesTheEvictionOfItsPack(isDeleted: Bool) throws {
        let store = try migrated(cacheBytes: 1 << 20)
        let ids = samples.map { SHA256.hash($0) }
        try corrupt("node-1/")
        if isDeleted {
            for object in try objects.list(prefix: "node-1/") where object.key.hasSuffix(".pack") { try objects.delete(object.key) }
            #expect(throws: StorageError.self) { try store.verify(ids) }
            #expect(try #require(BucketInventory(store)).takeNewLoss())
            return try store.close()
        }
        #expect(try store.verify(ids) == ids.map { _ in true })
        try store.uploadAll()
        try store.close()
        try expectSamples(in: try open())
    }

    @Test func verificationKeepsACachedPackOnAFullDisk() throws {
        try migrated(cacheBytes: 1 << 20).close()
        try corrupt("node-1/")
        var options = Sample.store(in: objects, cacheBytes: 1 << 20)
        options.reserveBytes = 1 << 60
        let store = try ChunkStore(scratch.path, options: options)
        #expect(try store.verify(samples.map { SHA256.hash($0) }) == samples.map { _ in true })
        try store.uploadAll()
        try store.close()
        try expectSamples(in: try open())
    }

    @Test(arguments: [1, 1 << 20] as [UInt64]) func adoptionKeepsWhatTheStoreHasOnlyCorrupt(cacheBytes: UInt64) throws {
        try migrated().close()
        let other = try Scratch()
        defer { withExtendedLifetime(other) {} }
        func second(_ cacheBytes: UInt64) throws -> ChunkStore {
            try ChunkStore(other.path, options: Sample.store(in: objects, prefix: "node-2/", owner: 2, cacheBytes: cacheBytes))
        }
        let filled = try second(1 << 20)
        try filled.put(samples)
        try filled.uploadAll()
        try filled.close()
        try corrupt("node-2/")
        let store = try second(cacheBytes)
        try adopt(into: store)
        try store.close()
        try expectSamples(in: try second(1))
    }

    @Test func anObjectThatIsBrieflyMissingIsKept() throws {
        let store = try migrated()
        let key = try objects.list(prefix: "")[0].key
        try #require(try objects.copy(key, to: "aside"))
        try objects.delete(key)
        try store.delete(samples[1...2].map { SHA256.hash($0) })
        #expect(throws: StorageError.self) { try store.compact(budget: .max) }
        #expect(store.isUnreachable(SHA256.hash(samples[0])))
        try #require(try objects.copy("aside", to: key))
        try store.uploadAll()
        #expect(try store.get(SHA256.hash(samples[0])) == samples[0])
        try store.close()
    }

    @Test func aCorruptObjectIsNotServed() throws {
        let store = try migrated()
        let object = try objects.list(prefix: "")[0]
        var bytes = try #require(try objects.get(object.key, range: 0..<object.size)).array
        bytes[200] ^= 1
        try objects.put(bytes, to: object.key)
        let chunks = samples.prefix(2).map { ChunkReference(id: SHA256.hash($0), length: 5_000) }
        let extents = zip([0, 5_000], chunks).map { Extent(offset: $0, length: 5_000, chunk: $1, chunkOffset: 0) }
        var out = [UInt8](repeating: 1, count: 10_000)
        #expect(try out.withUnsafeMutableBytes { try store.read(extents, at: 0, into: $0) } == [chunks[0]])
        #expect(out == [UInt8](repeating: 0, count: 5_000) + samples[1])
        #expect(try store.quarantined() == [SHA256.hash(samples[0])])
        try store.put(samples[0])
        try expectSamples(in: store)
    }

    /// Zeroes every object, and returns what they held.
    func zeroObjects() throws -> [(key: String, bytes: [UInt8])] {
        try objects.list(prefix: "").filter { $0.key.hasSuffix(".pack") }.map { object in
            let bytes = try #require(try objects.get(object.key, range: 0..<object.size)).array
            try objects.put([UInt8](repeating: 0, count: bytes.count), to: object.key)
            return (object.key, bytes)
        }
    }

    @Test(arguments: [false, true]) func aMisreadPackIsKept(isFoundByCompaction: Bool) throws {
        try migrated().close()
        let store = try open(cacheBytes: 1 << 20)
        let ids = samples.map { SHA256.hash($0) }
        try store.delete([ids[0]])
        let originals = try zeroObjects()
        if !isFoundByCompaction { for id in ids { #expect(throws: StorageError.self) { try store.get(id) } } }
        let step = try store.compact(budget: 1 << 20, thoroughUpTo: store.newestPack, erases: true)
        #expect(step.isIdle && step.removedPacks == 0)
        for (key, bytes) in originals { try objects.put(bytes, to: key) }
        let suspects = try store.quarantined(among: ids)
        #expect(!suspects.isEmpty)
        store.readAgain(suspects)
        #expect(try store.has(ids) == ids.map { $0 != ids[0] })
        #expect(try store.compact(budget: 1 << 20).removedPacks > 0)
        try store.close()
    }

    @Test func unreferencedCorruptChunksAreSweptWithTheirPacks() throws {
        let store = try migrated()
        let packs = try zeroObjects().count
        for bytes in samples.prefix(12) { #expect(throws: StorageError.self) { try store.get(SHA256.hash(bytes)) } }
        var page = try store.listIdle(after: nil, limit: 3, idle: .seconds(-1))
        var listed = page.ids
        while let next = page.next {
            page = try store.listIdle(after: next, limit: 3, idle: .seconds(-1))
            listed += page.ids
        }
        #expect(listed == samples.map { SHA256.hash($0) }.sorted())
        _ = try store.sweep(listed, idle: .seconds(-3_600))
        #expect(try store.quarantined() == [] && store.compact(budget: 1 << 20).removedPacks == packs)
        try store.close()
    }

    @Test(arguments: [false, true]) func aLostObjectIsUploadedAgainOrReportedMissing(isCached: Bool) throws {
        let store = try migrated(cacheBytes: isCached ? 1 << 20 : 1)
        let before = try objects.list(prefix: "")
        try objects.delete(before[0].key)
        #expect(try BucketInventory(store)?.dropMissing().count == 1)
        try store.uploadAll()
        #expect(try store.has([SHA256.hash(samples[0])]) == [isCached])
        #expect(try objects.list(prefix: "").count == before.count - (isCached ? 0 : 1))
        try store.close()
    }
}
