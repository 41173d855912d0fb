import FileTrace

/// Numbers the threads that use a recorded mount, and measures the time that each spends outside the file system.
struct RecordedThreads {
    private struct Thread {
        let number: Int
        /// The end of its last request.
        var idleSince: ContinuousClock.Instant
        /// The last gap between its requests. A request is noted after its reply, so a late one can still fall into it.
        var gap: Range<ContinuousClock.Instant>?
        /// Idle time that no event has yet; negative if an event got too much.
        var think = Duration.zero
    }

    private var threads: [Int32: Thread] = [:]
    /// The end of any thread's last request, from which a new thread's time counts.
    private var latest: ContinuousClock.Instant?

    /// Nil for a request that no program waits for.
    mutating func note(_ entry: RequestLog.Entry, isRecorded: Bool) -> (thread: Int, think: Duration)? {
        guard entry.process != 0, ![.release, .readahead, .writebehind].contains(entry.subject.request),
            threads.count < Trace.eventsMax
        else { return nil }
        let (began, ended) = (entry.trace.began, entry.trace.began + entry.took)
        var thread = threads[entry.process] ?? Thread(number: threads.count + 1, idleSince: latest ?? began)
        if thread.idleSince < began {
            (thread.think, thread.gap) = (thread.think + (began - thread.idleSince), thread.idleSince..<began)
        } else if let busy = thread.gap?.clamped(to: began..<ended) {
            thread.think -= busy.upperBound - busy.lowerBound
        }
        let think = min(Trace.spanMax, max(.zero, thread.think))
        (thread.idleSince, thread.think) = (max(thread.idleSince, ended), thread.think - (isRecorded ? think : .zero))
        (threads[entry.process], latest) = (thread, max(latest ?? ended, ended))
        return (thread.number, think)
    }
}
