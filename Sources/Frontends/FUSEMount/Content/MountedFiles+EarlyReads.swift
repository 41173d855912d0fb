import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// A small file of a network file system is read at the same time as it is opened, so that a program waits for one round trip.
//
// The two requests may reach the leader in either order. The bytes are used only if the open returns the change attribute that the mount
// knew before it sent them. That attribute never goes back, so the bytes are then at least as new as the open.

/// The whole content of a small file, requested alongside its open.
final class EarlyRead: Sendable {
    /// The largest file that is read early, and the number of open files above which none is. Together they bound the memory.
    static let (sizeLimit, openLimit): (UInt64, Int) = (64 << 10, 256)

    let change: Change
    /// When it was requested (`NodeTable.tick`).
    let asked: UInt64
    let isOver = Flight()
    /// Nil until it arrives, and if it could not be read.
    fileprivate let bytes = Mutex<ByteBuffer?>(nil)

    fileprivate init(change: Change, asked: UInt64) { (self.change, self.asked) = (change, asked) }
}

extension MountedFiles {
    /// Starts the read, unless the file is large or the kernel may have its pages.
    func beginEarlyRead(_ number: UInt64) -> EarlyRead? {
        guard options.kind == .nfs else { return nil }
        let limit = chunks == nil ? EarlyRead.sizeLimit : min(EarlyRead.sizeLimit, unchunked)
        let found = state.withLock { state -> (EarlyRead, FilePath, UInt64)? in
            guard state.readsWholeFiles != false, state.files.count < EarlyRead.openLimit, let node = state.nodes[number],
                node.cachedChange == nil, node.opens == 1, let known = node.newest, known.size == node.size, (1...limit).contains(node.size)
            else { return nil }
            return (EarlyRead(change: known.change, asked: state.nodes.tick()), FilePath(base: node.inode, components: []), node.size)
        }
        guard let (early, path, size) = found else { return nil }
        let trace = RequestTrace()
        Task {
            let bytes = await RequestTrace.$current.withValue(trace) { await readWhole(path) }
            if let bytes, UInt64(bytes.readableBytes) == size { early.bytes.withLock { $0 = bytes } }
            early.isOver.end()
            trace.moved(bytes?.readableBytes ?? 0)
            didByItself.function?(.readahead, number, trace)
        }
        return early
    }

    /// A failure is not reported: the program's own read then goes to the node.
    private func readWhole(_ path: FilePath) async -> ByteBuffer? {
        do throws(FileFailure) {
            if state.withLock({ $0.readsWholeFiles }) == nil {
                guard case .session(let status) = try await ask(.sessionStatus) else { return nil }
                state.withLock { $0.readsWholeFiles = status.acceptsBatches }
                guard status.acceptsBatches else { return nil }
            }
            let reply = try await endpoint.perform(.readFiles([path]), payload: nil)
            guard case .slices(let slices) = reply.outcome.value, let slice = slices.first ?? nil, let data = reply.data else { return nil }
            return data.getSlice(at: data.readerIndex + Int(slice.offset), length: Int(slice.length))
        } catch {
            // The session may have moved to an older node.
            if error.code == .invalid || error.code == .notSupported { state.withLock { $0.readsWholeFiles = nil } }
            return nil
        }
    }

    /// The early read of an open file, while it is still the file's content.
    func earlyRead(of open: UInt64) -> EarlyRead? {
        state.withLock { state in state.files[open].flatMap { state.nodes[$0.node]?.earlyRead } }
    }

    /// Answers a read from the early read, if that has arrived. The bytes are released once the kernel has their end.
    func takeEarlyBytes(_ open: UInt64, offset: UInt64, length: UInt32) -> ByteBuffer? {
        state.withLock { state in
            guard let number = state.files[open]?.node, let early = state.nodes[number]?.earlyRead,
                let bytes = early.bytes.withLock({ $0 }), offset < UInt64(bytes.readableBytes)
            else { return nil }
            let rest = bytes.readableBytes - Int(offset)
            if rest <= Int(length) { state.nodes.update(number) { $0.use.earlyRead = nil } }
            return bytes.getSlice(at: bytes.readerIndex + Int(offset), length: min(rest, Int(length)))
        }
    }
}
