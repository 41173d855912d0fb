import Logging
import Primitives
import Synchronization
import Testing

@testable import NodeRuntime

@Suite struct NodeLogTests {
    private final class Lines: TextOutputStream, Sendable {
        private let written = Mutex<[String]>([])

        /// Without their time, level and label.
        var all: [String] { written.withLock { $0 }.map { $0.dropLast().split(separator: " ").dropFirst(3).joined(separator: " ") } }

        func write(_ line: String) { written.withLock { $0.append(line) } }
    }

    private let lines: Lines
    private let log: NodeLog
    private let logger: Logger

    init() {
        let lines = Lines()
        let log = NodeLog(stream: lines)
        log.names.set("us-east-1-2", for: "n2")
        log.names.set("volume/data", for: "g16")
        self.lines = lines
        self.log = log
        logger = Logger(label: "test", factory: { log.handler(label: $0) })
    }

    @Test func namesAppearBesideTheIds() {
        logger.info("{leader} leads {group}", metadata: ["group": "g16", "leader": "n2"], source: "T")
        logger.info("{leader} leads {group}", metadata: ["group": "g0", "leader": "n9"], source: "T")
        logger.info("lost {peer}", metadata: ["peer": "n2 at host:1", "group": "g16", "cause": "n2"], source: "T")
        let expected = [
            "group=g16 leader=n2 [T] us-east-1-2 leads volume/data", "group=g0 leader=n9 [T] n9 leads the catalog",
            "cause=n2 group=g16 group_name=volume/data peer=n2 at host:1 [T] lost us-east-1-2",
        ]
        #expect(lines.all == expected)
    }

    @Test func repeatsAreCounted() {
        for term in 1...100 { logger.info("{group} votes", metadata: ["group": "g16", "term": "\(term)"], source: "T") }
        logger.info("{group} votes", metadata: ["group": "g0"], source: "T")
        #expect(lines.all.count == 4)
        log.stop()
        #expect(lines.all.count == 5)
        #expect(lines.all.last == "group=g16 term=100 [T] volume/data votes (repeated 97 more times in the last minute)")
    }

    @Test func theTableIsBoundedAndForgetsAfterAMinute() {
        var counter = RepeatCounter<Int>(limit: 1)
        let counted = (1...5).map { counter.admit($0, key: "a", now: .zero) }
        let beyondTheLimit = (1...5).map { counter.admit($0, key: "b", now: .zero) }
        #expect(counted == [true, true, true, false, false] && !beyondTheLimit.contains(false))
        let early = counter.takeExpired(now: Instant.zero + .seconds(59))
        let due = counter.takeExpired(now: Instant.zero + .seconds(60))
        #expect(early.isEmpty && due.map(\.count) == [2] && due.map(\.line) == [5])
        let isAdmittedAgain = counter.admit(6, key: "a", now: Instant.zero + .seconds(60))
        #expect(isAdmittedAgain)
    }
}
