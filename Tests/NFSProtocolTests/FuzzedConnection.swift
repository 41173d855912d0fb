import FileAPI
import NFSProtocol
import Primitives

/// The bytes that one client sends, whatever they are: through records, RPC, XDR and compounds, to a server with a file system in memory.
/// Fuzzers call it (Tests/Fuzzing), and tests with what these have found. It ends the process where a promise is broken.
///
/// The first byte of a record, which is of its RPC number and means nothing else, says what becomes of the calls to the file system (`Delivery`).
enum FuzzedConnection {
    /// As `ServerDriver` has them, so that the ids in what its clients send mean something here.
    private static var state: NFSState {
        var limits = NFSLimits()
        limits.slots = 4
        limits.operations = 16
        return NFSState(
            limits: limits, squash: .none, security: .allowed, identity: "test 1", scope: "test",
            started: WallTime(nanoseconds: 12_300_000_000_000))
    }

    private struct Delivery: OptionSet {
        var rawValue: UInt8
        /// Those that are made from here on wait, until a record comes without this: compounds overtake each other.
        static let held = Delivery(rawValue: 1)
        /// The oldest of those that wait is carried out first, or fails.
        static let one = Delivery(rawValue: 2)
        static let failure = Delivery(rawValue: 4)
    }

    /// Returns how many records were answered.
    @discardableResult
    static func run(_ bytes: [UInt8]) -> Int {
        var memory = MemoryFiles()
        memory.add("s")
        var state = state
        let limit = NFSLimits().recordBytes
        let connection = ConnectionID(1)
        var answers = 0
        var isOpen = true
        var calls = 0

        // Where the server has called the client, that is where the client's answers go.
        var dialled: ConnectionID?
        var delivery = Delivery()
        var held: [(id: CallID, call: SeamCall)] = []

        func handle(_ event: NFSEvent) -> Int {
            var replies = 0
            var events = [event]
            while let event = events.popLast() {
                var effects: [NFSEffect] = []
                memory.now = memory.now + .milliseconds(10)
                state.handle(event, now: memory.now, civil: WallTime(nanoseconds: memory.time), into: &effects)
                for effect in effects {
                    if case .call(let id, let call) = effect {
                        if delivery.contains(.held) { held.append((id, call)) } else { events.append(.answered(id, memory.answer(call))) }
                    }
                    if case .close(connection, _) = effect { isOpen = false }
                    if case .dial(let id, let host, _) = effect {
                        dialled = id
                        events.append(.connected(id, address: host))
                    }
                    guard case .reply(_, let parts) = effect else { continue }
                    replies += 1
                    let length = parts.reduce(0) { $0 + $1.count }
                    precondition(length % 4 == 0 && length <= limit + 4_096, "a reply of \(length) bytes")
                }
            }
            return replies
        }

        func deliver(_ wanted: Delivery) -> Int {
            delivery = wanted
            let due = held.prefix(!wanted.contains(.held) ? held.count : wanted.contains(.one) ? 1 : 0)
            held.removeFirst(due.count)
            return due.reduce(0) { replies, next in
                // The node closes a file also where it tells a failure.
                let closes =
                    switch next.call {
                    case .file(_, .close, _), .file(_, .asClient(.close, _), _): true
                    default: false
                    }
                let failure = FileFailure(.timedOut, operation: "any", object: "test", cause: "wanted")
                return replies
                    + handle(.answered(next.id, wanted.contains(.failure) && !closes ? .failed(failure) : memory.answer(next.call)))
            }
        }

        _ = handle(.connected(connection, address: "192.0.2.1"))
        var assembler = RecordAssembler(limit: limit)
        var rest = bytes[...]
        while isOpen, !rest.isEmpty {
            guard let records = try? assembler.append(rest.prefix(64)) else { break }
            precondition(assembler.waiting <= limit + 4)
            rest = rest.dropFirst(64)
            for record in records where isOpen {
                answers += deliver(Delivery(rawValue: record.first ?? 0))
                let replies = handle(.record(RPCCall.isAnswer(record) ? dialled ?? connection : connection, record))
                precondition(replies <= 1, "\(replies) replies to one record")
                (answers, calls) = (answers + replies, calls + 1)
            }
        }
        answers += deliver([])
        precondition(answers <= calls, "\(answers) replies to \(calls) records")
        // Leases go by, with all that was opened and locked.
        _ = handle(.disconnected(connection))
        for _ in 0..<3 {
            memory.now = memory.now + .seconds(90_000)
            _ = handle(.tick)
        }
        precondition(state.counts == (0, 0, 0, 0), "what a client had is left when it is gone: \(state.counts)")
        precondition(memory.handles.isEmpty, "\(memory.handles.count) files are left open")
        return answers
    }
}
