import FileAPI
import NIOCore
import Primitives

/// Changes that programs have been told are done and that the node does not have yet, in order.
///
/// A new file gathers its content here until it is closed, and is then sent whole. If it cannot wait that long, it is sent with what
/// it has and stays open on the node, so that a background commit still leaves it out.
///
/// One batch is in flight at a time. It has an id, so the node applies a resent batch once.
struct ChangeQueue {
    /// Programs wait beyond this many changes or bytes.
    static let changeLimit = 8_192
    static let contentLimit = 16 << 20
    /// How long an open file may hold back the changes after it.
    static let openFileWait = Duration.milliseconds(50)

    /// A batch in flight.
    struct Outgoing {
        var batch: ChangeBatch
        var payload = ByteBuffer()
        /// The files that stay open, in order.
        var open: [InodeID] = []
        /// The queued changes that it holds.
        var count = 0
    }

    private struct NewFile {
        let created: ContinuousClock.Instant
        var content = ByteBuffer()
        var modified: WallTime?
        var isOpen = true
        /// Further writes would be out of order with a later change, or with a write that went to the node.
        var isSealed = false
    }

    private var changes = CircularBuffer<ChangeBatch.Change>()
    private var files: [InodeID: NewFile] = [:]
    /// The queued changes that keep an orphan, by that object. Each is the value of `queued` that includes it.
    private var orphans: [InodeID: UInt64] = [:]
    private var bytes = 0
    /// Changes ever queued, and those of them that the node has answered.
    private(set) var queued: UInt64 = 0
    private(set) var answered: UInt64 = 0
    /// A request waits for the changes up to here.
    private var demanded: UInt64 = 0

    var isEmpty: Bool { answered == queued }
    var isFull: Bool { changes.count >= Self.changeLimit || bytes >= Self.contentLimit }
    /// Whether the next batch should not wait for more changes.
    var isUrgent: Bool { demanded > answered || changes.count >= ChangeBatch.changeLimit / 2 || bytes >= ChangeBatch.contentLimit }

    mutating func append(_ action: ChangeBatch.Action, at time: WallTime, affecting objects: [InodeID] = []) {
        changes.append(ChangeBatch.Change(action, time: time))
        queued += 1
        for inode in objects { seal(inode) }
        if case .make(_, let object, let inode, _) = action, object.form == .file { files[inode] = NewFile(created: .now) }
    }

    /// Asks for everything queued so far to be sent, and returns the value that `answered` must reach.
    mutating func demand() -> UInt64 {
        demanded = queued
        return queued
    }

    // MARK: Orphans

    /// The last change keeps this object as an orphan.
    mutating func noteOrphan(_ inode: InodeID) { orphans[inode] = queued }

    /// Makes that change a plain removal or rename. Returns false if it has been sent.
    mutating func cancelOrphan(_ inode: InodeID) -> Bool {
        guard let number = orphans.removeValue(forKey: inode), queued - number < changes.count else { return false }
        let index = changes.index(changes.endIndex, offsetBy: -Int(queued - number) - 1)
        if case .operation(let operation) = changes[index].action { changes[index].action = .operation(operation.unwrapped) }
        return true
    }

    // MARK: New files

    func content(of inode: InodeID) -> ByteBuffer? { files[inode]?.content }

    mutating func seal(_ inode: InodeID) { files[inode]?.isSealed = true }

    /// Returns the file's new size, or nil if the write has to go to the node.
    mutating func write(_ data: ByteBuffer, at offset: UInt64, to inode: InodeID, time: WallTime) -> Int? {
        guard let index = files.index(forKey: inode), !files.values[index].isSealed else { return nil }
        let size = files.values[index].content.readableBytes
        // The files that are open when the queue becomes full can still be finished.
        guard offset <= size, Int(offset) + data.readableBytes <= ChangeBatch.mountFileLimit,
            bytes < Self.contentLimit + ChangeBatch.contentLimit
        else {
            files.values[index].isSealed = true
            return nil
        }
        let end = max(size, Int(offset) + data.readableBytes)
        if size == 0 {
            files.values[index].content = data.slice()
        } else {
            files.values[index].content.setBuffer(data, at: Int(offset))
            files.values[index].content.moveWriterIndex(to: end)
        }
        files.values[index].modified = time
        bytes += end - size
        return end
    }

    /// Returns false if the file has been sent already.
    mutating func close(_ inode: InodeID) -> Bool {
        guard files[inode] != nil else { return false }
        files[inode]?.isOpen = false
        return true
    }

    // MARK: Sending

    /// Removes the next batch; nil if nothing is ready. No other batch may be in flight.
    mutating func cut(id: UInt64, now: ContinuousClock.Instant) -> Outgoing? {
        var next = Outgoing(batch: ChangeBatch(id: id, changes: []))
        next.payload.reserveCapacity(min(bytes, ChangeBatch.contentLimit))
        var encoded = 0
        while let change = changes.first {
            var parts = [change]
            var sent: (inode: InodeID, file: NewFile)?
            if case .make(let path, let object, let inode, _) = change.action, let file = files[inode] {
                let mayWait = answered + UInt64(next.count) >= demanded && now - file.created < Self.openFileWait
                if file.isOpen, mayWait { break }
                parts[0].action = .make(path, object, inode: inode, staysOpen: file.isOpen)
                if let time = file.modified { parts.append(.init(.fill(inode, length: UInt32(file.content.readableBytes)), time: time)) }
                sent = (inode, file)
            }
            encoded += parts.reduce(0) { $0 + $1.encodedSize }
            guard next.batch.changes.count + parts.count <= ChangeBatch.changeLimit, encoded <= ChangeBatch.encodedLimit,
                next.payload.readableBytes + (sent?.file.content.readableBytes ?? 0) <= ChangeBatch.contentLimit
            else { break }
            changes.removeFirst()
            next.batch.changes += parts
            next.count += 1
            guard let (inode, file) = sent else { continue }
            files[inode] = nil
            bytes -= file.content.readableBytes
            next.payload.writeImmutableBuffer(file.content)
            if file.isOpen { next.open.append(inode) }
        }
        return next.count == 0 ? nil : next
    }

    mutating func finish(_ outgoing: Outgoing) { answered += UInt64(outgoing.count) }

    /// Drops everything, including the batch in flight.
    mutating func removeAll() {
        (changes, files, orphans, bytes) = (CircularBuffer(), [:], [:], 0)
        answered = queued
    }
}
