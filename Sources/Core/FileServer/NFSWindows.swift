package import FileAPI
package import Primitives

/// How much a client of a network file system keeps in flight for one open file. Measured with the
/// Linux kernel's client (6.1, NFSv4.1, defaults): a cold sequential read moves about one transfer
/// of 1 MiB a round trip, write-behind about two (docs/internals/nfs-client-model.md).
package enum NFSWindows {
    /// rsize, wsize and the window of readahead, in bytes.
    package static let transfer: UInt32 = 1 << 20
    /// Reads in flight for one open file.
    package static let readsInFlight = 1
    /// The same where the client reads ahead itself (`SessionOptions.asksOnce`): as many as a mount has under way (`ReadAhead.most`).
    package static let readsAskedAtOnce = 24
    /// Writes in flight for one open file, unless its `WriteWindow` has grown.
    package static let writesInFlight = 2
    /// Written bytes that may wait for a place in the window before `write` itself waits.
    package static let dirtyLimit = 4
    /// Where the client gathers writes itself (`SessionOptions.asksOnce`), the small ones that remain are scattered over the file. They
    /// have a window of their own, because two a round trip would move almost nothing.
    package static let (smallWrite, smallWritesInFlight): (UInt32, Int) = (16 << 10, 32)
}

package struct WriteUnderWay: Sendable {
    package let payload: BufferID
    /// The bytes of the file that it is about.
    package let range: Range<UInt64>

    package init(payload: BufferID, range: Range<UInt64>) {
        self.payload = payload
        self.range = range
    }
}

/// An open file of a network file system, on the client's side.
package struct NFSHandle: Sendable {
    package let id: HandleID
    package let path: FilePath
    package let mode: OpenMode
    /// Root until a replaced file has been published.
    package var inode: InodeID
    package var size: UInt64
    /// The change attribute at the open, or of this file's own last COMMIT.
    package var change: UInt64 = 0
    /// At the open the session had content of the file, and the file had not changed: Linux's client may hold a read delegation then.
    package var wasKnown = false
    /// It was opened without the leader, which has not yet confirmed that the file exists.
    package var isUnverified = false
    /// Where the last read ended: a read that begins here is sequential.
    package var nextRead: UInt64 = 0
    /// Writes that the client was told are accepted; COMMIT names the count, so that a server that
    /// lost some of them (a new leader) refuses instead of publishing a part.
    package var writes: UInt64 = 0
    /// Writes that the client was told are accepted, and the server may not have; in the order in which they were made.
    package var underWay: [WriteUnderWay] = []
    package var writesInFlight: Int { underWay.count }
    package var window = WriteWindow()
    package var readsInFlight = 0
    /// A COMMIT is under way: writes wait, so that none falls between what it names and what it ends.
    package var isFlushing = false
    /// Another operation waits for this handle's writes to be committed. New writes wait behind it.
    package var isCommitQueued = false
    /// A close has committed or abandoned the writes, so no more are accepted.
    package var isClosing = false
    /// What the writes sent behind the caller's back have cost, until a flush accounts for it.
    package var behind = OperationCost()
    /// A first write held back: if the file is closed before another comes, it goes in one
    /// compound with the COMMIT, as Linux's client sends a small file with FILE_SYNC4.
    package var held: (offset: UInt64, payload: BufferID, length: UInt32, overwrites: Bool)?
    package var failure: FileFailure?

    package init(id: HandleID, path: FilePath, mode: OpenMode, inode: InodeID, size: UInt64) {
        self.id = id
        self.path = path
        self.mode = mode
        self.inode = inode
        self.size = size
    }

    /// Whether a write may be sent now. One that overlaps an earlier one must not be on its way with it: requests may come in another
    /// order than they went, and the older bytes would last.
    package func maySend(_ payload: BufferID) -> Bool {
        guard let place = underWay.firstIndex(where: { $0.payload == payload }) else { return true }
        return !underWay[..<place].contains { $0.range.overlaps(underWay[place].range) }
    }

    /// How many large writes may be in flight if this one is sent now.
    package func writeLimit(for payload: BufferID) -> Int {
        guard let own = underWay.first(where: { $0.payload == payload }), let lowest = underWay.map(\.range.lowerBound).min(),
            own.range.upperBound - lowest <= UInt64(WriteWindow.widest) * UInt64(NFSWindows.transfer)
        else { return NFSWindows.writesInFlight }
        let answered = writes - min(writes, UInt64(underWay.count))
        return answered < WriteWindow.afterCommit ? min(window.size, WriteWindow.afterCommit) : window.size
    }

    /// The handle has acknowledged writes that may still reach the file.
    package var isDirty: Bool { isFlushing || failure == nil && (held != nil || writes > 0) }

    package var isWritable: Bool {
        switch mode {
        case .read: false
        case .write, .create, .replace: true
        }
    }

    package var replaces: Bool {
        if case .replace = mode { return true }
        return false
    }
}
