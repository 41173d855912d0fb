import Foundation
import NIOCore
import Synchronization

/// Sends invalidations to the kernel on a bounded number of dedicated threads (docs/internals/mount.md#invalidations).
///
/// An invalidation blocks until the requests that hold its lock have their replies. It therefore must not take a thread of the pool that
/// runs those requests. Each kind has its own threads, because such a request may itself wait for an invalidation of another kind.
final class InvalidationQueue: Sendable {
    typealias Send = @Sendable (UInt64, KernelCache.Staleness) -> Void

    static let threadLimits = (names: 8, content: 16, pages: 16, attributes: 2)

    private let names: InvalidationLane
    private let content: InvalidationLane
    private let pages: InvalidationLane
    private let attributes: InvalidationLane

    /// `send` may block.
    init(send: @escaping Send) {
        names = InvalidationLane(threadLimit: Self.threadLimits.names, isSerialPerNode: true, send: send)
        content = InvalidationLane(threadLimit: Self.threadLimits.content, isSerialPerNode: true, send: send)
        // `PageGuard` must see a write's own invalidation block, so that one cannot wait behind an earlier write's.
        pages = InvalidationLane(threadLimit: Self.threadLimits.pages, isSerialPerNode: false, send: send)
        attributes = InvalidationLane(threadLimit: Self.threadLimits.attributes, isSerialPerNode: true, send: send)
    }

    /// Returns when the kernel has completed an invalidation that covers `what` and began after this call. Cancellation has no effect.
    func invalidate(_ number: UInt64, _ what: KernelCache.Staleness) async {
        let lane: InvalidationLane =
            switch what {
            case .name, .expired: names
            case .content: content
            case .pages: pages
            case .attributes: attributes
            }
        let thread = InvalidatingThread.current
        await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
            lane.submit(number, what, InvalidationLane.Waiter(thread: thread, done: done))
        }
    }
}

/// The queue and the threads of one kind of invalidation. It holds one job for each name or node, which all its callers share.
private final class InvalidationLane: Sendable {
    struct Waiter: Sendable {
        let thread: InvalidatingThread?
        let done: CheckedContinuation<Void, Never>
    }

    private struct Job: Sendable {
        var what: KernelCache.Staleness
        var waiters: [Waiter]
    }

    private struct State {
        /// The jobs that have not begun, by node. A caller must not join a running job: the kernel may have cached more since it began.
        var queued: [UInt64: [Job]] = [:]
        /// The nodes whose first queued job may begin. `work` is signalled once for each.
        var ready = CircularBuffer<UInt64>()
        /// The nodes that have a running job, in a lane that is serial per node.
        var running: Set<UInt64> = []
        var threads = 0
        var busyThreads = 0

        /// Returns true if the node has become ready.
        mutating func add(_ job: Job, for number: UInt64) -> Bool {
            var jobs = queued.removeValue(forKey: number) ?? []
            let becomesReady = jobs.isEmpty && !running.contains(number)
            if let index = jobs.firstIndex(where: { $0.what.merged(with: job.what) != nil }),
                let merged = jobs[index].what.merged(with: job.what)
            {
                jobs[index].what = merged
                jobs[index].waiters += job.waiters
            } else {
                jobs.append(job)
            }
            queued[number] = jobs
            if becomesReady { ready.append(number) }
            return becomesReady
        }
    }

    /// A thread ends after this time without work.
    private static let idleSeconds = 10.0

    private let threadLimit: Int
    /// Whether a node takes one thread at most, so that one locked directory or file cannot take them all. Otherwise all jobs of a node
    /// must merge.
    private let isSerialPerNode: Bool
    private let send: InvalidationQueue.Send
    private let state = Mutex(State())
    private let work = DispatchSemaphore(value: 0)

    init(threadLimit: Int, isSerialPerNode: Bool, send: @escaping InvalidationQueue.Send) {
        self.threadLimit = threadLimit
        self.isSerialPerNode = isSerialPerNode
        self.send = send
    }

    func submit(_ number: UInt64, _ what: KernelCache.Staleness, _ waiter: Waiter) {
        let (isReady, needsThread) = state.withLock { state -> (Bool, Bool) in
            let isReady = state.add(Job(what: what, waiters: [waiter]), for: number)
            let needsThread = state.threads < min(threadLimit, state.busyThreads + state.ready.count)
            if needsThread { state.threads += 1 }
            return (isReady, needsThread)
        }
        if needsThread { Thread.detachNewThread { self.run() } }
        if isReady { work.signal() }
    }

    private func run() {
        while let (number, job) = nextJob() {
            for waiter in job.waiters { waiter.thread?.begin() }
            send(number, job.what)
            let isReady = state.withLock { state -> Bool in
                state.busyThreads -= 1
                guard state.running.remove(number) != nil, state.queued[number] != nil else { return false }
                state.ready.append(number)
                return true
            }
            if isReady { work.signal() }
            for waiter in job.waiters { waiter.done.resume() }
        }
    }

    /// Blocks until a job may begin. Nil if the thread is to end.
    private func nextJob() -> (UInt64, Job)? {
        while work.wait(timeout: .now() + Self.idleSeconds) == .timedOut {
            let ends = state.withLock { state -> Bool in
                if state.ready.isEmpty { state.threads -= 1 }
                return state.ready.isEmpty
            }
            if ends { return nil }
        }
        return state.withLock { state -> (UInt64, Job) in
            let number = state.ready.removeFirst()
            guard var jobs = state.queued.removeValue(forKey: number) else { preconditionFailure("a ready node has a queued job") }
            let job = jobs.removeFirst()
            if !jobs.isEmpty { state.queued[number] = jobs }
            if isSerialPerNode { state.running.insert(number) }
            state.busyThreads += 1
            return (number, job)
        }
    }
}

extension KernelCache.Staleness {
    /// One invalidation of the same node that covers both, if there is one.
    fileprivate func merged(with other: KernelCache.Staleness) -> KernelCache.Staleness? {
        if case .expired(let first) = self, case .expired(let second) = other { return .expired(first.union(second)) }
        guard case .pages(let first) = self, case .pages(let second) = other else { return self == other ? self : nil }
        return .pages(min(first.lowerBound, second.lowerBound)..<max(first.upperBound, second.upperBound))
    }
}
