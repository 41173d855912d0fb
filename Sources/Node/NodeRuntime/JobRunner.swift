import NIOCore
import NodeCore
import Synchronization

/// Runs the core's jobs off the event loop. The core bounds their number: a few for each request and each replica.
struct JobRunner: Sendable {
    /// Passes a job to a worker without the loop keeping a reference to it.
    private final class Slot: Sendable {
        private let job: Mutex<Job?>
        init(_ job: Job) { self.job = Mutex(job) }
        func take() -> Job? { job.withLock { $0.take() } }
    }

    /// Two threads, so that one long job does not hold up every other file system.
    private let workers = BoundedExecutor(label: "atoll.jobs", width: 2)

    /// Starts the job after the current event, whose values may share storage with it. The worker then frees what only the job holds.
    func run(_ job: Job, after loop: any EventLoop, post: @escaping @Sendable (Event) -> Void) {
        let slot = Slot(job)
        loop.execute {
            workers.run { if let result = slot.take()?.run() { post(.computed(result)) } }
        }
    }
}
