import CDispatch
import FileAPI
import Foundation
import NIOCore
import Primitives
import Synchronization

/// What a mount keeps of the files that it reads, beyond its memory and its own end: whole chunks, on this machine's disk. A range of
/// a file is put together from chunks that are there and from bytes that its node is asked for; those are hashed, and kept. A chunk is
/// read or asked for once, however many requests need a part of it at that moment.
package final class ChunkCache: Sendable {
    /// Longer chunks are read from the node like anything that is no chunk: what is asked for at once has an end.
    private static let longest: UInt32 = 2 << 20
    private static let askedMax: UInt64 = 4 << 20
    /// Bytes on their way to the disk. What comes while it is so far behind is not kept.
    private static let pendingMax = 32 << 20

    /// One chunk on its way, for everybody who needs it.
    private final class Load: Sendable {
        let id: ChunkID
        private let flight = Flight()
        private let content = Mutex<ByteBuffer?>(nil)

        init(_ id: ChunkID) { self.id = id }

        func end(_ bytes: ByteBuffer?) {
            content.withLock { $0 = bytes }
            flight.end()
        }

        /// Nil where whoever wanted it first did not get it, or the waiting task is cancelled.
        func bytes() async -> ByteBuffer? {
            await flight.wait()
            return content.withLock { $0 }
        }
    }

    private struct Piece {
        enum Source {
            /// To be had, for others too.
            case owed(Load)
            /// Another request has it soon.
            case coming(Load)
            /// A part of a chunk: what is not on the disk is read as bytes.
            case part
            case here(ByteBuffer)
            case read
        }
        let extent: Extent
        var source: Source
    }

    private struct State {
        var loads: [ChunkID: Load] = [:]
        var pending = 0
        var found = (chunks: UInt64(0), bytes: UInt64(0))
        var fetched = (chunks: UInt64(0), bytes: UInt64(0))
        var skipped: UInt64 = 0
    }

    let folder: ChunkFolder
    private let state = Mutex(State())
    /// Files are read and written on these, so that no task waits for a disk.
    private let readers = (0..<4).map { DispatchQueue(label: "atoll.mount.chunks.\($0)") }
    private let writer = DispatchQueue(label: "atoll.mount.chunks.writer", qos: .utility)

    /// `directory` is absolute and made where it is missing; `limit` in bytes.
    package init(directory: String, limit: UInt64) throws(MountFailure) { folder = try ChunkFolder(directory, limit: limit) }

    var statistics: ChunkStatistics {
        let (damaged, notKept) = (folder.damaged, folder.notKept)
        return state.withLock { state in
            ChunkStatistics(
                directory: folder.path, limit: folder.space.limit, found: state.found.chunks, foundBytes: state.found.bytes,
                fetched: state.fetched.chunks, fetchedBytes: state.fetched.bytes, notKept: notKept + state.skipped, damaged: damaged)
        }
    }

    /// What is to be kept until now is on the disk, unless that takes longer than 10 s. Blocks its thread.
    func flush() {
        let isDone = DispatchSemaphore(value: 0)
        writer.async { isDone.signal() }
        _ = isDone.wait(timeout: .now() + 10)
    }

    /// The chunks that could not be kept so far, counted once the pending writes have ended.
    func countNotKept() async -> UInt64 {
        await withCheckedContinuation { done in writer.async { done.resume() } }
        return statistics.notKept
    }

    /// What a file has in `range`, which `list` covers; `ask` reads from its node. Nil where that gave something else than the list
    /// says: the file has changed.
    func read(
        _ range: Range<UInt64>, of list: FileExtents, _ ask: (Range<UInt64>) async throws(FileFailure) -> ByteBuffer
    ) async throws(FileFailure) -> ByteBuffer? {
        var whole = Assembly(range.clamped(to: 0..<list.size))
        let wanted = whole.range
        guard !wanted.isEmpty else { return ByteBuffer() }
        var pieces = begin(list.extents.filter { $0.offset < wanted.upperBound && $0.end > wanted.lowerBound })
        // Others wait for them, whatever becomes of this request.
        defer { for piece in pieces { if case .owed(let load) = piece.source { end(load, nil) } } }

        let sought = pieces.indices.filter { if case .coming = pieces[$0].source { false } else { true } }
        for case (let index, let bytes?) in zip(sought, await stored(sought.map { pieces[$0].extent.chunk })) {
            if case .owed(let load) = pieces[index].source { end(load, bytes) }
            pieces[index].source = .here(bytes)
        }
        for part in Self.missing(pieces, in: wanted) {
            let bytes = try await ask(part)
            guard bytes.readableBytes == part.count else { return nil }
            whole.take(bytes, at: part.lowerBound)
            for index in pieces.indices {
                let extent = pieces[index].extent
                guard case .owed(let load) = pieces[index].source, part.lowerBound <= extent.offset, extent.end <= part.upperBound else {
                    continue
                }
                let place = bytes.readerIndex + Int(extent.offset - part.lowerBound)
                guard let chunk = bytes.getSlice(at: place, length: Int(extent.length)),
                    chunk.withUnsafeReadableBytes({ SHA256.hash($0) }) == extent.chunk.id
                else { return nil }
                end(load, chunk, isNew: true)
                pieces[index].source = .read
            }
        }
        for piece in pieces {
            switch piece.source {
            case .here(let bytes): whole.take(bytes, as: piece.extent)
            case .coming(let load):
                if let bytes = await load.bytes(), bytes.readableBytes == Int(piece.extent.length) {
                    whole.take(bytes, as: piece.extent)
                } else {
                    let part = (piece.extent.offset..<piece.extent.end).clamped(to: wanted)
                    let bytes = try await ask(part)
                    guard bytes.readableBytes == part.count else { return nil }
                    whole.take(bytes, at: part.lowerBound)
                }
            case .owed, .part, .read: break
            }
        }
        return whole.bytes
    }

    /// What has to be read from the node: whole chunks that nobody else asks for, and what lies between.
    private static func missing(_ pieces: [Piece], in range: Range<UInt64>) -> [Range<UInt64>] {
        var parts: [Range<UInt64>] = []
        func add(_ part: Range<UInt64>) {
            guard !part.isEmpty else { return }
            if let last = parts.last, last.upperBound == part.lowerBound, part.upperBound - last.lowerBound <= askedMax {
                parts[parts.count - 1] = last.lowerBound..<part.upperBound
            } else {
                parts.append(part)
            }
        }
        var at = range.lowerBound
        for piece in pieces {
            let extent = piece.extent.offset..<piece.extent.end
            // A hole, or what is kept inline.
            if extent.lowerBound > at { add(at..<extent.lowerBound) }
            switch piece.source {
            case .owed: add(extent)
            case .part: add(extent.clamped(to: range))
            case .coming, .here, .read: break
            }
            at = extent.upperBound
        }
        if at < range.upperBound { add(at..<range.upperBound) }
        return parts
    }

    // MARK: Chunks

    static func keeps(_ extent: Extent) -> Bool { extent.isWholeChunk && extent.chunk.length <= longest }

    private func begin(_ extents: [Extent]) -> [Piece] {
        state.withLock { state in
            extents.map { extent in
                guard Self.keeps(extent) else {
                    return Piece(extent: extent, source: .part)
                }
                if let load = state.loads[extent.chunk.id] { return Piece(extent: extent, source: .coming(load)) }
                let load = Load(extent.chunk.id)
                state.loads[extent.chunk.id] = load
                return Piece(extent: extent, source: .owed(load))
            }
        }
    }

    /// What is new is kept, and had from here until it is on the disk.
    private func end(_ load: Load, _ bytes: ByteBuffer?, isNew: Bool = false) {
        load.end(bytes)
        let count = bytes?.readableBytes ?? 0
        let isKept = state.withLock { state in
            if isNew { state.fetched = (state.fetched.chunks + 1, state.fetched.bytes + UInt64(count)) }
            guard isNew, state.pending + count <= Self.pendingMax else {
                if isNew { state.skipped += 1 }
                state.loads[load.id] = nil
                return false
            }
            state.pending += count
            return true
        }
        guard isKept, let bytes else { return }
        writer.async { [self] in
            folder.keep(bytes, as: load.id)
            state.withLock { state in
                state.pending -= count
                state.loads[load.id] = nil
            }
        }
    }

    /// Reads the chunks from the disk, all in one turn of a queue. A missing one is nil.
    private func stored(_ chunks: [ChunkReference]) async -> [ByteBuffer?] {
        guard let first = chunks.first else { return [] }
        let queue = readers[Int(first.id.words.0 % UInt64(readers.count))]
        let found = await withCheckedContinuation { (done: CheckedContinuation<[ByteBuffer?], Never>) in
            queue.async { [folder] in done.resume(returning: chunks.map(folder.find)) }
        }
        for case let bytes? in found {
            state.withLock { $0.found = ($0.found.chunks + 1, $0.found.bytes + UInt64(bytes.readableBytes)) }
            RequestTrace.current?.foundChunk()
        }
        return found
    }
}

/// The answer to a request, as its parts come.
private struct Assembly {
    let range: Range<UInt64>
    private var parts: [(offset: UInt64, bytes: ByteBuffer)] = []

    init(_ range: Range<UInt64>) { self.range = range }

    /// Nil unless the parts cover the range exactly. A single part is not copied.
    var bytes: ByteBuffer? {
        if parts.count == 1, parts[0].bytes.readableBytes == range.count { return parts[0].bytes }
        var whole = ByteBufferAllocator().buffer(capacity: range.count)
        for part in parts.sorted(by: { $0.offset < $1.offset }) {
            guard part.offset == range.lowerBound + UInt64(whole.readableBytes) else { return nil }
            whole.writeImmutableBuffer(part.bytes)
        }
        return whole.readableBytes == range.count ? whole : nil
    }

    /// `part` is what the file has from `offset` on; what lies beyond the request is left out.
    mutating func take(_ part: ByteBuffer, at offset: UInt64) {
        let place = (offset..<offset + UInt64(part.readableBytes)).clamped(to: range)
        guard !place.isEmpty, let slice = part.getSlice(at: part.readerIndex + Int(place.lowerBound - offset), length: place.count) else {
            return
        }
        parts.append((place.lowerBound, slice))
    }

    mutating func take(_ chunk: ByteBuffer, as extent: Extent) {
        guard let part = chunk.getSlice(at: chunk.readerIndex + Int(extent.chunkOffset), length: Int(extent.length)) else { return }
        take(part, at: extent.offset)
    }
}
