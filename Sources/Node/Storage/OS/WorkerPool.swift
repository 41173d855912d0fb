/// A few threads that run jobs in the order of their coming. Submitting never waits, so that a job may submit the next: a stream
/// has one job at most in the queue, which is thus no longer than there are streams.
final class WorkerPool: Sendable {
    /// What the threads share; they keep it, not the pool, alive.
    private final class Shared: @unchecked Sendable {
        let monitor = Monitor()
        var jobs: [@Sendable () -> Void] = []
        var isStopped = false

        func run() {
            while true {
                monitor.lock()
                while jobs.isEmpty, !isStopped { monitor.wait() }
                let job = jobs.isEmpty ? nil : jobs.removeFirst()
                monitor.unlock()
                guard let job else { return }
                job()
            }
        }
    }

    private let shared = Shared()
    private let threads: [OSThread]

    init(threads count: Int) {
        precondition(count > 0, "a pool needs a thread")
        threads = (0..<count).map { [shared] _ in OSThread { shared.run() } }
    }

    deinit { stop() }

    /// False where the pool has stopped; the job will not run then.
    func submit(_ job: @escaping @Sendable () -> Void) -> Bool {
        let isTaken = shared.monitor.withLock {
            if !shared.isStopped { shared.jobs.append(job) }
            return !shared.isStopped
        }
        // After the unlock: the thread that wakes would only wait for it.
        shared.monitor.signal()
        return isTaken
    }

    /// Runs what is queued to its end and joins the threads.
    func stop() {
        shared.monitor.withLock {
            shared.isStopped = true
            shared.monitor.broadcast()
        }
        for thread in threads { thread.join() }
    }
}
