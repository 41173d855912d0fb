import Encryption
import Foundation
import Primitives
import Storage
import StorageSimulation
import Testing

/// A bucket prefix belongs to one data directory and one line of its history.
@Suite struct PrefixClaimTests {
    let scratch: Scratch
    let objects = SimulatedObjectStore(seed: 1)
    let samples = (0..<20).map { Sample.random($0, 5_000) }

    init() throws { scratch = try Scratch() }

    func open(_ directory: Scratch, owner: UInt64 = 1, takeOver: String? = nil, in other: (any ObjectStore)? = nil) throws -> ChunkStore {
        var options = Sample.store(in: other ?? objects, owner: owner, cacheBytes: 1 << 20)
        options.bucket?.takeOver = takeOver
        return try ChunkStore(directory.path, options: options)
    }

    func upload(_ chunks: ArraySlice<[UInt8]>, to store: ChunkStore) throws {
        try store.put(Array(chunks))
        try store.uploadAll()
    }

    /// Tries everything that changes a bucket. Returns the object that the refusal names.
    @discardableResult func expectRefusal(_ store: ChunkStore, isOldCopy: Bool) throws -> String? {
        let before = objects.objects
        let inventory = try #require(BucketInventory(store))
        let refusal = storageError { try inventory.confirmClaim() }
        #expect(storageError { try inventory.claim() } == refusal)
        #expect(storageError { _ = try inventory.dropMissing() } == refusal)
        #expect(storageError { _ = try inventory.orphans(in: "node-1/", of: 1) } == refusal)
        try store.delete(store.list(after: nil, limit: 1_000).map(\.id))
        _ = try store.compact(budget: .max)
        try store.put(Sample.random(99, 5_000))
        #expect(storageError { try store.uploadAll() } == refusal)
        #expect(objects.objects == before)
        try store.close()
        guard case .foreignPrefix(_, let object, isOldCopy)? = refusal else {
            Issue.record("unexpected result: \(String(describing: refusal))")
            return nil
        }
        return object
    }

    func expectSamples(in store: ChunkStore) throws {
        let inventory = try #require(BucketInventory(store))
        try inventory.claim()
        #expect(try inventory.dropMissing().isEmpty)
        for orphan in try inventory.orphans(in: "node-1/", of: 1) { try inventory.adopt(orphan) }
        try store.uploadAll()
        for bytes in samples { #expect(try store.get(SHA256.hash(bytes)) == bytes) }
        #expect(try objects.list(prefix: "node-1/owner/").count == 1)
        try store.close()
    }

    @Test func anEmptyDirectoryIsRefused() throws {
        let store = try open(scratch)
        try upload(samples[...], to: store)
        let empty = try Scratch()
        defer { withExtendedLifetime(empty) {} }
        for _ in 0..<2 { try expectRefusal(open(empty, owner: 2), isOldCopy: false) }
        try expectSamples(in: store)
    }

    @Test func aCopyOfARunningStoreIsRefusedAfterTheNextUpload() throws {
        let store = try open(scratch)
        try upload(samples[..<10], to: store)
        let copy = try scratch.copy()
        defer { withExtendedLifetime(copy) {} }
        try upload(samples[10...], to: store)
        try expectRefusal(open(copy), isOldCopy: true)
        try expectSamples(in: store)
    }

    @Test func ofTwoRunningCopiesOnlyTheFirstToClaimContinues() throws {
        let original = try open(scratch)
        try upload(samples[...], to: original)
        let copy = try scratch.copy()
        defer { withExtendedLifetime(copy) {} }
        let twin = try open(copy)
        try BucketInventory(twin)?.confirmClaim()
        try expectRefusal(original, isOldCopy: true)
        try expectSamples(in: twin)
    }

    @Test func failedClaimsDoNotOvertakeACopy() throws {
        var store = try open(scratch)
        try upload(samples[...], to: store)
        try store.close()
        let copy = try scratch.copy()
        defer { withExtendedLifetime(copy) {} }
        for _ in 0..<5 {
            store = try open(scratch, in: OverQuota(objects: objects))
            #expect(throws: StorageError.self) { try BucketInventory(store)?.claim() }
            try store.close()
        }
        try expectSamples(in: open(copy))
        try expectRefusal(open(scratch), isOldCopy: true)
    }

    @Test func aBucketOverItsQuotaIsStillFreed() throws {
        var store = try open(scratch)
        try upload(samples[...], to: store)
        try store.close()
        store = try open(scratch, in: OverQuota(objects: objects))
        try store.delete(samples.map { SHA256.hash($0) })
        _ = try store.compact(budget: .max)
        try store.uploadAll()
        #expect(!objects.objects.keys.contains { $0.hasSuffix(".pack") })
        try store.close()
    }

    @Test func aTakeOverAppliesOnlyToTheObjectThatItNames() throws {
        let store = try open(scratch)
        try upload(samples[..<10], to: store)
        let copy = try scratch.copy()
        let probes = try [scratch.copy(), scratch.copy()]
        defer { withExtendedLifetime((copy, probes)) {} }
        try upload(samples[10..<15], to: store)
        let outdated = try expectRefusal(open(probes[0]), isOldCopy: true)
        try upload(samples[15...], to: store)
        let newest = try expectRefusal(open(probes[1], takeOver: outdated), isOldCopy: true)
        try expectSamples(in: open(copy, takeOver: newest))
        try expectRefusal(store, isOldCopy: true)
    }

    @Test func aRemovedNodesPrefixIsAdoptedOnlyFromItsOwnDirectory() throws {
        let store = try open(scratch)
        try upload(samples[...], to: store)
        let other = try Scratch()
        defer { withExtendedLifetime(other) {} }
        let heir = try ChunkStore(other.path, options: Sample.store(in: objects, prefix: "node-2/", owner: 2, cacheBytes: 1))
        let inventory = try #require(BucketInventory(heir))
        #expect(storageError { _ = try inventory.orphans(in: "node-1/", of: 7) }?.description.contains("another data directory") == true)
        #expect(try !inventory.orphans(in: "node-1/", of: 1).isEmpty)
        try heir.close()
        try store.close()
    }

    // MARK: Format 2

    /// Unpacks what release 5056ff53 wrote: a bucket with the samples and the object of an interrupted upload, its store, and a copy
    /// of that store from when it had ten samples.
    func format2(_ directory: String) throws -> Scratch {
        let archive = URL(fileURLWithPath: #filePath + "/../../ProcessTests/Fixtures/chunk-store-format-2.tar.gz").standardized.path
        let unpacked = try Scratch()
        let tar = try Process.run(URL(fileURLWithPath: "/bin/tar"), arguments: ["-xzf", archive, "--no-same-owner", "-C", scratch.path])
        tar.waitUntilExit()
        try #require(tar.terminationStatus == 0)
        if objects.objects.isEmpty {
            for name in try scratch.names("bucket") { objects.objects["node-1/" + name] = try scratch.bytes("bucket/" + name) }
        }
        try FileManager.default.removeItem(atPath: unpacked.path)
        try FileManager.default.moveItem(atPath: scratch.path + "/" + directory, toPath: unpacked.path)
        try #require(try String(decoding: unpacked.bytes("store.json"), as: UTF8.self).contains("\"format\": 2"))
        return unpacked
    }

    @Test func aStoreOfFormat2ClaimsItsPrefixAndOthersAreRefused() throws {
        let (old, current, empty) = try (format2("old-copy"), format2("store"), Scratch())
        defer { withExtendedLifetime((old, current, empty)) {} }
        try expectRefusal(open(empty, owner: 2), isOldCopy: false)
        // The second time, the copy has written packs with the numbers that it does not know.
        for _ in 0..<2 { try expectRefusal(open(old), isOldCopy: true) }
        try expectSamples(in: open(current))
        #expect(try String(decoding: current.bytes("store.json"), as: UTF8.self).contains("\"format\": 3"))
    }

    @Test func aStoreOfFormat2IsEncryptedByCompaction() throws {
        let directory = try format2("store")
        defer { withExtendedLifetime(directory) {} }
        var options = Sample.store(in: objects, cacheBytes: 1 << 20)
        options.bucket?.keys = [.random()]
        try expectSamples(in: ChunkStore(directory.path, options: options))
        #expect(try String(decoding: directory.bytes("store.json"), as: UTF8.self).contains("\"format\": 4"))
        func isReadable(_ sample: [UInt8]) -> Bool { objects.objects.values.contains { Data($0).range(of: Data(sample)) != nil } }
        #expect(samples.allSatisfy(isReadable))

        let store = try ChunkStore(directory.path, options: options)
        _ = try store.compact(budget: .max)
        try store.uploadAll()
        #expect(!samples.contains(where: isReadable) && store.bucketStatistics?.unencryptedBytes == 0)
        try store.close()
        for name in try directory.names("packs") where name.hasSuffix(".pack") {
            try FileManager.default.removeItem(atPath: directory.path + "/packs/" + name)
        }
        try expectSamples(in: ChunkStore(directory.path, options: options))
    }
}

/// A bucket that accepts no new object.
private struct OverQuota: ObjectStore {
    let objects: SimulatedObjectStore
    var location: String { objects.location }

    func put(_ bytes: [UInt8], to key: String) throws(StorageError) { throw .objectStore("over quota") }
    func copy(_ source: String, to key: String) throws(StorageError) -> Bool { throw .objectStore("over quota") }
    func get(_ key: String, range: Range<UInt64>) throws(StorageError) -> SharedBytes? { try objects.get(key, range: range) }
    func delete(_ key: String) throws(StorageError) { try objects.delete(key) }
    func list(prefix: String) throws(StorageError) -> [StoredObject] { try objects.list(prefix: prefix) }
}
