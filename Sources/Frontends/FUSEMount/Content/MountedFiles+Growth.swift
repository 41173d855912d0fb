import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization

// Keeps the kernel's page cache correct while another host extends a file of a network file system that is open here.
//
// A cached page is valid only up to the size that the file had when the page was read. Beyond that it holds zeros, or an append that the
// kernel copied to its own, older end of file. The kernel raises its size first and invalidates its pages afterwards
// (`fuse_change_attributes` in fs/fuse/inode.c), and a concurrent reader gets those bytes.
//
// Invariant: such a page is invalidated before the mount sends a reply that can raise the kernel's size.

extension Node {
    var endsInsidePage: Bool { size % PageTraffic.pageSize != 0 }

    /// The kernel's pages may be wrong from `offset` on, once its size is larger.
    mutating func limitValidPages(to offset: UInt64) {
        let end = min(use.validEnd ?? offset, offset)
        use.validEnd = end
    }
}

extension MountedFiles {
    /// Call before serving a READ. Its reply will reach at least to the size that the mount knows now.
    func willRead(_ open: UInt64, offset: UInt64, length: UInt32) {
        guard options.kind == .nfs else { return }
        state.withLock { state in
            guard let number = state.files[open]?.node, let node = state.nodes[number] else { return }
            let size = node.size
            guard node.endsInsidePage, offset + UInt64(length) > size else { return }
            state.nodes.update(number) { $0.limitValidPages(to: size) }
        }
    }

    /// Whether a reply with the file's size would have to wait for `invalidateOutgrownPages`.
    func hasOutgrownPages(_ number: UInt64) -> Bool {
        guard options.kind == .nfs else { return false }
        return state.withLock { state -> Bool in
            guard let node = state.nodes[number], node.opens > 0 else { return false }
            if let end = node.use.validEnd, end < node.size { return true }
            return node.use.invalidation?.isOver == false
        }
    }

    /// Returns when the kernel has no page that is wrong below the size that the mount knows, or with `atAnySize` beyond it either.
    ///
    /// An invalidation makes the kernel discard the attribute replies in flight. Concurrent callers therefore share one. The caller's
    /// request must not hold a page lock or block writeback, as a cached WRITE and a truncation do.
    func invalidateOutgrownPages(_ number: UInt64, atAnySize: Bool = false) async {
        guard options.kind == .nfs else { return }
        let (own, earlier) = state.withLock { state -> (Flight?, Flight?) in
            guard let node = state.nodes[number], node.opens > 0 else { return (nil, nil) }
            let earlier = node.use.invalidation
            guard let end = node.use.validEnd, atAnySize || end < node.size else { return (nil, earlier) }
            let own = Flight()
            state.nodes.update(number) { node in
                node.use.validEnd = nil
                node.use.invalidation = own
            }
            return (own, earlier)
        }
        if own != nil, let notify = notify.function { await notify(number, .content) }
        await earlier?.wait()
        own?.end()
    }

    /// Call before replying to an open for appending. The kernel copies an append into its page at the size that it has cached, and does
    /// not request the attributes first.
    func raiseKernelSize(_ number: UInt64, through open: UInt64) async {
        // Another writer here could change the last byte meanwhile.
        guard options.kind == .nfs, let notify = notify.function, let node = state.withLock({ $0.nodes[number] }), node.size > 0,
            node.use.writers == 1, let last = try? await read(open, offset: node.size - 1, length: 1).first?.readableBytesView.first
        else { return }
        await notify(number, .size(node.size, lastByte: last))
    }

    /// Decides whether a file that was just opened gets FOPEN_DIRECT_IO, so that its appends never enter the page cache.
    ///
    /// A readable descriptor does not, because it could not be mapped. Nor does a set-id file: a direct write leaves those bits set.
    func chooseDirectIO(_ open: UInt64, flags: Int32) -> Bool {
        guard options.kind == .nfs, flags & O_ACCMODE == O_WRONLY, flags & O_APPEND != 0 else { return false }
        return state.withLock { state -> Bool in
            guard let number = state.files[open]?.node, let mode = state.nodes[number]?.attributes?.mode, mode & 0o6000 == 0 else {
                return false
            }
            state.files[open]?.isDirect = true
            return true
        }
    }

    /// Whether the kernel has copied an append to another offset than the mount, into pages that a program could read. `offset` is the
    /// kernel's.
    func didMisplaceAppend(_ open: UInt64, offset: UInt64, length: UInt32) -> Bool {
        guard options.kind == .nfs else { return false }
        return state.withLock { state -> Bool in
            guard let number = state.files[open]?.node, let node = state.nodes[number] else { return false }
            // A page becomes readable by a READ, or by a write that fills it.
            return offset + UInt64(length) != node.size && (node.use.traffic.mayHavePages || UInt64(length) >= PageTraffic.pageSize)
        }
    }
}
