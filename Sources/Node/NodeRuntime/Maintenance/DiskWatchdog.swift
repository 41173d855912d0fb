import Dispatch
import Glibc
import NodeCore
import Primitives
import Storage
import Synchronization

/// Detects a stalled disk by syncing one byte of an unlinked file in the data directory. An idle node writes nothing.
final class DiskWatchdog: Sendable {
    struct Activity {
        /// Whether anything waits that may need the disk.
        var isBusy: Bool
        var completedLogWrites: UInt64
    }

    private struct State {
        var detector = StallDetector()
        var isProbePending = false
        var completedLogWrites: UInt64 = 0
        var timer: (any DispatchSourceTimer)?
        /// Opened by the first probe; only `probes` uses it.
        var file: Int32 = -1
    }

    /// Holds up the probe like every other sync.
    let gate: SyncGate
    private let directory: String
    private let state = Mutex(State())
    /// Blocks for as long as the disk does.
    private let probes = DispatchQueue(label: "atoll.disk-probe")

    init(directory: String, gate: SyncGate) { (self.directory, self.gate) = (directory, gate) }

    var isStalled: Bool { state.withLock { $0.detector.isStalled } }

    func start(activity: @escaping @Sendable () -> Activity, onChange: @escaping @Sendable (_ isStalled: Bool) -> Void) {
        state.withLock { state in
            let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "atoll.disk-watchdog"))
            timer.schedule(deadline: .now() + .seconds(1), repeating: .seconds(1), leeway: .milliseconds(50))
            timer.setEventHandler { [weak self] in if let isStalled = self?.tick(activity()) { onChange(isStalled) } }
            timer.activate()
            state.timer = timer
        }
        // This creates the file now. A process that is killed during a stall could not unlink it.
        probes.async { [self] in probe() }
    }

    func stop() {
        state.withLock { $0.timer.take()?.cancel() }
        probes.async { [self] in state.withLock { if $0.file >= 0 { close(exchange(&$0.file, with: -1)) } } }
    }

    /// Returns the new verdict if it has changed.
    private func tick(_ activity: Activity) -> Bool? {
        state.withLock { state in
            guard state.timer != nil else { return nil }
            let hasAdvanced = exchange(&state.completedLogWrites, with: activity.completedLogWrites) != activity.completedLogWrites
            let hasChanged = state.detector.tick(isProbePending: state.isProbePending, hasLogAdvanced: hasAdvanced)
            // A log that advances has shown that the disk works.
            if !state.isProbePending, state.detector.isStalled || gate.isClosed || activity.isBusy && !hasAdvanced {
                state.isProbePending = true
                probes.async { [self] in probe() }
            }
            return hasChanged ? state.detector.isStalled : nil
        }
    }

    /// An error is an answer too: the log and the chunk store report a full or failing disk.
    private func probe() {
        var file = state.withLock { $0.file }
        if file < 0 {
            var name = Array("\(directory)/.probe-XXXXXX".utf8CString)
            file = mkstemp(&name)
            if file >= 0 {
                _ = fcntl(file, F_SETFD, FD_CLOEXEC)
                unlink(name)
            }
        }
        gate.pass()
        if file >= 0, pwrite(file, "1", 1, 0) == 1 { fdatasync(file) }
        state.withLock { ($0.file, $0.isProbePending) = (file, false) }
    }
}
