import FileAPI
import Primitives

/// The changes to a network file system whose callers wait for a result. The log keeps a receipt for each until it has ended here.
struct SentChanges {
    /// One attempt at a change.
    struct Change {
        let sender: SessionPredecessor
        let mark: SequenceMark
        /// For a flush: its file, and that file's `writeCount` when it was sent.
        let flush: (handle: HandleID, writes: Int)?
    }

    private var last: UInt64 = 0
    private var pending: [UInt64: Change] = [:]

    mutating func begin(in sender: SessionPredecessor, at time: WallTime, flush: (handle: HandleID, writes: Int)?) -> Change {
        last += 1
        let change = Change(sender: sender, mark: SequenceMark(number: last, floor: pending.keys.min() ?? last, time: time), flush: flush)
        pending[last] = change
        return change
    }

    mutating func end(_ change: Change) { pending[change.mark.number] = nil }

    func areAll(of session: SessionID) -> Bool { pending.values.allSatisfy { $0.sender.session == session } }

    func flushes(of handle: HandleID) -> [Change] { pending.values.filter { $0.flush?.handle == handle } }
}
