import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

/// Writes and flushes open files.
///
/// An acknowledged write reaches the file, or its node fails (`NodeTable.fail`). All writers of a file share one handle, and a file has
/// one flush at a time. A request that needs the file flushed also waits for a flush in flight, so no late write can overtake it.
///
/// `close`, `fsync`, `setattr`, `link`, lock and unlock flush the file first. A late write therefore cannot override a timestamp, and a
/// lock holder sees its predecessor's writes.
///
/// A flush ends a chunk. Flushes that depend on timing, as of a file that stays open, each cost a few chunks of deduplication.
final class FileWriter: Sendable {
    let budget: SpaceBudget
    private let calls: SessionCalls
    private let inodes: Inodes
    private let isVolume: Bool
    /// By node. This lock is taken before that of `inodes`.
    private let buffers = Mutex<[UInt64: WriteBehind]>([:])
    private let flushes = TurnQueue()

    init(_ calls: SessionCalls, _ inodes: Inodes, options: MountOptions) {
        (self.calls, self.inodes, isVolume) = (calls, inodes, options.kind == .volume)
        budget = SpaceBudget(calls, inodes, isFar: options.isFar)
    }

    /// Whether acknowledged writes have not reached the node.
    var hasUnsent: Bool { buffers.withLock { !$0.isEmpty } }

    // MARK: Writing

    /// Writes to a new file that a volume's session has not sent yet. Returns false if the write has to take the usual path.
    func writeToNewFile(_ open: UInt64, offset: UInt64, _ bytes: ByteBuffer) -> Bool {
        guard let volume = calls.volume, bytes.readableBytes > 0 else { return false }
        return inodes.with { table in
            guard let (file, node) = table[open: open], node.pending == nil, node.use.carried == nil, let writer = node.writer,
                (try? table.beginWrite(open, offset: offset, appends: false)) != nil, volume.writeLocally(writer, offset: offset, bytes)
            else { return false }
            table.didChange(file.node, until: offset + UInt64(bytes.readableBytes))
            return true
        }
    }

    /// With `confirms`, it returns only when the node has accepted the write. A program that holds a lock then learns at once if the
    /// lock is lost.
    func write(_ open: UInt64, offset: UInt64, _ bytes: ByteBuffer, appends: Bool, confirms: Bool) async throws(FileFailure) {
        guard bytes.readableBytes > 0 else { return }
        let hasRoom = await budget.admit(bytes.readableBytes)
        if let number = inodes.with({ $0.opens.files[open]?.node }) { try await calls.resolved(number) }
        let (number, start) = try inodes.with { table throws(FileFailure) in try table.beginWrite(open, offset: offset, appends: appends) }
        guard hasRoom, !confirms else { return try await writeThrough(number, at: start, bytes, flushes: !hasRoom) }
        while true {
            let (next, full) = buffers.withLock { buffers -> (WriteBehind.Next, WriteBehind.Outgoing?) in
                let next = buffers[number, default: WriteBehind()].take(start, bytes)
                if case .done = next { inodes.with { $0.didWrite(number, bytes, at: start, time: .civil, now: .now) } }
                return (next, buffers[number]?.full())
            }
            if let full { send(full, number) }
            switch next {
            case .done: return try inodes.with { table throws(FileFailure) in try table.requireIntact(number) }
            case .send(let outgoing): send(outgoing, number)
            case .wait(let flight): try await flight.wait(to: "write")
            }
        }
    }

    /// If the file system refuses it and nothing earlier is pending, only this write fails.
    private func writeThrough(_ number: UInt64, at offset: UInt64, _ bytes: ByteBuffer, flushes isFlushed: Bool) async throws(FileFailure) {
        if isFlushed { inodes.with { $0.dropUnusedOrphans() } }
        try await flushes.take(number) { () async throws(FileFailure) in
            if isFlushed { try await flushInTurn(number, syncs: false) } else { try await drain(number) }
            try inodes.with { table throws(FileFailure) in try table.requireIntact(number) }
            do throws(FileFailure) {
                let writer = try await transmit(number, at: offset, bytes)
                if isFlushed { try await calls.ask(.flush(handle: writer)) }
            } catch {
                guard let node = inodes[number], let writer = node.writer else { throw error }
                // Without a reply, the write may still arrive at any later time.
                guard error.isRefusal, node.pending == nil else {
                    inodes.with { $0.fail(number, error) }
                    try inodes.with { table throws(FileFailure) in try table.requireIntact(number) }
                    throw error
                }
                if let fresh = try? await calls.perform(on: number, { .open(path: $0, mode: .write) }).opened().handle {
                    inodes.with { $0.replaceWriter(number, writer, by: fresh) }
                }
                throw error
            }
            inodes.with { table in
                guard isFlushed else { return table.didWrite(number, bytes, at: offset, time: .civil, now: .now) }
                table.didChange(number, until: offset + UInt64(bytes.readableBytes))
            }
        }
    }

    /// Returns the handle that has the bytes.
    @discardableResult
    private func transmit(_ number: UInt64, at offset: UInt64, _ bytes: ByteBuffer) async throws(FileFailure) -> HandleID {
        var writer = HandleID(0)
        let reply = try await calls.perform(on: [number], payload: bytes) { nodes throws(FileFailure) in
            guard let handle = nodes[0].writer else { throw .refused(.stale, "write", "the file is no longer open for writing") }
            writer = handle
            return .write(handle: handle, offset: offset)
        }
        guard reply.value == .written(length: UInt32(bytes.readableBytes)) else { throw FileValue.unexpected }
        return writer
    }

    /// A write that times out counts as refused, because it would leave a gap.
    private func send(_ outgoing: WriteBehind.Outgoing, _ number: UInt64) {
        calls.inBackground(.writebehind, of: number) { [self] in
            do throws(FileFailure) { try await transmit(number, at: outgoing.offset, outgoing.bytes) } catch {
                inodes.with { $0.fail(number, error) }
            }
            buffers.withLock { buffers -> Flight? in
                defer { if buffers[number]?.isIdle == true { buffers[number] = nil } }
                return buffers[number]?.ended(outgoing)
            }?.end()
            return outgoing.bytes.readableBytes
        }
    }

    // MARK: Flushing

    /// Returns when the node has replied to all writes so far.
    func drain(_ number: UInt64) async throws(FileFailure) {
        while true {
            switch buffers.withLock({ $0[number]?.settle() }) ?? .done {
            case .done: return
            case .send(let outgoing): send(outgoing, number)
            case .wait(let flight): try await flight.wait(to: "flush")
            }
        }
    }

    /// Returns when the pending writes are in the file, or the node has failed. It throws only if the outcome is unknown; the next flush
    /// then tries again. With `syncs`, a volume's background commit may publish the file although it stays open.
    func flush(_ number: UInt64, syncs: Bool = false) async throws(FileFailure) {
        guard let node = inodes[number], node.pending != nil || syncs && isVolume && node.writer != nil || flushes.isTaken(number) else {
            return
        }
        try await flushes.take(number) { () async throws(FileFailure) in try await flushInTurn(number, syncs: syncs) }
    }

    private func flushInTurn(_ number: UInt64, syncs: Bool) async throws(FileFailure) {
        let count = inodes[number]?.pending?.count
        guard count != nil || syncs && isVolume else { return }
        try await drain(number)
        guard let writer = inodes[number]?.writer else { return }
        do throws(FileFailure) { try await calls.ask(syncs ? .sync(handle: writer) : .flush(handle: writer)) } catch {
            guard error.isRefusal, count != nil else { throw error }
            return inodes.with { $0.fail(number, error) }
        }
        if let count { inodes.with { $0.didFlush(number, count: count) } }
    }

    /// Ends one open file's writing. The writes of a mapping may come after the last close(2).
    func endWriting(_ file: OpenFile) async {
        let number = file.node
        try? await flush(number)
        // No flush may be using the handle when it is closed.
        let last: HandleID?
        do throws(FileFailure) { last = try await flushes.take(number) { inodes.with { $0.endWriting(number) } } } catch {
            last = inodes.with { $0.endWriting(number) }
        }
        guard let writer = last else {
            if file.hasWritten, isVolume { try? await flush(number, syncs: true) }
            return
        }
        do throws(FileFailure) { try await calls.ask(.close(handle: writer, abandon: false)) } catch {
            inodes.with { if $0[number]?.pending != nil { $0.fail(number, error) } }
        }
        inodes.with { $0.didCloseWriter(number) }
    }

    // MARK: Background

    /// Once the node has a write, it outlives this process. Runs until it is cancelled.
    func sendInBackground() async {
        while (try? await Task.sleep(for: .milliseconds(100))) != nil {
            let ready = buffers.withLock { buffers in buffers.keys.compactMap { number in buffers[number]?.ready().map { (number, $0) } } }
            for (number, outgoing) in ready { send(outgoing, number) }
        }
    }

    /// Flushes the files that stay open, such as logs. Runs until it is cancelled.
    func flushInBackground(after age: Duration = .seconds(5)) async {
        while (try? await Task.sleep(for: age)) != nil {
            let old = inodes.with { table in table.opens.written.filter { (table[$0]?.pending?.since).map { .now - $0 >= age } ?? false } }
            for number in old.sorted() where !Task.isCancelled { try? await flush(number) }
        }
    }
}
