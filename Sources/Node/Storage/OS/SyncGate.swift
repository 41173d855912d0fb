/// Makes syncs wait, as a hung disk does. Only `atoll fault stall` closes it.
package final class SyncGate: @unchecked Sendable {
    private let monitor = Monitor()
    /// Guarded by `monitor`.
    private var closed = false

    package init() {}

    package var isClosed: Bool {
        get { monitor.withLock { closed } }
        set {
            monitor.withLock { closed = newValue }
            monitor.broadcast()
        }
    }

    /// Blocks the thread while the gate is closed.
    package func pass() { monitor.withLock { while closed { monitor.wait() } } }
}
