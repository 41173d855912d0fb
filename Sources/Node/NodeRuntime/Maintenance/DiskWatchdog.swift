import Dispatch
import Glibc
import NodeCore
import Primitives
import Storage
import Synchronization

/// Detects a stalled or slow disk by syncing one byte of an unlinked file in the data directory, once a second. An idle node with a
/// healthy disk writes nothing.
final class DiskWatchdog: Sendable {
    struct Activity {
        /// Whether anything waits that may need the disk.
        var isBusy: Bool
        var completedLogWrites: UInt64
    }

    private struct State {
        var detector = StallDetector()
        var meter = SyncMeter()
        var reported = SyncTime()
        var bytesWritten: UInt64 = 0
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

    func start(activity: @escaping @Sendable () -> Activity, post: @escaping @Sendable (Event) -> Void) {
        state.withLock { state in
            let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "atoll.disk-watchdog"))
            timer.schedule(deadline: .now() + .seconds(1), repeating: .seconds(1), leeway: .milliseconds(50))
            timer.setEventHandler { [weak self] in for event in self?.tick(activity()) ?? [] { post(event) } }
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

    /// The bytes that this process has written to disks; 0 if the kernel does not count them.
    private static func bytesWritten() -> UInt64 {
        var usage = rusage()
        guard getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage) == 0 else { return 0 }
        return UInt64(clamping: usage.ru_oublock) * 512
    }

    private func tick(_ activity: Activity) -> [Event] {
        let written = Self.bytesWritten()
        return state.withLock { state -> [Event] in
            guard state.timer != nil else { return [] }
            let before = exchange(&state.bytesWritten, with: written)
            state.meter.tick(bytesWritten: written - min(before, written))
            let hasAdvanced = exchange(&state.completedLogWrites, with: activity.completedLogWrites) != activity.completedLogWrites
            let hasChanged = state.detector.tick(isProbePending: state.isProbePending, hasLogAdvanced: hasAdvanced)
            let isSuspect = state.detector.isStalled || state.meter.needsProbes || gate.isClosed
            if !state.isProbePending, isSuspect || activity.isBusy || hasAdvanced {
                state.isProbePending = true
                probes.async { [self] in probe() }
            }
            var events: [Event] = hasChanged ? [.diskStalled(state.detector.isStalled)] : []
            // It is repeated because a node that is still joining ignores it.
            let time = state.meter.time
            if exchange(&state.reported, with: time) != time || time.milliseconds > 0 { events.append(.diskMeasured(time)) }
            return events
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
        let start = ContinuousClock.now
        if file >= 0, pwrite(file, "1", 1, 0) == 1 { fdatasync(file) }
        let milliseconds = Int((ContinuousClock.now - start).inNanoseconds / 1_000_000)
        state.withLock { state in
            (state.file, state.isProbePending) = (file, false)
            state.meter.addProbe(milliseconds: milliseconds)
        }
    }
}
