import Console
import Foundation
import Synchronization

/// Kills the program of `atoll run` when a mount point is removed or renamed from outside. The kernel allows both, and the path then
/// leads to the local disk.
final class RunWatch: Sendable {
    /// A removal wakes poll(2) at once. A rename does not, so the mount table is also read this often.
    private static let intervalMilliseconds: Int32 = 100

    private struct State {
        var isStopped = false
        /// The mount table in which every guard was last found.
        var table: [UInt8] = []
        var lost: MountPoint?
    }

    private let points: [MountPoint]
    private let state = Mutex(State())

    init(_ points: [MountPoint]) { self.points = points }

    func start() throws {
        guard !points.isEmpty else { return }
        try check()
        let table = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC)
        guard table >= 0 else { throw LocalFiles.failure("open", "/proc/self/mountinfo") }
        let thread = Thread { self.watch(table) }
        thread.name = "atoll-run-watch"
        thread.start()
    }

    func stop() { state.withLock { $0.isStopped = true } }

    /// If a mount point was lost, kills what is left of the program and throws.
    func check() throws {
        guard let point = findLost() else { return }
        RunProcesses.killAll()
        throw CommandFailure(
            "run", point.path, "the mount point was removed or renamed from outside, so the program was killed",
            hint: "look for its last writes at that path on the local disk, and run it again")
    }

    private func watch(_ table: Int32) {
        defer { close(table) }
        while !state.withLock({ $0.isStopped }) {
            if findLost() != nil { RunProcesses.killAll() }
            var event = pollfd(fd: table, events: Int16(POLLPRI), revents: 0)
            _ = poll(&event, 1, Self.intervalMilliseconds)
        }
    }

    private func findLost() -> MountPoint? {
        state.withLock { (state: inout State) -> MountPoint? in
            guard state.lost == nil, !state.isStopped, let table = MountPoint.table(), table != state.table else { return state.lost }
            state.table = table
            state.lost = points.first { Self.isLost($0, table) }
            return state.lost
        }
    }

    /// Confirmed by a second read: before Linux 5.8, a read that overlaps an unrelated unmount can skip entries.
    private static func isLost(_ point: MountPoint, _ table: [UInt8]) -> Bool {
        guard !point.mounts(in: table).contains(where: MountGuard.matches), let again = MountPoint.table() else { return false }
        return !point.mounts(in: again).contains(where: MountGuard.matches)
    }
}
