import FileAPI
import NIOCore
import Synchronization

extension MountedFiles {
    /// Writes to a new file that its session has not sent yet. Returns false if the write has to take the usual path.
    func writeToNewFile(_ open: UInt64, offset: UInt64, _ bytes: ByteBuffer, appends: Bool) -> Bool {
        guard let volume, bytes.readableBytes > 0 else { return false }
        return state.withLock { state in
            guard let file = state.files[open], file.writes, let node = state.nodes[file.node], node.pending == nil,
                let writer = node.writer
            else { return false }
            let start = appends ? node.size : offset
            guard volume.writeLocally(writer, offset: start, bytes) else { return false }
            state.files[open]?.hasWritten = true
            state.nodes.hasChanged(file.node, until: start + UInt64(bytes.readableBytes))
            return true
        }
    }

    /// Waits until the node has the changes that a volume's session has queued. Fails if some were dropped, until a commit reports that.
    func sendQueuedChanges() async throws(FileFailure) {
        try await volume?.drain()
        try volume?.requireNoLoss()
    }
}
