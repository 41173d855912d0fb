import Dispatch
import Glibc
import Primitives
import Synchronization

/// A node's record of administrative changes and refused requests. A failure to write it never fails a request: the line goes to
/// `onFailure` instead, and the metrics show it.
package final class AuditLog: Sendable {
    private static let queueLimit = 1_024
    /// How long a response waits for its line to be durable.
    private static let waitLimit = Duration.seconds(2)

    private struct State {
        var limiter = RefusalLimiter()
        var queued = 0
        var isFailing = false
        var lostLines = 0
    }

    private let node: String
    private let file: AuditFile
    private let onFailure: @Sendable (_ cause: String, _ line: String) -> Void
    private let queue = DispatchQueue(label: "atoll.audit")
    private let state = Mutex(State())
    private let windows = Mutex<Task<Void, any Error>?>(nil)

    package convenience init(_ config: NodeConfig, onFailure: @escaping @Sendable (_ cause: String, _ line: String) -> Void) {
        let own = AuditFile(path: config.dataDirectory + "/audit/audit.log", rotation: (bytes: 16 << 20, kept: 15))
        self.init(node: config.node.name, file: config.auditFile.map { AuditFile(path: $0, rotation: nil) } ?? own, onFailure: onFailure)
    }

    init(node: String, file: AuditFile, onFailure: @escaping @Sendable (_ cause: String, _ line: String) -> Void) {
        (self.node, self.file, self.onFailure) = (node, file, onFailure)
        // A wrong path is reported at the start, and not at the first change.
        enqueue([], isDurable: false) {}
        windows.withLock {
            $0 = Task { [weak self] in
                while true {
                    try await Task.sleep(for: RefusalLimiter.window)
                    self?.reportSuppressed()
                }
            }
        }
    }

    /// Records an administrative change, and waits briefly until the line is durable.
    package func record(_ event: AuditEvent) async {
        await waitBriefly { done in enqueue(line(event), isDurable: true, then: done) }
    }

    /// Records a request that was refused or had no effect, within the rate limit. It does not wait.
    package func recordLimited(_ event: AuditEvent) {
        guard state.withLock({ $0.limiter.admits(event.address ?? "") }) else { return }
        enqueue(line(event), isDurable: false) {}
    }

    package func close() async {
        windows.withLock { $0?.cancel() }
        reportSuppressed()
        await waitBriefly { done in queue.async(execute: done) }
    }

    package var metrics: [NodeStatus.Metric] {
        let (isFailing, lost) = state.withLock { ($0.isFailing || $0.queued >= Self.queueLimit, $0.lostLines) }
        return [
            NodeStatus.Metric(
                name: "atoll_audit_failing", help: "1 if the last write to the audit log failed.", kind: .gauge, value: isFailing ? 1 : 0),
            NodeStatus.Metric(
                name: "atoll_audit_lost_lines_total", help: "Audit events that went to the node's log instead of the audit log.",
                kind: .counter, value: Double(lost)),
        ]
    }

    private func reportSuppressed() {
        for (address, count) in state.withLock({ $0.limiter.endWindow() }) {
            var event = AuditEvent(.suppressed, nil, action: nil, address: address)
            event.count = count
            enqueue(line(event), isDurable: false) {}
        }
    }

    private func line(_ event: AuditEvent) -> [UInt8] {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return event.line(node: node, at: WallTime(nanoseconds: Int64(now.tv_sec) * 1_000_000_000 + Int64(now.tv_nsec)))
    }

    private func waitBriefly(for start: (@escaping @Sendable () -> Void) -> Void) async {
        let (ends, end) = AsyncStream.makeStream(of: Void.self)
        start { end.finish() }
        await Task { for await _ in ends {} }.finish(within: Self.waitLimit)
    }

    private func enqueue(_ line: [UInt8], isDurable: Bool, then done: @escaping @Sendable () -> Void) {
        let hasRoom = state.withLock { state in
            guard state.queued < Self.queueLimit else { return false }
            state.queued += 1
            return true
        }
        guard hasRoom else {
            fail(line, "\(file.path): the disk is too slow")
            return done()
        }
        queue.async { [self] in
            do throws(AuditFile.Failure) {
                try file.append(line, isDurable: isDurable)
                state.withLock { $0.isFailing = false }
            } catch { fail(line, "\(file.path): \(error.cause)") }
            state.withLock { $0.queued -= 1 }
            done()
        }
    }

    private func fail(_ line: [UInt8], _ cause: String) {
        state.withLock { state in
            state.isFailing = true
            if !line.isEmpty { state.lostLines += 1 }
        }
        onFailure(cause, String(decoding: line.dropLast(), as: UTF8.self))
    }
}
