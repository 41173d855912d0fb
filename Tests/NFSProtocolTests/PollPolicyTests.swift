import NFSProtocol
import Primitives
import Testing

@Suite struct PollPolicyTests {
    /// A client that waits for each reply, in microseconds.
    private struct Client {
        var policy: PollPolicy
        var now = Instant.zero

        init(window: Int = 500) { policy = PollPolicy(window: .microseconds(window)) }

        /// Whether the server is awake for the next one, after each.
        @discardableResult mutating func ask(_ count: Int, after gap: Int = 200, request: Int = 200, reply: Int = 200) -> [Bool] {
            (0..<count).map { _ in
                now = now + .microseconds(gap)
                policy.requested(bytes: request, at: now)
                now = now + .microseconds(50)
                policy.replied(bytes: reply, at: now)
                return policy.polls(at: now)
            }
        }

        /// Another thread has the processor for so long.
        mutating func yield(_ time: Int) {
            let start = now
            now = now + .microseconds(time)
            policy.yielded(from: start, to: now)
        }
    }

    @Test func beginsWhereItWouldHavePaidAndEndsWithTheWindow() {
        var client = Client()
        #expect(client.ask(6) == [false, false, false, false, true, true])
        #expect(client.policy.polls(at: client.now + .microseconds(499)))
        #expect(!client.policy.polls(at: client.now + .microseconds(500)))
    }

    @Test func neverForAFarClientOrWithoutAWindow() {
        var (far, without) = (Client(), Client(window: 0))
        #expect(!far.ask(100, after: 500).contains(true))
        #expect(!without.ask(100, after: 0).contains(true))
    }

    @Test func oneLateRequestEndsNothingAndTwoDo() {
        var client = Client()
        client.ask(1_000)
        #expect(client.ask(2, after: 10_000) == [true, false])
    }

    @Test func notBetweenTransfers() {
        var client = Client()
        client.ask(20)
        #expect(!client.ask(20, request: PollPolicy.longBytes).contains(true))
        client.ask(20)
        #expect(!client.ask(20, reply: PollPolicy.longBytes).contains(true))
    }

    /// Of a far client's many that come together only the first has followed a reply, and late.
    @Test func requestsThatComeTogetherCountOnce() {
        var client = Client()
        for _ in 0..<10 {
            client.now = client.now + .milliseconds(20)
            for _ in 0..<16 { client.policy.requested(bytes: 200, at: client.now) }
            for _ in 0..<16 { client.policy.replied(bytes: 200, at: client.now) }
            #expect(!client.policy.polls(at: client.now))
        }
    }

    @Test func restsWhileOthersWantTheProcessor() {
        var client = Client()
        client.ask(20)
        client.yield(100)
        #expect(client.policy.polls(at: client.now))
        // 24 ms, of 250 µs each.
        client.yield(3_000)
        #expect(client.ask(200).firstIndex(of: true) == 95)
        // The process was stopped for an hour.
        client.yield(3_600_000_000)
        #expect(client.ask(5_000).firstIndex(of: true) == 3_999)
    }
}
