import Dispatch
import Foundation
import Logging
import NodeCore
import Primitives
import Storage
import Synchronization
import Testing

@testable import NodeRuntime

/// Neither the node's event loop nor a request for metrics waits for a disk.
@Suite struct HungDiskTests {
    private final class Counter: Sendable { let value = Mutex(0) }

    @Test(.timeLimit(.minutes(1))) func aBlockedMeasurementYieldsThePreviousValue() async {
        let gate = DispatchSemaphore(value: 1)
        defer { for _ in 0..<3 { gate.signal() } }
        let measurements = Counter()
        let sampler = BlockingSampler<Int>(label: "test", timeoutMilliseconds: 20) {
            gate.wait()
            return measurements.value.withLock { count -> Int in
                count += 1
                return count
            }
        }
        // The first measurement passes the gate, and the second blocks at it.
        var sample = await sampler.sample()
        while sample.value == nil {
            await Task.yield()
            sample = await sampler.sample()
        }
        for _ in 0..<100 {
            sample = await sampler.sample()
            #expect(sample.value == 1)
            #expect(sample.isStale)
        }
        gate.signal()
        while sample.value == 1 {
            await Task.yield()
            sample = await sampler.sample()
        }
        #expect(sample.value == 2)
    }

    @Test(.timeLimit(.minutes(1))) func appendsDoNotBlockWhileTheLogHangs() async throws {
        let folder = NSTemporaryDirectory() + "atoll-appender-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        var options = LogOptions()
        options.queueBytes = 8_192
        let identity = StorageIdentity(cluster: ClusterID(high: 1, low: 2), node: NodeID(1))
        let (log, _) = try WriteAheadLog.open(folder + "/log", identity: identity, options: options)
        defer { log.close() }
        // A completion that blocks stops the log's thread, as a hung sync would.
        let gate = DispatchSemaphore(value: 0)
        let hang: WriteAheadLog.Completion = { _ in gate.wait() }
        log.append([LogRecord(GroupID(17), .hardState([1]))], completion: hang)

        let (durable, report) = AsyncStream.makeStream(of: UInt64.self)
        let logger = Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
        let appender = LogAppender(log: log, inFlightLimit: 4_096, logger: logger, post: { _ in report.finish() })
        let indexes: [UInt64] = Array(1...40)
        let payload = [UInt8](repeating: 7, count: 1_000)
        for index in indexes {
            let record = LogRecord(GroupID(16), .entry(index: index, term: 1, payload: payload))
            appender.append([record], durable: { _ = report.yield(index) })
        }
        gate.signal()
        var seen: [UInt64] = []
        for await index in durable {
            seen.append(index)
            if seen.count == indexes.count { break }
        }
        #expect(seen == indexes)
    }
}
