import FileAPI
import NIOCore
import Primitives

// A mount's batches. The journal records their changes one by one, so a successor replays them as it does any other.

extension SessionEndpoint.State {
    /// The objects that a batch creates have the same number in whichever session receives it.
    mutating func learnNumbers(of batch: ChangeBatch) {
        for change in batch.changes {
            if case .make(_, _, let inode, _) = change.action { numbers.learn(inode, is: inode) }
        }
    }

    /// Journals the changes that were applied. Returns the result with the mount's handles in place of the session's.
    mutating func staged(_ batch: ChangeBatch, _ payload: ByteBuffer, _ result: BatchResult, _ place: (InodeID) -> FilePath?)
        -> BatchResult
    {
        var (content, handles, shown) = (payload, result.handles[...], result)
        shown.handles = []
        for change in batch.changes.prefix(Int(result.applied)) {
            let bytes = content.readSlice(length: change.action.length) ?? ByteBuffer()
            switch change.action {
            case .make(let path, let object, let inode, let staysOpen):
                stage(.made(path, object, inode), [inode], place)
                guard staysOpen, let real = handles.popFirst() else { continue }
                shown.handles.append(open(real, of: inode, writes: true))
            case .fill(let inode, _): stage(.content(inode, [KeptWrite(offset: 0, bytes: bytes)]), [inode], place)
            case .operation(let operation): stage(.operation(operation), operation.subjects(nil), place)
            case .put:
                // The journal has no entry for a replacement.
                hasStaged = true
                journal.tear()
            }
        }
        return shown
    }
}
