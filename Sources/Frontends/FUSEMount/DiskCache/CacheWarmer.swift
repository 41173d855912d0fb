import FileAPI
package import FileService
import NIOCore
package import Primitives

/// Copies large files into a mount's disk cache, and checks that they have stayed there: whole with passthrough, and otherwise as chunks.
package struct CacheWarmer: Sendable {
    /// The files that the cache did not take, and why.
    package struct Shortfall: Sendable {
        package var files = 0
        package var bytes: UInt64 = 0
        package var causes: Set<String> = []

        fileprivate mutating func add(_ size: UInt64, _ reason: String) {
            (files, bytes, causes) = (files + 1, bytes + size, causes.union([reason]))
        }
    }

    private struct SessionSource: FileSource {
        let session: ServerSession
        let inode: InodeID

        func perform(_ build: @Sendable (FilePath) -> FileOperation) async throws(FileFailure) -> (value: FileValue, data: ByteBuffer?) {
            let reply = try await session.perform(build(FilePath(base: inode, components: [])), payload: nil)
            return (reply.outcome.value, reply.data)
        }

        func close(_ handle: HandleID) async { _ = try? await session.perform(.close(handle: handle, abandon: true), payload: nil) }
    }

    /// Each takes a descriptor. Further files are protected from eviction only by their recent use.
    private static let pinLimit = 128

    let chunks: ChunkCache
    let passthrough: Passthrough?

    private var files: FileCache? { passthrough.flatMap { $0.statistics.active ? $0.cache : nil } }

    /// Caches one file, or without `fills` requires it to be there. Throws a `MountFailure` if the cache does not have it.
    func add(_ source: some FileSource, fills: Bool) async throws {
        guard let manifest = try await cacheableManifest(of: source) else { throw MountFailure(FileManifest.fragmented) }
        if fills { return try await fill(manifest, from: source) }
        guard await contains(manifest) else { throw MountFailure(FileCache.evicted) }
    }

    /// `session` shows a version, and `root` is its mounted directory. Throws if the node cannot give the content.
    package func run(on session: ServerSession, below root: InodeID) async throws -> Shortfall {
        guard let passthrough else { return try await addVersion(session, root) }
        return try await passthrough.withoutAdding { try await addVersion(session, root) }
    }

    private func addVersion(_ session: ServerSession, _ root: InodeID) async throws -> Shortfall {
        let files = files
        files?.dropLocations(onlyIfOld: false)
        // With more, the version would evict its own files.
        var room = files == nil ? chunks.folder.space.chunkCapacity : chunks.folder.space.fileCapacity
        var (shortfall, wanted, missing) = (Shortfall(), [Digest: FileManifest](), [(source: SessionSource, manifest: FileManifest)]())
        var pins: [CacheDescriptor] = []
        func pin(_ manifest: FileManifest) async -> Bool {
            guard let file = await files?.pin(manifest.key, size: manifest.size) else { return false }
            if pins.count < Self.pinLimit { pins.append(file) }
            return true
        }
        // The unchanged files come first, so that the new ones do not evict them.
        try await forEachLargeFile(in: session, below: root) { file in
            let source = SessionSource(session: session, inode: file.inode)
            guard let manifest = try await cacheableManifest(of: source) else { return shortfall.add(file.size, FileManifest.fragmented) }
            guard wanted[manifest.key] == nil else { return }
            guard manifest.size <= room else { return shortfall.add(manifest.size, "the cache is too small") }
            (room, wanted[manifest.key]) = (room - manifest.size, manifest)
            if await !pin(manifest) { missing.append((source, manifest)) }
        }
        for (source, manifest) in missing {
            do {
                try await fill(manifest, from: source)
                _ = await pin(manifest)
            } catch let failure as MountFailure {
                shortfall.add(manifest.size, failure.description)
                wanted[manifest.key] = nil
            }
        }
        for manifest in wanted.values where await !contains(manifest) { shortfall.add(manifest.size, FileCache.evicted) }
        return withExtendedLifetime(pins) { shortfall }
    }

    /// Nil if the file is too fragmented for this cache.
    private func cacheableManifest(of source: some FileSource) async throws -> FileManifest? {
        try await FileManifest.load(from: source).flatMap { files != nil || $0.suitsChunkCache ? $0 : nil }
    }

    private func contains(_ manifest: FileManifest) async -> Bool {
        if let files { return await files.pin(manifest.key, size: manifest.size) != nil }
        return await onCacheThread { [folder = chunks.folder] in
            manifest.extents.allSatisfy { !ChunkCache.keeps($0) || folder.contains($0.chunk.id) }
        }
    }

    private func fill(_ manifest: FileManifest, from source: some FileSource) async throws {
        if let files { return try await files.fill(manifest, from: source) }
        try await onCacheThread { [space = chunks.folder.space] in Result { try space.resume() } }.get()
        let before = await chunks.countNotKept()
        try await source.reading { handle in
            try await manifest.forEachRun { run in
                let list = FileExtents(change: 0, size: manifest.size, extents: run, end: run.range.upperBound)
                _ = try await chunks.read(run.range, of: list) { part throws(FileFailure) in try await source.read(part, by: handle) }
                // The cache drops chunks that arrive while its disk is behind.
                _ = await chunks.countNotKept()
            }
        }
        guard await chunks.countNotKept() == before else { throw MountFailure("the cache's disk is full or slow") }
    }

    private func forEachLargeFile(in session: ServerSession, below root: InodeID, _ body: (FileAttributes) async throws -> Void)
        async throws
    {
        var pending: [(directory: InodeID, cookie: UInt64)] = [(root, 0)]
        while let (directory, cookie) = pending.popLast() {
            try Task.checkCancellation()
            let list = FileOperation.list(path: FilePath(base: directory, components: []), cookie: cookie, limit: Directories.pageEntries)
            guard case .entries(let entries, let next) = try await session.perform(list, payload: nil).outcome.value else {
                throw FileValue.unexpected
            }
            if let next { pending.append((directory, next)) }
            for entry in entries.map(\.attributes) {
                if entry.type == .directory { pending.append((entry.inode, 0)) }
                if entry.type == .file, entry.size > FileManifest.sizeThreshold { try await body(entry) }
            }
        }
    }
}
