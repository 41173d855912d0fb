import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

// Reading open files: from what is kept, and ahead of the program where it reads in order.

extension MountedFiles {
    private struct Reading {
        var handle: HandleID
        /// Where something was written that is not in the file yet: its writer knows it.
        var unsettled: UInt64?
        /// Nil where nothing of it is kept.
        var content: ContentCache.Content?
        /// The file and the change of it that is read, where chunks of it may be kept.
        var chunked: (number: UInt64, change: UInt64)?
        var ahead: Range<Int> = 0..<0
        var size = 0
        /// The open file whose way is measured by it.
        var measured: (open: UInt64, since: Delivery.Mark)?
    }

    private static let deliveryEpoch = ContinuousClock.now
    private static var deliveryClock: Instant { .zero + deliveryEpoch.duration(to: .now) }

    /// Of a short read, where all that it takes is kept: nobody has to wait, and no task is needed.
    func readKept(_ open: UInt64, offset: UInt64, length: UInt32) -> [ByteBuffer]? {
        if let bytes = takeEarlyBytes(open, offset: offset, length: length) { return [bytes] }
        guard length <= ContentCache.block, offset < 1 << 60 else { return nil }
        let content = state.withLock { state -> ContentCache.Content? in
            guard let file = state.files[open], let node = state.nodes[file.node], node.pending == nil else { return nil }
            return ContentCache.Content(node: file.node, state: node.content)
        }
        guard let content, let pieces = contents.kept(content, Int(offset)..<Int(offset) + Int(length)) else { return nil }
        if let reading = begin(open, offset, length), reading.content == content {
            for request in contents.missing(content, reading.ahead, size: reading.size, of: open) { lookAhead(request, reading) }
        }
        return pieces
    }

    /// Returns the bytes in pieces, up to the end of the file. A read may flush pending writes. If that flush is refused, the read
    /// goes on without them, and the next `fsync` or `close` reports the error.
    func read(_ open: UInt64, offset: UInt64, length: UInt32) async throws(FileFailure) -> [ByteBuffer] {
        do throws(FileFailure) { return try await readOnce(open, offset: offset, length: length) } catch {
            let isOfWriting = [.noSpace, .quotaExceeded, .tooLarge].contains(error.code)
            // Another handle may have taken the place of the one that was read through.
            guard isOfWriting || error.code == .badHandle, let number = state.withLock({ $0.files[open]?.node }) else { throw error }
            if isOfWriting {
                state.withLock { state in state.nodes.update(number) { if $0.pending != nil { $0.use.behind.refuse(error) } } }
                try? await settle(number, waits: false)
            }
        }
        return try await readOnce(open, offset: offset, length: length)
    }

    private func readOnce(_ open: UInt64, offset: UInt64, length: UInt32) async throws(FileFailure) -> [ByteBuffer] {
        if let early = earlyRead(of: open) {
            await early.isOver.wait()
            if let bytes = takeEarlyBytes(open, offset: offset, length: length) { return [bytes] }
        }
        if let bytes = try await readOverlaid(open, offset: offset, length: length) { return [bytes] }
        var begun = begin(open, offset, length)
        if begun == nil, let number = state.withLock({ $0.files[open]?.node }) {
            await awaitWritten(number)
            begun = begin(open, offset, length)
        }
        guard let reading = begun else { throw .refused(.badHandle, "read", "the file is not open") }
        if let number = reading.unsettled { try await settleWrites(number) }
        guard let content = reading.content else { return [try await content(reading, offset, length)] }
        let range = Int(offset)..<Int(offset) + Int(length)
        var found = contents.find(content, range)
        for request in contents.missing(content, reading.ahead, size: reading.size, of: open) { lookAhead(request, reading) }
        while true {
            switch found {
            case .here(let pieces): return pieces
            case .coming(let flight):
                await flight.wait()
                guard !Task.isCancelled else { throw .refused(.wouldBlock, "read", "interrupted") }
            case .missing(let request): try await fetch(request, reading)
            }
            found = contents.find(content, range)
        }
    }

    private func begin(_ open: UInt64, _ offset: UInt64, _ length: UInt32) -> Reading? {
        state.withLock { state in
            guard var file = state.files[open], let node = state.nodes[file.node] else { return nil }
            // Writes to a file that another host has removed can never be flushed; its readers go on without them.
            if node.refusal?.code == .stale, let reader = file.reader { return Reading(handle: reader) }
            if node.pending != nil { return node.writer.map { Reading(handle: $0, unsettled: file.node) } }
            guard let handle = file.reader ?? node.writer else { return nil }
            // What is read at once the kernel keeps, and longer than this would.
            guard offset > 0 || UInt64(length) < file.size, offset < 1 << 60 else {
                return Reading(handle: handle, chunked: chunkedChange(file, node))
            }
            let range = offset..<offset + UInt64(length)
            let window = file.ahead.follow(range)
            let ahead = (isFar ? window : file.scattered.follow(range, window: window)).clamped(to: 0..<file.size)
            state.files[open] = file
            return Reading(
                handle: handle, content: ContentCache.Content(node: file.node, state: node.content), chunked: chunkedChange(file, node),
                ahead: Int(ahead.lowerBound)..<Int(ahead.upperBound), size: Int(clamping: file.size),
                measured: (open, file.ahead.delivery.mark(Self.deliveryClock)))
        }
    }

    private func ask(_ handle: HandleID, _ offset: UInt64, _ length: UInt32) async throws(FileFailure) -> ByteBuffer {
        try await endpoint.perform(.read(handle: handle, offset: offset, length: length), payload: nil).data ?? ByteBuffer()
    }

    @discardableResult
    private func fetch(_ request: ContentCache.Request, _ reading: Reading) async throws(FileFailure) -> Int {
        do throws(FileFailure) {
            let began = ContinuousClock.now
            let bytes = try await content(reading, request.offset, request.length)
            if let (open, mark) = reading.measured {
                state.withLock {
                    $0.files[open]?.ahead.delivery.came(bytes.readableBytes, since: mark, Self.deliveryClock)
                    $0.files[open]?.scattered.didFetch(in: .now - began)
                }
            }
            contents.end(request, bytes)
            return bytes.readableBytes
        } catch {
            contents.end(request, nil)
            throw error
        }
    }

    /// By chunks that are kept on the disk, or as it is.
    private func content(_ reading: Reading, _ offset: UInt64, _ length: UInt32) async throws(FileFailure) -> ByteBuffer {
        if let file = reading.chunked {
            let bytes = try await chunked(file.number, file.change, offset..<offset + UInt64(length)) { part throws(FileFailure) in
                try await ask(reading.handle, part.lowerBound, UInt32(part.count))
            }
            if let bytes { return bytes }
        }
        return try await ask(reading.handle, offset, length)
    }

    /// Whoever waits for it and gets nothing asks by itself: a failure is told to nobody else.
    private func lookAhead(_ request: ContentCache.Request, _ reading: Reading) {
        let trace = RequestTrace()
        Task {
            await RequestTrace.$current.withValue(trace) { trace.moved((try? await fetch(request, reading)) ?? 0) }
            didByItself.function?(.readahead, request.content.node, trace)
        }
    }
}
