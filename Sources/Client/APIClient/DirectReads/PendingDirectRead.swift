internal import FileAPI
internal import FileService
internal import NIOCore
internal import Primitives

/// One direct read, while its pieces arrive. It is used only on its lane's event loop.
final class PendingDirectRead: @unchecked Sendable {
    typealias Outcome = Result<ByteBuffer, DirectReadFailure>

    /// The part of one extent that is read.
    struct Piece {
        let span: SpanRead
        /// In the result.
        let position: Int
        /// The holders that have not been asked for it.
        var candidates: [UInt32]
        /// The requests for it that are in flight: two during a hedge.
        var requests = 0
        var hasArrived = false
    }

    let file: LocatedFile
    let began = NIODeadline.now()
    var pieces: [Piece] = []
    /// A holder has answered without the bytes.
    var wasRefused = false
    var continuation: CheckedContinuation<Outcome, Never>?
    /// Nil once the read has ended. The bytes of a request that lost to a hedge are then dropped.
    private var buffer: ByteBuffer?

    init(_ range: Range<UInt64>, of file: LocatedFile) {
        self.file = file
        var buffer = ByteBufferAllocator().buffer(capacity: range.count)
        for located in file.layout.extents(overlapping: range) where !range.isEmpty {
            let (span, position) = (SpanRead(located, in: range), Int(max(located.extent.offset, range.lowerBound) - range.lowerBound))
            buffer.writeRepeatingByte(0, count: position - buffer.writerIndex)
            buffer.moveWriterIndex(forwardBy: Int(span.length))
            pieces.append(Piece(span: span, position: position, candidates: located.holders))
        }
        buffer.writeRepeatingByte(0, count: range.count - buffer.writerIndex)
        self.buffer = buffer
    }

    var isOver: Bool { buffer == nil }
    var isComplete: Bool { pieces.allSatisfy(\.hasArrived) }

    func store(_ bytes: UnsafeRawBufferPointer, at offset: Int, ofPiece index: Int) {
        if !pieces[index].hasArrived { buffer?.setBytes(bytes, at: pieces[index].position + offset) }
    }

    /// Returns the bytes if all have arrived, and otherwise fails. Later calls do nothing.
    func end() {
        guard let bytes = buffer.take() else { return }
        continuation.take()?.resume(returning: isComplete ? .success(bytes) : .failure(wasRefused ? .refused : .unreachable))
    }
}

/// The pieces of a read that one holder was asked for.
final class DirectReadRequest {
    let read: PendingDirectRead
    let pieces: [Int]
    let sent = NIODeadline.now()
    /// Other holders have been asked for its pieces.
    var isHedged = false

    init(_ read: PendingDirectRead, pieces: [Int]) { (self.read, self.pieces) = (read, pieces) }

    var length: Int { pieces.reduce(0) { $0 + Int(read.pieces[$1].span.length) } }

    var encoded: ByteBuffer {
        let bytes = DirectRead(permit: read.file.permit, spans: pieces.map { read.pieces[$0].span }).xdrBytes
        var buffer = ByteBufferAllocator().buffer(capacity: 4 + bytes.count)
        buffer.writeInteger(UInt32(bytes.count))
        buffer.writeBytes(bytes)
        return buffer
    }
}
