import Chunks
import Encryption
import Primitives
import Storage

/// A chunk store with a bucket, under outages, throttling, timeouts, crashes at any disk call, a corrupt cache, lost disks, and starts
/// on a wrong data directory. In most runs the operator turns encryption on, replaces the key, and starts with a wrong key.
///
/// It checks that an acknowledged chunk is never lost with a crash, and never with the disk once it was uploaded; that cached reads
/// and writes continue during faults; that the cache is bounded; and that a wrong directory is refused and changes nothing;
/// that no plaintext remains once a key is set; and that no pack remains when all chunks are deleted.
struct BucketRun {
    private static let directory = "/node/chunks"
    private static let cacheBytes: UInt64 = 32 << 10
    private static let largestChunk = 2_500

    private var random: SeededGenerator
    private var disk: SimulatedFileSystem
    private let bucket: SimulatedObjectStore
    private let mutant: StorageMutant?
    private var store: ChunkStore?
    /// Counts the replacements of the node.
    private var node = 0
    /// Acknowledged and not deleted. `isUploaded`: the backlog has been empty since.
    private var held: [(id: ChunkID, bytes: [UInt8], isUploaded: Bool)] = []
    /// A cached file may be corrupt, so a read that looks cached can need the bucket.
    private var mayHaveCorruptCache = false
    /// A copy of the node's disk. It is old once a chunk that was put after it has been uploaded.
    private var copy: (disk: SimulatedFileSystem, laterChunks: [ChunkID], isOld: Bool)?

    /// The configured key and its predecessors, and all that have ever been configured.
    private var keys: [EncryptionKey] = []
    private var allKeys: [EncryptionKey] = []

    private var prefix: String { "node-\(node)/" }

    init(seed: UInt64, mutant: StorageMutant?) {
        random = SeededGenerator(seed: SeededGenerator.mix(seed) ^ 0x6275_636B)
        disk = SimulatedFileSystem(seed: random.next())
        bucket = SimulatedObjectStore(seed: random.next())
        self.mutant = mutant
    }

    mutating func run(_ record: inout RunRecorder) {
        if random.below(3) == 0 { addKey() }
        for _ in 0..<40 + random.below(160) where record.violations.isEmpty {
            record.operations += 1
            do throws(StorageError) { try step(&record) } catch {
                record.line("fails: \(error)", 20)
                if !isExcused(error) { record.violate("with a bucket: \(error)") }
            }
            if disk.isDown { crash(&record) }
        }
        if record.violations.isEmpty {
            do throws(StorageError) { try finish(&record) } catch { record.violate("with a healthy bucket: \(error)") }
        }
        record.calls += disk.calls
        store = nil
    }

    private func isExcused(_ error: StorageError) -> Bool {
        switch error {
        case .objectStore: bucket.condition != .healthy
        case .backlogFull: store?.bucketStatistics.map { $0.backlogBytes + UInt64(Self.largestChunk + 64) > $0.backlogLimit } ?? false
        default: disk.isDown
        }
    }

    private mutating func step(_ record: inout RunRecorder) throws(StorageError) {
        let store = try open()
        let choice = random.below(100)
        record.line("bucket step \(choice)", choice)
        switch choice {
        case 0..<6:
            bucket.condition = SimulatedObjectStore.Condition.allCases[max(0, random.below(6) - 2)]
            record.line("the bucket is \(bucket.condition)")
        case 6..<9: disk.stop(after: random.below(30))
        case 9: crash(&record)
        case 10: try replaceNode(&record)
        case 11: corruptCache()
        case 12..<15: try takeInventory(store, of: node, &record)
        case 15..<23: _ = try store.compact(budget: [1, 1 << 20][random.below(2)])
        case 23..<26: try drain(store)
        case 26..<42: _ = try PackUploader(store)?.step()
        case 42..<56: if !held.isEmpty { try store.delete([held.remove(at: random.below(held.count)).id]) }
        case 56..<58: copy = (try disk.copy(["/node", Self.directory, Self.directory + "/packs"], seed: random.next()), [], false)
        case 58..<60: try startWrongDirectory(&record)
        case 70..<72:
            record.line("the operator sets a new key", 25)
            addKey()
            crash(&record)
        case 72: try retirePreviousKeys(&record)
        case 73: startWithWrongKey(&record)
        case 60..<70: if !held.isEmpty { try read(random.below(held.count), store, &record) }
        default:
            let bytes = (0...random.below(Self.largestChunk / 8)).flatMap { _ in withUnsafeBytes(of: random.next()) { Array($0) } }
            let id = try store.put(bytes).id
            held.append((id, bytes, false))
            copy?.laterChunks.append(id)
            let used = cachedFiles().reduce(0) { $0 + (disk.content($1)?.count ?? 0) }
            if !disk.isDown, used > Self.cacheBytes { record.violate("the cache holds \(used) bytes") }
        }
    }

    private mutating func open() throws(StorageError) -> ChunkStore {
        if let store { return store }
        let opened = try open(disk, owner: UInt64(node), keys: keys)
        store = opened
        return opened
    }

    private func open(_ disk: SimulatedFileSystem, owner: UInt64, keys: [EncryptionKey]) throws(StorageError) -> ChunkStore {
        var settings = BucketOptions(store: bucket, prefix: prefix, owner: owner, cacheBytes: Self.cacheBytes)
        (settings.blockBytes, settings.readaheadBlocks, settings.backlogTimeout, settings.readBackoff) = (2_048, 0, .zero, .zero)
        (settings.nonce, settings.smallPacks.count) = (bucket.nonce, 3)
        (settings.keys, settings.newKey) = (keys, bucket.newKey)
        var options = ChunkStoreOptions()
        (options.packSize, options.cacheBytes, options.workers, options.reserveBytes, options.hollowBytes) = (6_144, 0, 1, 0, 1)
        (options.bucket, options.mutant, options.fragmentationThreshold) = (settings, mutant, 0.7)
        options.now = { Instant(nanoseconds: 1) }
        return try ChunkStore(Self.directory, options: options, system: disk)
    }

    private mutating func addKey() {
        keys.insert(bucket.newKey(), at: 0)
        allKeys.insert(keys[0], at: 0)
    }

    /// As the manual says: only after the node has confirmed the new key, and has adopted the packs of its predecessors.
    private mutating func retirePreviousKeys(_ record: inout RunRecorder) throws(StorageError) {
        guard keys.count > 1 else { return }
        bucket.heal()
        try recover(&record)
        try drain(try open())
        if store?.bucketStatistics?.areKeysPublished != true, mutant == nil { record.violate("the new key is not confirmed") }
        record.line("the operator destroys the previous keys", 26)
        keys = [keys[0]]
        crash(&record)
    }

    private mutating func startWithWrongKey(_ record: inout RunRecorder) {
        guard !keys.isEmpty else { return }
        record.line("the node starts with a wrong key or none", 27)
        crash(&record)
        let wrong = random.below(2) == 0 ? [] : [bucket.newKey()]
        let failure = RunRecorder.failure { () throws(StorageError) in _ = try open(disk, owner: UInt64(node), keys: wrong) }
        if case .key = failure {} else { record.violate("a start with a wrong key ended in: \(failure?.description ?? "success")") }
        crash(&record)
    }

    /// Converts the packs that predate the key, and looks for any chunk's bytes or hash in the bucket.
    private mutating func requireEncryption(_ store: ChunkStore, _ record: inout RunRecorder) throws(StorageError) {
        var steps = 0
        while try !store.compact(budget: 4 << 10).isIdle {
            steps += 1
            guard steps < 1_000 else { return record.violate("compaction never becomes idle") }
            try drain(store)
        }
        try drain(store)
        for index in held.indices { try read(index, store, &record) }
        for (key, object) in bucket.objects.sorted(by: { $0.key < $1.key }) {
            let samples = held.suffix(3).flatMap { [$0.id.bytes, Array($0.bytes.prefix(8))] }
            if samples.contains(where: { object.firstRange(of: $0) != nil }) { record.violate("\(key) is not encrypted") }
        }
        if let bytes = store.bucketStatistics?.unencryptedBytes, bytes > 0 { record.violate("\(bytes) bytes count as unencrypted") }
    }

    /// Starts the old copy if there is one, and otherwise an empty directory.
    private mutating func startWrongDirectory(_ record: inout RunRecorder) throws(StorageError) {
        let wrong: WrongDirectory
        if let old = copy, old.isOld {
            (wrong, copy) = (WrongDirectory(disk: old.disk, owner: UInt64(node)), nil)
        } else {
            guard bucket.objects.keys.contains(where: { $0.hasPrefix(prefix) }) else { return }
            wrong = WrongDirectory(disk: SimulatedFileSystem(seed: random.next()), owner: .max)
        }
        let kind = wrong.owner == .max ? "an empty directory" : "an old copy of its directory"
        record.line("the node starts on \(kind)", 24)
        crash(&record)
        bucket.heal()
        let before = bucket.objects
        let isRefused = wrong.run(try open(wrong.disk, owner: wrong.owner, keys: allKeys), prefix: prefix)
        let deleted = before.keys.count { $0.hasSuffix(".pack") && bucket.objects[$0] == nil }
        if !isRefused || bucket.objects != before { record.violate("the node ran on \(kind), and deleted \(deleted) packs") }
    }

    private mutating func crash(_ record: inout RunRecorder) {
        let losesPower = random.below(3) > 0
        record.line(losesPower ? "power fails" : "the process ends", 21)
        if losesPower { record.crashes += 1 } else { record.kills += 1 }
        disk.restart(losesPower: losesPower)
        (store, mayHaveCorruptCache) = (nil, true)
        guard random.below(5) == 0 else { return }
        record.line("the index is gone", 22)
        for suffix in ["", "-wal"] { try? disk.remove(Self.directory + "/index.sqlite" + suffix) }
        try? disk.syncDirectory(Self.directory)
    }

    private mutating func replaceNode(_ record: inout RunRecorder) throws(StorageError) {
        record.line("a node with an empty disk takes over", 23)
        disk.restart(losesPower: true)
        (store, disk, node) = (nil, SimulatedFileSystem(seed: random.next()), node + 1)
        held.removeAll { !$0.isUploaded }
        copy = nil
        bucket.condition = .healthy
        try recover(&record)
    }

    /// Adopts all orphans, then reads every chunk.
    private mutating func recover(_ record: inout RunRecorder) throws(StorageError) {
        let store = try open()
        for owner in 0...node { try takeInventory(store, of: owner, &record) }
        for index in held.indices { try read(index, store, &record) }
    }

    private func takeInventory(_ store: ChunkStore, of owner: Int, _ record: inout RunRecorder) throws(StorageError) {
        guard let inventory = BucketInventory(store) else { return }
        for finding in try inventory.dropMissing() { record.violate("a pack that counts as uploaded: \(finding)") }
        for orphan in try inventory.orphans(in: "node-\(owner)/", of: UInt64(owner)) { try inventory.adopt(orphan) }
        if owner == node { try inventory.claim() }
    }

    private mutating func drain(_ store: ChunkStore) throws(StorageError) {
        guard let uploader = PackUploader(store) else { return }
        try uploader.sealActive()
        while try uploader.step() {}
        for index in held.indices { held[index].isUploaded = true }
        if let later = copy?.laterChunks, held.contains(where: { later.contains($0.id) }) { copy?.isOld = true }
    }

    private func read(_ index: Int, _ store: ChunkStore, _ record: inout RunRecorder) throws(StorageError) {
        let (id, bytes, _) = held[index]
        let isCached = !mayHaveCorruptCache && !store.isCold([id])
        do throws(StorageError) {
            if try store.get(id) != bytes { record.violate("chunk \(id.hex) has other bytes than it was put with") }
        } catch {
            if isCached, !disk.isDown { record.violate("cached chunk \(id.hex): \(error)") }
            throw error
        }
    }

    private func cachedFiles() -> [String] {
        ["/packs", "/cache"].flatMap { folder in
            ((try? disk.names(Self.directory + folder)) ?? []).map { Self.directory + folder + "/" + $0 }
        }
        .filter { !$0.hasSuffix(".stub") && !$0.hasSuffix(".tmp") }
    }

    private mutating func corruptCache() {
        let copies = cachedFiles().filter { !$0.hasSuffix(".pack") || disk.exists($0.dropLast(4) + "stub") }
        guard !copies.isEmpty else { return }
        let path = copies[random.below(copies.count)]
        guard let size = disk.content(path)?.count, size > 0 else { return }
        disk.rot(path, at: UInt64(random.below(size)))
        mayHaveCorruptCache = true
    }

    private mutating func finish(_ record: inout RunRecorder) throws(StorageError) {
        crash(&record)
        bucket.heal()
        try recover(&record)
        let store = try open()
        try drain(store)
        if !keys.isEmpty { try requireEncryption(store, &record) }
        try store.delete(store.list(after: nil, limit: 100_000).map(\.id))
        _ = try store.compact(budget: .max)
        try drain(store)
        let remaining = bucket.objects.keys.count { $0.hasSuffix(".pack") }
        if remaining > 0 { record.violate("\(remaining) packs remain after all chunks were deleted") }
        let markers = bucket.objects.keys.count { $0.hasPrefix(prefix + "owner/") }
        if markers != 1, mutant == nil { record.violate("the prefix has \(markers) claims") }
    }
}
