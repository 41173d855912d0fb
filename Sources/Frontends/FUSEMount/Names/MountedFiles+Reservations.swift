import FileAPI
import Primitives
import Synchronization

/// The retry of an open whose file this mount has removed or replaced, on a volume.
///
/// The kernel retries only once, and the name may be replaced again between the retry's lookup and its open. That lookup therefore counts
/// as an open of the file that it finds, which then keeps a hidden name.
struct Reservation {
    static let limit = 4_096
    /// The open never comes if the kernel refuses it, as for lack of permission.
    static let lifetime = Duration.seconds(2)

    var node: UInt64?
    let timer: Task<Void, Never>
}

extension MountedFiles {
    /// Call before an open returns its first ESTALE. Threads outside the mount's PID namespace all have the id 0.
    func beginReservation(for thread: Int32, replacing number: UInt64) {
        guard options.kind == .volume, !options.readOnly, thread != 0, place(number) == nil else { return }
        state.withLock { state in
            guard state.reservations.count < Reservation.limit, state.reservations[thread] == nil else { return }
            let timer = Task {
                guard (try? await Task.sleep(for: Reservation.lifetime)) != nil else { return }
                // A task of its own, because ending the reservation cancels this one.
                await Task { _ = await self.endReservation(of: thread) }.value
            }
            state.reservations[thread] = Reservation(timer: timer)
        }
    }

    /// Reserves the result of a lookup if the thread is retrying an open. Returns false if the lookup must be repeated.
    func reserve(_ entry: Entry, at place: Place, for thread: Int32) async -> Bool {
        let (isCurrent, earlier) = state.withLock { state -> (Bool, UInt64?) in
            guard let reservation = state.reservations[thread], entry.attributes.type == .file else { return (true, nil) }
            guard state.leaving[place]?.node != entry.number, state.nodes.number(at: place) == entry.number else { return (false, nil) }
            state.nodes.update(entry.number) { $0.use.opens += 1 }
            state.reservations[thread]?.node = entry.number
            return (true, reservation.node)
        }
        if let earlier { await end(earlier) }
        if !isCurrent {
            forget(entry.number, 1)
            await awaitLeaving(entry.number)
        }
        return isCurrent
    }

    /// Returns whether the thread had one.
    @discardableResult
    func endReservation(of thread: Int32) async -> Bool {
        guard let reservation = state.withLock({ $0.reservations.removeValue(forKey: thread) }) else { return false }
        reservation.timer.cancel()
        if let number = reservation.node { await end(number) }
        return true
    }
}
