import Dispatch
import Logging
import NodeCore
import Primitives
import Storage
import Synchronization

/// Appends what Raft wants written to the node's log, in order, and tells when it is durable.
///
/// A full disk is no reason to end: nothing is acknowledged that is not durable, and reads need no
/// log. So an append that finds no room is kept, with all that came after it, and tried again until
/// there is. All of them are written anew, in their order, those too that fitted: a write means what
/// it says only behind the writes before it, and one that is written twice says the same as once.
/// Raft's own bounds on what is not yet committed bound what is kept here.
///
/// A slow or hung disk never blocks the caller, which is the node's event loop. The log blocks appends once its queue is full, so
/// writes beyond `inFlightLimit` wait here until earlier ones are durable.
///
/// Any other failure is told as such, and the node must not go on.
final class LogAppender: Sendable {
    private struct Write: Sendable {
        var records: [LogRecord]
        var bytes: Int
        /// Called from the log's thread when they are durable; must not block.
        var end: @Sendable () -> Void
    }

    private struct State {
        /// Not known to be durable, oldest first.
        var writes: [Write] = []
        /// How many the log has been given and not answered.
        var underWay = 0
        var bytesInFlight = 0
        /// The number of writes at the end of `writes` that have not been submitted to the log yet.
        var deferred = 0
        /// `queue` is submitting deferred writes; a new write must not overtake them.
        var isSubmitting = false
        /// The first of `writes` found no room: what the log says of those behind it does not count, and
        /// they are given to it again one by one.
        var isFull = false
        var hasFailed = false
        var completed: UInt64 = 0

    }

    /// Between two attempts on a full disk.
    private static let pause: DispatchTimeInterval = .milliseconds(250)

    let log: WriteAheadLog
    private let inFlightLimit: Int
    private let logger: Logger
    private let post: @Sendable (Event) -> Void
    private let state = Mutex(State())
    /// Gives writes to the log in their order, and may wait for it.
    private let queue = DispatchQueue(label: "atoll.log-appender")

    /// `inFlightLimit` is in bytes, and must be well below the log's `queueBytes`, which snapshot records share.
    init(log: WriteAheadLog, inFlightLimit: Int = 32 << 20, logger: Logger, post: @escaping @Sendable (Event) -> Void) {
        self.log = log
        self.inFlightLimit = inFlightLimit
        self.logger = logger
        self.post = post
    }

    /// The disk had no room for the oldest write, which waits for some.
    var isFull: Bool { state.withLock { $0.isFull } }

    var writeCounts: (pending: Int, completed: UInt64) { state.withLock { ($0.writes.count, $0.completed) } }

    /// To be called from one thread.
    func append(_ records: [LogRecord], durable end: @escaping @Sendable () -> Void) {
        let write = Write(records: records, bytes: Self.size(of: records), end: end)
        let isAdmitted = state.withLock { state -> Bool in
            state.writes.append(write)
            if state.isFull { return false }
            if state.deferred == 0, !state.isSubmitting, admit(write, &state) { return true }
            state.deferred += 1
            return false
        }
        if isAdmitted { submit(write) }
    }

    /// An upper bound of the bytes that the records take in the log's queue.
    private static func size(of records: [LogRecord]) -> Int {
        var bytes = 0
        for record in records {
            bytes += 64
            switch record.kind {
            case .entry(_, _, let payload), .hardState(let payload), .snapshot(let payload): bytes += payload.count
            case .truncateFrom, .compactedThrough, .groupRemoved: break
            }
        }
        return bytes
    }

    /// Counts the write as in flight if it fits within the limit, or is the only one.
    private func admit(_ write: Write, _ state: inout State) -> Bool {
        guard state.underWay == 0 || state.bytesInFlight + write.bytes <= inFlightLimit else { return false }
        state.underWay += 1
        state.bytesInFlight += write.bytes
        return true
    }

    private func submit(_ write: Write) {
        let bytes = write.bytes
        log.append(write.records) { [self] in ended($0, bytes: bytes) }
    }

    /// Runs on `queue`.
    private func submitDeferred() {
        while let write = nextDeferred() { submit(write) }
    }

    private func nextDeferred() -> Write? {
        state.withLock { state -> Write? in
            state.isSubmitting = false
            guard state.deferred > 0 else { return nil }
            let write = state.writes[state.writes.count - state.deferred]
            guard admit(write, &state) else { return nil }
            state.deferred -= 1
            state.isSubmitting = true
            return write
        }
    }

    /// The log answers in the order of the appends.
    private func ended(_ error: StorageError?, bytes: Int) {
        var outcome = Outcome()
        let hasDeferred = state.withLock { state -> Bool in
            state.underWay -= 1
            state.bytesInFlight -= bytes
            if !state.isFull { Self.take(error, &state, &outcome) }
            // On a full disk `again` submits all remaining writes.
            if state.isFull { state.deferred = 0 }
            outcome.waits = state.isFull && state.underWay == 0
            return state.deferred > 0
        }
        tell(outcome)
        if hasDeferred { queue.async { self.submitDeferred() } }
        if outcome.waits { queue.asyncAfter(deadline: .now() + Self.pause) { self.again() } }
    }

    // MARK: A full disk

    private func again() {
        let records = state.withLock { $0.writes[0].records }
        log.append(records) { [self] in endedAgain($0) }
    }

    private func endedAgain(_ error: StorageError?) {
        var outcome = Outcome()
        state.withLock { state in
            Self.take(error, &state, &outcome)
            guard error == nil else { return outcome.waits = state.isFull && !state.hasFailed }
            state.isFull = !state.writes.isEmpty
            outcome.isOver = !state.isFull
            outcome.goesOn = state.isFull
        }
        tell(outcome)
        // The log's thread, which this is, must not wait for the log.
        if outcome.goesOn { queue.async { self.again() } }
        if outcome.waits { queue.asyncAfter(deadline: .now() + Self.pause) { self.again() } }
    }

    // MARK: Telling

    private struct Outcome {
        var durable: (@Sendable () -> Void)?
        var failed: String?
        var isNews = false
        var isOver = false
        var waits = false
        var goesOn = false
    }

    /// What the log said of the first write.
    private static func take(_ error: StorageError?, _ state: inout State, _ outcome: inout Outcome) {
        guard !state.hasFailed else { return }
        switch error {
        case nil:
            outcome.durable = state.writes.removeFirst().end
            state.completed += 1
        case .noSpace?:
            outcome.isNews = !state.isFull
            state.isFull = true
        case let error?:
            state.hasFailed = true
            outcome.failed = "\(error)"
        }
    }

    private func tell(_ outcome: Outcome) {
        if outcome.isNews { logger.warning("the disk is full: writes are blocked until space is freed; reads still work") }
        if outcome.isOver { logger.warning("the disk has free space again: writes resume") }
        outcome.durable?()
        if let reason = outcome.failed { post(.logFailed(token: 0, reason: reason)) }
    }
}
