import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// Reading a file of a network file system that has unflushed writes. A node commits a handle's writes before it reads through that handle,
// so a program that alternates reads and writes would wait for the leader at every read. Here it waits only when it leaves the cache.

extension MountedFiles {
    /// Returns nil if the read has to go to the node as it is.
    func readOverlaid(_ open: UInt64, offset: UInt64, length: UInt32) async throws(FileFailure) -> ByteBuffer? {
        guard options.kind == .nfs, offset < 1 << 60 else { return nil }
        let found = state.withLock { state -> (ContentCache.Content, HandleID)? in
            guard let number = state.files[open]?.node, state.nodes[number]?.pending != nil, state.nodes[number]?.refusal == nil,
                let writer = state.nodes[number]?.writer,
                // A program that has lost its lock must find out at its next read.
                !state.lockers.keys.contains(where: { $0.node == number }),
                let overlay = state.nodes.update(number, { $0.beginOverlay() })
            else { return nil }
            return (ContentCache.Content(node: number, state: overlay), writer)
        }
        guard let (content, writer) = found else { return nil }
        let range = Int(offset)..<Int(offset) + Int(length)
        let base = try await base(content, range, through: writer)
        let overlay = state.withLock { state in state.nodes[content.node].flatMap { $0.refusal == nil ? $0.overlay : nil } }
        guard let overlay, overlay.state == content.state else { return nil }
        return overlay.apply(to: base, of: range)
    }

    private func base(_ content: ContentCache.Content, _ range: Range<Int>, through writer: HandleID) async throws(FileFailure)
        -> [ByteBuffer]
    {
        while true {
            switch contents.find(content, range, extendsSequentialReads: true) {
            case .here(let pieces): return pieces
            case .coming(let flight):
                await flight.wait()
                guard !Task.isCancelled else { throw .refused(.wouldBlock, "read", "interrupted") }
            case .missing(let request):
                var bytes: ByteBuffer?
                defer { contents.end(request, bytes) }
                // The overlay lacks the writes from before it began, so the node must have them.
                try await settleWrites(content.node)
                let operation = FileOperation.read(handle: writer, offset: request.offset, length: request.length)
                bytes = try await endpoint.perform(operation, payload: nil).data ?? ByteBuffer()
            }
        }
    }
}
