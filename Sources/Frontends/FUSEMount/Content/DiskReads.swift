import FileAPI
import NIOCore
import Primitives

/// Reads files through the chunks on this machine's disk, if the mount has a cache there.
struct DiskReads: Sendable {
    let calls: SessionCalls
    let inodes: Inodes
    let chunks: ChunkCache?
    let options: MountOptions
    private let lists = ExtentLists()

    init(calls: SessionCalls, inodes: Inodes, chunks: ChunkCache?, options: MountOptions) {
        (self.calls, self.inodes, self.chunks, self.options) = (calls, inodes, chunks, options)
    }

    /// Files up to this many bytes bypass the cache. Up to 1 MiB a file takes one request, as does the list of its chunks; that pays only
    /// across regions, where the list travels beside the open. Files up to 4 KiB have no chunks.
    var sizeThreshold: UInt64 { options.isFar ? 4 << 10 : 1 << 20 }

    func serves(size: UInt64) -> Bool { chunks != nil && size > sizeThreshold }

    /// Requests a file's extents beside its open. A volume's sessions may give two changes the same number, so those are never reused.
    func willOpen(_ number: UInt64, writes: Bool) {
        guard chunks != nil, let node = inodes[number] else { return }
        // With passthrough, the file is probably not read through the mount.
        guard !writes, serves(size: node.size), !options.usesPassthrough else { return lists.forget(number) }
        lists.expect(number, unless: options.kind == .nfs ? node.cachedChange?.number : nil) { offset throws(FileFailure) in
            try await extents(number, from: offset)
        }
    }

    /// The bytes of `range` as of `change`; nil if the chunks cannot give them. `ask` reads from the node.
    func read(_ number: UInt64, _ change: UInt64, _ range: Range<UInt64>, _ ask: (Range<UInt64>) async throws(FileFailure) -> ByteBuffer)
        async throws(FileFailure) -> ByteBuffer?
    {
        let list = await lists.find(number, change: change, range) { offset throws(FileFailure) in try await extents(number, from: offset) }
        guard let list, let chunks else { return nil }
        if let bytes = try await chunks.read(range, of: list, ask) { return bytes }
        lists.forget(number)
        return nil
    }

    private func extents(_ number: UInt64, from offset: UInt64) async throws(FileFailure) -> FileExtents {
        let value = try await calls.perform(on: number) { .extents(path: $0, offset: offset, limit: ExtentLists.asked) }
        guard case .extents(let found) = value else { throw FileValue.unexpected }
        return found
    }
}
