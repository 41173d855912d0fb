import FileAPI
import Primitives
import Synchronization

/// The retry of an open whose file this mount has removed or replaced, on a volume.
///
/// The kernel retries only once, and the name may be replaced again between the retry's lookup and its open. That lookup therefore counts
/// as an open of the file that it finds, which then keeps a hidden name.
struct RetryPin {
    static let limit = 4_096
    /// The open never comes if the kernel refuses it, for example with EACCES.
    static let lifetime = Duration.seconds(10)

    var node: UInt64?
    let timer: Task<Void, Never>
}

extension MountedFiles {
    /// Call before an open returns its first ESTALE. Threads outside the mount's PID namespace all have the id 0.
    func beginRetryPin(for thread: Int32, replacing number: UInt64) {
        guard options.kind == .volume, !options.readOnly, thread != 0, place(number) == nil else { return }
        state.withLock { state in
            guard state.pins.count < RetryPin.limit, state.pins[thread] == nil else { return }
            let timer = Task {
                guard (try? await Task.sleep(for: RetryPin.lifetime)) != nil else { return }
                // A task of its own, because ending the pin cancels this one.
                await Task { _ = await self.endRetryPin(of: thread) }.value
            }
            state.pins[thread] = RetryPin(timer: timer)
        }
    }

    /// Pins the result of a lookup if the thread is retrying an open. Returns false if the lookup must be repeated.
    func pinForRetry(_ entry: Entry, at place: Place, for thread: Int32) async -> Bool {
        let (isCurrent, earlier) = state.withLock { state -> (Bool, UInt64?) in
            guard let pin = state.pins[thread], entry.attributes.type == .file else { return (true, nil) }
            guard state.leaving[place] == nil, state.nodes.number(at: place) == entry.number else { return (false, nil) }
            state.nodes.update(entry.number) { $0.use.opens += 1 }
            state.pins[thread]?.node = entry.number
            return (true, pin.node)
        }
        if let earlier { await end(earlier) }
        if !isCurrent {
            forget(entry.number, 1)
            await state.withLock { $0.leaving[place] }?.isOver.wait()
        }
        return isCurrent
    }

    /// Releases the thread's pin. Returns false if it had none.
    @discardableResult
    func endRetryPin(of thread: Int32) async -> Bool {
        guard let pin = state.withLock({ $0.pins.removeValue(forKey: thread) }) else { return false }
        pin.timer.cancel()
        if let number = pin.node { await end(number) }
        return true
    }
}
