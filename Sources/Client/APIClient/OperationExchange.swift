internal import Framing
internal import NIOCore
internal import Synchronization

/// An operation on its way: ended once, by its answer, with its connection, or by who gives it up.
final class OperationExchange: Sendable {
    typealias End = Result<Frame, any Error>

    private enum State {
        case new
        case waiting(CheckedContinuation<End, Never>)
        case over
    }

    let number: UInt64
    /// The frame, but for the bytes of a write.
    let head: ByteBuffer
    let content: ByteBuffer?
    /// What it takes of `OperationStream.bytesUnderWay`.
    let bytes: Int
    let deadline: NIODeadline
    private let state = Mutex(State.new)

    init(number: UInt64, head: ByteBuffer, content: ByteBuffer?, bytes: Int, deadline: NIODeadline) {
        self.number = number
        self.head = head
        self.content = content
        self.bytes = bytes
        self.deadline = deadline
    }

    var isOver: Bool { state.withLock { if case .over = $0 { true } else { false } } }

    func wait(_ continuation: CheckedContinuation<End, Never>) {
        let isOver = state.withLock { state in
            if case .over = state { return true }
            state = .waiting(continuation)
            return false
        }
        // It was given up before it began.
        if isOver { continuation.resume(returning: .failure(CancellationError())) }
    }

    func end(_ end: End) {
        let waiting = state.withLock { state -> CheckedContinuation<End, Never>? in
            defer { state = .over }
            return if case .waiting(let continuation) = state { continuation } else { nil }
        }
        waiting?.resume(returning: end)
    }
}

/// The node has not seen it.
struct NeverSent: Error {
    /// Why the connection could not be opened; nil if it had been open.
    var cause: (any Error)?
}
