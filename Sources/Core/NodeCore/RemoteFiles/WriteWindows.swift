import FileAPI
import FileServer
import Primitives

/// The write-behind windows that all sessions of network file systems share at a client's node.
struct WriteWindows {

    /// Buffers of writes that outlive the operation that brought them.
    private var keptBuffers: Set<BufferID> = []
    /// The number of unanswered writes of each open file.
    private var writesSent: [HandleID: Int] = [:]

    /// Each write in flight takes a place among the node's requests, so the wide windows for small writes may use only a share of them.
    var smallWriteWindow: Int { keptBuffers.count < RequestScheduler.capacity / 8 ? NFSWindows.smallWritesInFlight : NFSWindows.dirtyLimit }

    /// A large write holds a buffer of 1 MiB, so only the first of the node's writes may fill a wide window.
    var allowsWideWindows: Bool { keptBuffers.count < 128 }

    func isKept(_ buffer: BufferID) -> Bool { keptBuffers.contains(buffer) }
    mutating func keep(_ buffer: BufferID) { keptBuffers.insert(buffer) }

    /// Takes a slot in the file's write window. Returns false if the window is full.
    mutating func beginWrite(_ handle: HandleID, limit: Int) -> Bool {
        let count = writesSent[handle] ?? 0
        guard count < limit else { return false }
        writesSent[handle] = count + 1
        return true
    }

    /// Frees a slot in the file's write window if the write had one, and drops the write's buffer.
    mutating func endWrite(_ handle: HandleID, _ buffer: BufferID, hadSlot: Bool, into effects: inout [Effect]) {
        keptBuffers.remove(buffer)
        effects.append(.dropBuffer(buffer))
        if hadSlot, let count = writesSent[handle] { writesSent[handle] = count > 1 ? count - 1 : nil }
    }

    mutating func close(_ handle: HandleID) { writesSent[handle] = nil }
}
