package import NIOCore
import Primitives
import Storage
import Synchronization

/// The bytes behind the core's `BufferID`s. Front ends and disk threads put buffers in, the
/// interpreter takes them out; the core says when one is dropped.
final class BufferTable: Sendable {
    private enum Entry {
        case buffer(ByteBuffer)
        /// A part of the request in which it came. It is copied only where it goes to another node.
        case slice(ArraySlice<UInt8>)

        var count: Int {
            switch self {
            case .buffer(let buffer): buffer.readableBytes
            case .slice(let slice): slice.count
            }
        }

        var buffer: ByteBuffer {
            switch self {
            case .buffer(let buffer): buffer
            case .slice(let slice): ByteBuffer(bytes: slice)
            }
        }
    }

    private struct State {
        var buffers: [BufferID: Entry] = [:]
        var next: UInt64 = 1
        var bytes = 0
    }
    private let state = Mutex(State())

    func insert(_ buffer: ByteBuffer) -> BufferID { insert(.buffer(buffer)) }
    func insert(_ slice: ArraySlice<UInt8>) -> BufferID { insert(.slice(slice)) }

    private func insert(_ entry: Entry) -> BufferID {
        state.withLock { state in
            let id = BufferID(state.next)
            state.next += 1
            state.buffers[id] = entry
            state.bytes += entry.count
            return id
        }
    }

    /// A part of a buffer as one of its own; nil where the buffer is gone or has not so many bytes.
    func insertSlice(of id: BufferID, offset: Int, length: Int) -> BufferID? {
        guard let whole = self[id], let part = whole.getSlice(at: whole.readerIndex + offset, length: length) else { return nil }
        return insert(part)
    }

    subscript(id: BufferID) -> ByteBuffer? { state.withLock { $0.buffers[id] }?.buffer }

    /// The same bytes as the store takes them.
    func shared(_ id: BufferID) -> SharedBytes? {
        switch state.withLock({ $0.buffers[id] }) {
        // A small part of a large buffer would keep all of it, and the store's bounds count the part.
        case .buffer(let buffer)? where buffer.storageCapacity / 4 > buffer.readableBytes: SharedBytes(Array(buffer: buffer))
        case .buffer(let buffer)?: SharedBytes(buffer)
        case .slice(let slice)?: SharedBytes(slice)
        case nil: nil
        }
    }

    func remove(_ id: BufferID) -> ByteBuffer? { take(id)?.buffer }
    func drop(_ id: BufferID) { _ = take(id) }

    private func take(_ id: BufferID) -> Entry? {
        state.withLock { state in
            let entry = state.buffers.removeValue(forKey: id)
            state.bytes -= entry?.count ?? 0
            return entry
        }
    }

    /// Buffers and bytes held now, for metrics.
    var load: (count: Int, bytes: Int) { state.withLock { ($0.buffers.count, $0.bytes) } }
}

extension ByteBuffer: ByteSource {
    package func withMemory<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result { withUnsafeReadableBytes(body) }
}
