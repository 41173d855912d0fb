import FileAPI
import NFSProtocol
import Primitives
import Testing

/// What is read goes through the server as it is held, and not as a copy.
@Suite struct OpaqueBytesTests {
    private struct Held: OpaqueBytes {
        let array: [UInt8]
        var count: Int { array.count }
    }

    @Test(arguments: [8, 7, 0]) func whatIsReadIsPassedOn(length: Int) throws {
        var memory = MemoryFiles()
        let text = String("12345678".prefix(length))
        memory.add(volume: "v", version: nil, ["f"], text)
        var state = NFSState(squash: .none, identity: "n", scope: "s", started: WallTime(nanoseconds: 0))
        var record = XDRWriter()
        for word: UInt32 in [7, 0, 2, 100_003, 4, 1, 0, 0, 0, 0, 0, 0, 5] { record.write(word) }
        // PUTROOTFH, LOOKUP three times, READ without a state.
        record.write(UInt32(24))
        for name in ["volumes", "v", "f"] {
            record.write(UInt32(15))
            record.write(name)
        }
        for word: UInt32 in [25, 0, 0, 0, 0, 0, 0, 100] { record.write(word) }
        var parts: [any OpaqueBytes] = []
        var events: [NFSEvent] = [.connected(ConnectionID(1), address: ""), .record(ConnectionID(1), record.bytes)]
        while !events.isEmpty {
            var effects: [NFSEffect] = []
            state.handle(events.removeFirst(), now: .zero, civil: WallTime(nanoseconds: 0), into: &effects)
            for effect in effects {
                switch effect {
                case .call(let id, let call):
                    var answer = memory.answer(call)
                    if case .value(.data(let count, let end), let data) = answer {
                        answer = .value(.data(length: count, endOfFile: end), data: Held(array: data.array))
                    }
                    events.append(.answered(id, answer))
                case .reply(_, let reply): parts = reply
                default: break
                }
            }
        }
        let found = try #require(parts.compactMap { $0 as? Held }.first)
        #expect(found.array == Array(text.utf8))
        // Its length is before it, and zeros up to four bytes are behind it (RFC 4506 §4.10).
        let padded = Array(text.utf8) + [UInt8](repeating: 0, count: (4 - length % 4) % 4)
        #expect(parts.joined().suffix(padded.count + 4) == [0, 0, 0, UInt8(length)] + padded)
    }
}
