import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

/// Reads a small file of a network file system at the same time as it is opened, so that a program waits for one round trip.
///
/// The two requests may reach the leader in either order. The bytes are used only if the open returns the change attribute that the mount
/// knew before it sent them. That attribute never goes back, so the bytes are then at least as new as the open.
final class EarlyReads: Sendable {
    final class Read: Sendable {
        fileprivate let change: Change
        /// When it was requested (`NodeTable.tick`).
        fileprivate let asked: UInt64
        fileprivate let isOver = Flight()
        /// Nil until it arrives, and if it could not be read.
        fileprivate let bytes = Mutex<ByteBuffer?>(nil)

        fileprivate init(change: Change, asked: UInt64) { (self.change, self.asked) = (change, asked) }
    }

    private struct State {
        /// By open file, with the `Node.content` that they are valid for.
        var reads: [UInt64: (read: Read, content: UInt64)] = [:]
    }

    /// The largest file that is read early, and the number of open files above which none is. Together they bound the memory.
    static let (sizeLimit, openLimit): (UInt64, Int) = (64 << 10, 256)

    private let calls: SessionCalls
    private let inodes: Inodes
    private let limit: UInt64
    private let state = Mutex(State())

    init(_ calls: SessionCalls, _ inodes: Inodes, sizeLimit: UInt64) {
        (self.calls, self.inodes, limit) = (calls, inodes, min(sizeLimit, Self.sizeLimit))
    }

    /// Starts the read, unless the file is large or the kernel may have its pages.
    func begin(_ number: UInt64) -> Read? {
        guard limit > 0 else { return nil }
        let found = inodes.with { table -> (Read, Node)? in
            guard table.opens.files.count < Self.openLimit, let node = table[number], node.cachedChange == nil, node.opens == 1,
                let known = node.newest, known.size == node.size, (1...limit).contains(node.size)
            else { return nil }
            return (Read(change: known.change, asked: table.tick()), node)
        }
        guard let (read, node) = found else { return nil }
        calls.inBackground(.readahead, of: number) { [self] in
            let bytes = await readWhole(node.path)
            if let bytes, UInt64(bytes.readableBytes) == node.size { read.bytes.withLock { $0 = bytes } }
            read.isOver.end()
            return bytes?.readableBytes ?? 0
        }
        return read
    }

    /// Keeps it for the open file if the file has not changed since before it was requested.
    func keep(_ read: Read, for open: UInt64) {
        guard let node = inodes.with({ $0[open: open]?.node }), node.cachedChange == read.change, node.pending == nil,
            node.changedHere < read.asked
        else { return }
        state.withLock { $0.reads[open] = (read, node.content) }
    }

    func drop(_ open: UInt64) { if limit > 0 { state.withLock { $0.reads[open] = nil } } }

    /// Answers a read if the bytes have arrived. They are released once the kernel has their end.
    func take(_ open: UInt64, offset: UInt64, length: UInt32) -> ByteBuffer? {
        guard let bytes = valid(open)?.bytes.withLock({ $0 }), offset < UInt64(bytes.readableBytes) else { return nil }
        let rest = bytes.readableBytes - Int(offset)
        if rest <= Int(length) { drop(open) }
        return bytes.getSlice(at: bytes.readerIndex + Int(offset), length: min(rest, Int(length)))
    }

    func takeWhenDone(_ open: UInt64, offset: UInt64, length: UInt32) async -> ByteBuffer? {
        guard let read = valid(open) else { return nil }
        await read.isOver.wait()
        return take(open, offset: offset, length: length)
    }

    private func valid(_ open: UInt64) -> Read? {
        guard limit > 0, let kept = state.withLock({ $0.reads[open] }), inodes.with({ $0[open: open]?.node.content }) == kept.content
        else { return nil }
        return kept.read
    }

    /// A failure is not reported: the program's own read then goes to the node.
    private func readWhole(_ path: FilePath) async -> ByteBuffer? {
        guard let reply = try? await calls.session.perform(.readFiles([path]), payload: nil),
            case .slices(let slices) = reply.outcome.value,
            let slice = slices.first ?? nil, let data = reply.data
        else { return nil }
        return data.getSlice(at: data.readerIndex + Int(slice.offset), length: Int(slice.length))
    }
}
