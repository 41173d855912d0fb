import CFuse
import Foundation
import Synchronization

/// Makes the kernel request a file's attributes, and reads back the size that it has taken.
///
/// FUSE has no notification that sets a size. So a thread of the mount looks up a private name in the mount's own root, and the mount
/// answers that thread with the file. That also works for a file that has been renamed or removed.
///
/// The thread has a descriptor table of its own. If it shared the one with /dev/fuse, a mount that is killed during a lookup could never
/// exit: the thread would wait for the connection to end, and the connection for the thread.
final class SizeProbe: Sendable {
    private struct State {
        var mountPoint: String
        var waiting: [(number: UInt64, done: CheckedContinuation<UInt64?, Never>)] = []
        var isStarted = false
        /// The node that the name stands for, and whether the kernel has asked for it.
        var target: (number: UInt64, wasAsked: Bool)?
    }

    /// Returns where the mount is now, after a parent of its mount point has been renamed.
    let locate = Hook<@Sendable () -> String?>()
    private let state: Mutex<State>
    private let thread = Atomic<Int32>(-1)
    private let work = DispatchSemaphore(value: 0)

    init(mountPoint: String) { state = Mutex(State(mountPoint: mountPoint)) }

    func isOwn(_ caller: Int32) -> Bool { caller == thread.load(ordering: .relaxed) }

    /// The node with which to answer the probe's lookup; nil for ENOENT.
    func takeTarget() -> UInt64? {
        state.withLock { state in
            state.target?.wasAsked = true
            return state.target?.number
        }
    }

    /// Nil if no path leads to the mount's root. There is one caller at most for each request of the kernel.
    func cachedSize(of number: UInt64) async -> UInt64? {
        if let size = await attempt(number) { return size }
        guard let moved = locate.function?() else { return nil }
        state.withLock { $0.mountPoint = moved }
        return await attempt(number)
    }

    private func attempt(_ number: UInt64) async -> UInt64? {
        await withCheckedContinuation { done in
            let isStarted = state.withLock { state in
                state.waiting.append((number, done))
                return exchange(&state.isStarted, with: true)
            }
            if !isStarted { Thread.detachNewThread { self.run() } }
            work.signal()
        }
    }

    private func run() {
        let isSafe = atoll_drop_descriptors() == 0
        thread.store(atoll_thread_id(), ordering: .relaxed)
        while true {
            work.wait()
            let (done, path) = state.withLock { state in
                let next = state.waiting.removeFirst()
                state.target = (next.number, false)
                return (next.done, state.mountPoint + "/.atoll-size-probe")
            }
            let size = isSafe ? atoll_cached_size(path) : -1
            let wasAsked = state.withLock { $0.target.take()?.wasAsked == true }
            // This lookup fails, so the kernel drops the name, and does not keep the file for it.
            if wasAsked { _ = atoll_cached_size(path) }
            done.resume(returning: wasAsked && size >= 0 ? UInt64(size) : nil)
        }
    }
}
