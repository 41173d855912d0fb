import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

/// Assembles whole files in the disk cache. It reads from the node only the chunks that the cache does not have in any form.
/// Chunks that have become part of a whole file are removed from the chunk cache.
final class FileCache: Sendable {
    /// How long a fill waits for another process that is filling the same file and writes nothing.
    private static let stallLimit = Duration.seconds(120)
    /// How long `ChunkLocations` stay in memory.
    private static let locationsLifetime = Duration.seconds(10)

    static let evicted = "later files have evicted earlier ones"

    struct Counts {
        var (cached, notCached): (UInt64, UInt64) = (0, 0)
        var (fetchedBytes, reusedBytes): (UInt64, UInt64) = (0, 0)
    }

    private typealias Sources = [ChunkID: (file: CacheDescriptor, offset: UInt64)]

    let folder: FileFolder
    private let chunks: ChunkFolder
    private let totals = Mutex(Counts())
    private let locations = Mutex<(known: ChunkLocations, since: ContinuousClock.Instant)?>(nil)
    private let turns = TurnQueue()

    init(beside chunks: ChunkFolder) { (folder, self.chunks) = (FileFolder(chunks.space), chunks) }

    var counts: Counts { totals.withLock { $0 } }

    /// Marks a file as used, and keeps it in the cache while the result exists. Nil if it is not cached.
    func pin(_ key: Digest, size: UInt64) async -> CacheDescriptor? { await onCacheThread { [folder] in folder.open(key, size: size) } }

    /// The next fill reads the indexes again, and then finds what other mounts have cached.
    func dropLocations(onlyIfOld: Bool) {
        locations.withLock { if let since = $0?.since, !onlyIfOld || .now - since > Self.locationsLifetime { $0 = nil } }
    }

    /// Returns when the file is in the cache. Throws a `MountFailure` if the cache cannot take it, and otherwise the source's error.
    func fill(_ manifest: FileManifest, from source: some FileSource) async throws {
        // One file at a time bounds the memory and the descriptors.
        let failure = try await turns.take(0) { () async -> (any Error)? in
            do { try await fillInTurn(manifest, from: source) } catch { return error }
            return nil
        }
        if failure is MountFailure { totals.withLock { $0.notCached += 1 } }
        if let failure { throw failure }
    }

    private func fillInTurn(_ manifest: FileManifest, from source: some FileSource) async throws {
        if await pin(manifest.key, size: manifest.size) != nil { return }
        let sources = await onCacheThread { [self] in findSources(for: manifest) }
        guard let file = try await claim(manifest) else { return }
        do {
            try await source.reading { handle in
                try await manifest.forEachRun { [self] run in
                    let missing = try await onDisk { try self.copyCached(run, from: sources, to: file) }
                    for run in FileManifest.runs(of: missing) {
                        let bytes = try await source.read(run.range, by: handle)
                        try await onDisk { try self.store(bytes, as: run, in: file) }
                    }
                }
            }
            try await onDisk { try self.finish(manifest, file) }
        } catch {
            await onCacheThread { [folder] in folder.abandon(manifest.key, file) }
            throw error
        }
    }

    /// Nil if another process has completed the file.
    private func claim(_ manifest: FileManifest) async throws -> CacheDescriptor? {
        var last = (progress: 0, at: ContinuousClock.now)
        while true {
            switch try await onDisk({ [folder] in try folder.claim(manifest.key, size: manifest.size) }) {
            case .complete: return nil
            case .own(let file): return file
            case .taken(let progress):
                if progress != last.progress { last = (progress, .now) }
                guard .now - last.at < Self.stallLimit else { throw MountFailure("another mount has stalled while it cached the file") }
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    private func onDisk<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await onCacheThread { Result(catching: body) }.get()
    }

    // MARK: On the disk's threads

    private func findSources(for manifest: FileManifest) -> Sources {
        if let known = locations.withLock({ $0?.known }) { return known.sources(for: manifest) }
        let known = ChunkLocations(directory: folder.space.files)
        locations.withLock { $0 = (known, .now) }
        return known.sources(for: manifest)
    }

    /// Returns the extents that the cache does not have.
    private func copyCached(_ run: [Extent], from sources: Sources, to file: CacheDescriptor) throws -> [Extent] {
        try run.filter { extent in
            var chunk = sources[extent.chunk.id].flatMap { $0.file.read(Int(extent.chunk.length), at: $0.offset) }
            if chunk?.isContent(of: extent.chunk) != true { chunk = chunks.find(extent.chunk) }
            guard let bytes = chunk?.getSlice(at: Int(extent.chunkOffset), length: Int(extent.length)) else { return true }
            guard file.write(bytes, at: extent.offset) else { throw folder.failure }
            totals.withLock { $0.reusedBytes += extent.length }
            return false
        }
    }

    /// A part of a chunk cannot be verified here. The node has verified the chunk.
    private func store(_ bytes: ByteBuffer, as run: [Extent], in file: CacheDescriptor) throws {
        for extent in run where extent.isWholeChunk {
            let chunk = bytes.getSlice(at: bytes.readerIndex + Int(extent.offset - run[0].offset), length: Int(extent.length))
            guard chunk?.isContent(of: extent.chunk) == true else {
                throw FileFailure.refused(.ioError, "read", "the node sent bytes that do not match their hash")
            }
        }
        guard file.write(bytes, at: run[0].offset) else { throw folder.failure }
        totals.withLock { $0.fetchedBytes += UInt64(bytes.readableBytes) }
    }

    private func finish(_ manifest: FileManifest, _ file: CacheDescriptor) throws {
        let index = ChunkLocations.index(of: manifest)
        guard file.write(manifest.head) else { throw folder.failure }
        try folder.finish(manifest.key, file, index: index)
        totals.withLock { $0.cached += 1 }
        locations.withLock { $0?.known.add(index, of: folder.path(manifest.key)) }
        // The content would take its space twice.
        for extent in manifest.extents where extent.isWholeChunk { chunks.remove(extent.chunk.id) }
    }
}
