import Foundation
import NIOCore
import Testing

/// With a window that no load of the machine outlasts; who gets polled for is the matter of `PollPolicyTests`.
@Suite(.timeLimit(.minutes(2))) struct PollingTests {
    private func ask(_ fixture: Fixture, _ numbers: ClosedRange<UInt32>) async throws {
        try await fixture.connect { answers, calls in
            for number in numbers {
                try await calls.write(Call.null(number))
                let answered = try await answers.next()
                #expect(answered == number)
            }
        }
    }

    /// New connections, requests, answers of other threads and the server's end all have their turn within the window.
    @Test func nothingWaitsWhileItPolls() async throws {
        try await Fixture.run {
            $0.pollWindow = .seconds(3_600)
        } _: { fixture in
            try await ask(fixture, 1...10)
            let before = fixture.server.polled
            try await fixture.eventually("polling") { fixture.server.polled > before }
            try await ask(fixture, 11...20)
            fixture.node.hold()
            try await fixture.connect { answers, calls in
                try await calls.write(Call.lookup(21))
                try await fixture.eventually("a call under way") { fixture.node.waiting == 1 }
                fixture.node.letGo()
                let answered = try await answers.next()
                #expect(answered == 21)
            }
        }
    }

    /// A long request ends it as the window's end does, and later short ones begin it again.
    @Test func itEndsAndBeginsAgain() async throws {
        try await Fixture.run {
            $0.pollWindow = .seconds(3_600)
        } _: { fixture in
            try await ask(fixture, 1...10)
            try await fixture.connect { answers, calls in
                try await calls.write(Call.record([11, 0, 2, 100_003, 4, 0, 0, 0, 0, 0] + [UInt32](repeating: 0, count: 16 << 10)))
                _ = try await answers.next()
            }
            // By the second of these the last round of the byte is over; too few to begin anew.
            try await ask(fixture, 12...13)
            let ended = fixture.server.polled
            try await ask(fixture, 14...14)
            #expect(ended > .zero && fixture.server.polled == ended)
            try await ask(fixture, 15...20)
            try await fixture.eventually("polling") { fixture.server.polled > ended }
        }
    }

    @Test func notWithoutAWindow() async throws {
        try await Fixture.run {
            $0.pollWindow = .zero
        } _: { fixture in
            try await ask(fixture, 1...100)
            #expect(fixture.server.polled == .zero)
        }
    }
}
