import FileAPI
import NIOCore
import Primitives
import Synchronization

// Reading through the chunks that the mount keeps on this machine's disk, where it keeps any.

extension MountedFiles {
    /// Chunks of files up to this size (bytes) are not looked for. Files up to 1 MiB are read with one request, and to know their
    /// chunks takes one as well: that pays where the first would cross regions after the open, and the other goes beside it. Up to 4 KiB
    /// there are none.
    var unchunked: UInt64 { isFar ? 4 << 10 : 1 << 20 }

    /// What is asked of the file system waits for another region.
    var isFar: Bool { options.kind == .nfs && options.home != nil && options.home != options.region }

    /// The change of the file that its reader sees, where chunks are of use to it. What this mount has written since the last open is
    /// of no known change.
    func chunkedChange(_ file: OpenFile, _ node: Node) -> (number: UInt64, change: UInt64)? {
        guard chunks != nil, file.size > unchunked, let change = node.cachedChange?.number else { return nil }
        return (file.node, change)
    }

    /// Somebody opens a file: where it is to be read, of what chunks it is made is asked at the same time. Changes of a network file
    /// system are numbered once and for all; those of a volume by each session, and two may have the same number.
    func expectChunks(_ number: UInt64, writes: Bool) {
        guard chunks != nil, let node = state.withLock({ $0.nodes[number] }) else { return }
        guard !writes, node.size > unchunked else { return lists.forget(number) }
        lists.expect(number, unless: options.kind == .nfs ? node.cachedChange?.number : nil) { [self] offset throws(FileFailure) in
            try await extents(number, from: offset)
        }
    }

    private func extents(_ number: UInt64, from offset: UInt64) async throws(FileFailure) -> FileExtents {
        let operation = FileOperation.extents(path: try path(number), offset: offset, limit: ExtentLists.asked)
        guard case .extents(let found) = try await ask(operation) else { throw unexpected(operation) }
        return found
    }

    /// What a file has in `range`, as it is after `change`; nil where that can not be told from chunks. `ask` reads from its node.
    func chunked(
        _ number: UInt64, _ change: UInt64, _ range: Range<UInt64>, _ ask: (Range<UInt64>) async throws(FileFailure) -> ByteBuffer
    ) async throws(FileFailure) -> ByteBuffer? {
        guard let chunks else { return nil }
        let list = await lists.find(number, change: change, range) { [self] offset throws(FileFailure) in
            try await extents(number, from: offset)
        }
        guard let list else { return nil }
        if let bytes = try await chunks.read(range, of: list, ask) { return bytes }
        lists.forget(number)
        return nil
    }
}
