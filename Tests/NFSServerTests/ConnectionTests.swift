import Foundation
import NIOCore
import NIOPosix
import NodeAPI
import Testing

@Suite(.timeLimit(.minutes(2))) struct ConnectionTests {
    /// It has said all, and hears all.
    @Test func aClientThatHasClosedItsSideIsAnswered() async throws {
        try await Fixture.run { fixture in
            fixture.node.hold()
            try await fixture.connect { answers, calls in
                for number: UInt32 in 1...3 { try await calls.write(Call.lookup(number)) }
                calls.finish()
                try await fixture.eventually("three calls under way") { fixture.node.waiting == 3 }
                // The server has but one loop: before the second of these it has seen the end of what came before the first.
                try await fixture.connect { answers, calls in
                    for number: UInt32 in 8...9 {
                        try await calls.write(Call.null(number))
                        let answered = try await answers.next()
                        #expect(answered == number)
                    }
                }
                fixture.node.letGo()
                var answered: Set<UInt32> = []
                while let number = try await answers.next() { answered.insert(number) }
                #expect(answered == [1, 2, 3])
            }
            try await fixture.eventually("no connection") { fixture.server.counts.connections == 0 }
        }
    }

    @Test func butNotForEver() async throws {
        try await Fixture.run {
            $0.halfClosedLimit = .milliseconds(50)
        } _: { fixture in
            fixture.node.hold()
            try await fixture.connect { answers, calls in
                try await calls.write(Call.lookup(1))
                calls.finish()
                let answered = try await answers.next()
                #expect(answered == nil)
            }
            try await fixture.eventually("no connection") { fixture.server.counts.connections == 0 }
        }
    }

    /// What the node knows at once is told once, to requests that come alone and to those that come together.
    @Test func answersAtOnce() async throws {
        try await Fixture.run { fixture in
            fixture.node.openSessions()
            try await fixture.connect { answers, calls in
                // The first one opens the session, by a way of its own.
                for number: UInt32 in 1...3 {
                    try await calls.write(Call.lookupInside(number))
                    let answered = try await answers.next()
                    #expect(answered == number)
                }
                #expect(fixture.node.answeredAtOnce == 2)
                var together = ByteBuffer()
                for number: UInt32 in 4...300 { together.writeImmutableBuffer(Call.lookupInside(number)) }
                try await calls.write(together)
                var answered: [UInt32] = []
                while answered.count < 297, let number = try await answers.next() { answered.append(number) }
                #expect(answered.sorted() == Array(4...300))
                #expect(fixture.node.answeredAtOnce == 299)
            }
        }
    }

    /// Each reply to such a client fails at once. The calls behind it must not be started from within that failure.
    @Test func aClientThatLeavesBehindManyCallsDoesNotExhaustTheStack() async throws {
        var together = ByteBuffer()
        for number: UInt32 in 1...20_000 { together.writeImmutableBuffer(Call.null(number)) }
        try await Fixture.run { fixture in
            for _ in 0..<10 {
                try await fixture.connect { answers, calls in
                    try await calls.write(together)
                    _ = try await answers.next()
                }
                try await fixture.eventually("no connection") { fixture.server.counts.connections == 0 }
            }
        }
    }

    /// Who is there is served on, and makes room by going.
    @Test func oneTooManyIsClosed() async throws {
        try await Fixture.run {
            $0.connections = 1
        } _: { fixture in
            func ask(_ number: UInt32) async -> UInt32? {
                try? await fixture.connect { answers, calls in
                    try await calls.write(Call.null(number))
                    return try await answers.next()
                }
            }
            try await fixture.connect { answers, calls in
                try await fixture.eventually("one connection") { fixture.server.counts.connections == 1 }
                let refused = await ask(1)
                #expect(refused == nil)
                try await calls.write(Call.null(2))
                let answered = try await answers.next()
                #expect(answered == 2)
            }
            try await fixture.eventually("no connection") { fixture.server.counts.connections == 0 }
            let answered = await ask(3)
            #expect(answered == 3)
        }
    }

    /// The one that has been silent for longest makes room, but not for a machine that is turned away, nor for one that has as many.
    @Test func oneMachineDoesNotKeepOthersOut() async throws {
        let rule = try JSONDecoder().decode(NFSSettings.Rule.self, from: Data(#"{"network": "127.0.0.9", "access": "none"}"#.utf8))
        try await Fixture.run(rules: [rule]) {
            $0.connections = 2
        } _: { fixture in
            func ask(from machine: String) async -> UInt32? {
                try? await fixture.connect(from: machine) { answers, calls in
                    try await calls.write(Call.null(7))
                    return try await answers.next()
                }
            }
            try await fixture.connect { older, olderCalls in
                try await fixture.connect { silent, _ in
                    try await fixture.eventually("two connections") { fixture.server.counts.connections == 2 }
                    try await olderCalls.write(Call.null(1))
                    let first = try await older.next()
                    let (same, forbidden) = (await ask(from: "127.0.0.1"), await ask(from: "127.0.0.9"))
                    #expect(first == 1 && same == nil && forbidden == nil && fixture.server.counts.connections == 2)
                    try await fixture.connect(from: "127.0.0.2") { other, otherCalls in
                        try await otherCalls.write(Call.null(2))
                        let (second, end, third) = (try await other.next(), try await silent.next(), await ask(from: "127.0.0.3"))
                        #expect(second == 2 && end == nil && third == nil)
                    }
                }
                try await olderCalls.write(Call.null(3))
                let last = try await older.next()
                #expect(last == 3)
            }
            try await fixture.eventually("no connection") { fixture.server.counts.connections == 0 }
        }
    }

    @Test func whoIsTurnedAwayLeavesNothing() async throws {
        let rule = try JSONDecoder().decode(NFSSettings.Rule.self, from: Data(#"{"network": "127.0.0.1", "access": "none"}"#.utf8))
        try await Fixture.run(rules: [rule]) {
            $0.limits.refusedConnections = 1
        } _: { fixture in
            try await fixture.connect { answers, calls in
                try await fixture.eventually("one connection") { fixture.server.counts.connections == 1 }
                let heard = try? await fixture.connect { answers, _ in try await answers.next() }
                #expect(heard == nil)
                try await calls.write(Call.null(1))
                let answered = try await answers.next()
                #expect(answered == 1)
            }
            try await fixture.eventually("no connection") { fixture.server.counts.connections == 0 }
        }
    }

    /// A client that asks and asks, and takes no reply: the system's buffers fill, and then the server's room.
    private func stall(_ fixture: Fixture) async throws -> any Channel {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelOption(.autoRead, value: false).channelOption(.socketOption(.so_rcvbuf), value: 4_096)
            .connect(host: "127.0.0.1", port: fixture.server.port).get()
        // A compound of nothing but a tag, which comes back.
        let call = Call.record([1, 0, 2, 100_003, 4, 1, 0, 0, 0, 0, 1_024] + [UInt32](repeating: 0, count: 256) + [1, 0])
        var calls = ByteBuffer()
        for _ in 0..<32_768 { calls.writeImmutableBuffer(call) }
        channel.writeAndFlush(calls, promise: nil)
        return channel
    }

    @Test func aClientThatTakesNoRepliesKeepsNobodyElseWaiting() async throws {
        try await Fixture.run {
            $0.replyBytes = 16 << 10
        } _: { fixture in
            let stalled = try await stall(fixture)
            defer { stalled.close(promise: nil) }
            try await fixture.eventually("no room") { fixture.server.counts.replyBytes >= 16 << 10 }
            try await fixture.connect { answers, calls in
                for number: UInt32 in 1...5 { try await calls.write(Call.null(number)) }
                for number: UInt32 in 1...5 {
                    let answered = try await answers.next()
                    #expect(answered == number)
                }
            }
        }
    }

    @Test func andIsLetGoInTheEnd() async throws {
        try await Fixture.run {
            $0.stalledLimit = .milliseconds(500)
        } _: { fixture in
            let stalled = try await stall(fixture)
            defer { stalled.close(promise: nil) }
            try await fixture.eventually("its end") {
                let counts = fixture.server.counts
                return counts.calls > 0 && counts.connections == 0 && counts.replyBytes == 0
            }
        }
    }

    /// What can not be read ends its own connection and no other.
    @Test func othersGoOn() async throws {
        try await Fixture.run { fixture in
            fixture.node.hold()
            try await fixture.connect { answers, calls in
                try await calls.write(Call.lookup(1))
                try await fixture.eventually("a call under way") { fixture.node.waiting == 1 }
                let broken: [(what: String, bytes: ByteBuffer)] = [
                    ("a record that is too long", ByteBuffer(integer: UInt32.max)),
                    ("a first fragment that is too long", ByteBuffer(integer: UInt32(1) << 30)),
                    ("fragments without end", ByteBuffer(repeating: 0, count: 4 * 100)),
                    ("another protocol", ByteBuffer(string: "GET / HTTP/1.1\r\n\r\n")),
                    ("a record that is no call", ByteBuffer(bytes: [0x80, 0, 0, 2, 0, 0])),
                    ("an answer to no call", Call.record([7, 1, 0, 0, 0, 0])),
                ]
                for (place, (what, bytes)) in broken.enumerated() {
                    // Whether it hears of the end as such or of a reset, it gets no answer.
                    let heard = try? await fixture.connect { answers, calls in
                        try await calls.write(bytes)
                        return try await answers.next()
                    }
                    #expect(heard == nil, "\(what)")
                    try await calls.write(Call.null(UInt32(place) + 10))
                    let answered = try await answers.next()
                    #expect(answered == UInt32(place) + 10, "\(what)")
                }
                // Half a record, and its end.
                try await fixture.connect { answers, calls in
                    try await calls.write(ByteBuffer(integer: UInt32(1) << 31 | 100))
                    calls.finish()
                    let answered = try await answers.next()
                    #expect(answered == nil)
                }
                try await fixture.eventually("one connection") { fixture.server.counts.connections == 1 }
                fixture.node.letGo()
                let answered = try await answers.next()
                #expect(answered == 1)
            }
        }
    }
}
