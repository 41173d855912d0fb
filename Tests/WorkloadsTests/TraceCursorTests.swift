import FileAPI
import FileTrace
import Primitives
import Testing
import Workloads

/// One client of a trace, step by step, and what must be there before.
@Suite struct TraceCursorTests {
    private static func event(
        _ verb: Trace.Verb, _ path: String, to: String = "", _ bytes: UInt32 = 0, client: Int = 0
    ) -> Trace.Event { Trace.Event(at: .zero, client: client, verb: verb, path: path, to: to, bytes: bytes) }

    /// The operations by name, and the samples.
    private func replay(_ events: [Trace.Event], _ kind: FilesystemKind) -> (operations: [String], samples: [Sample]) {
        let trace = Trace(name: "t", clients: [.init(name: "c", region: "home")], events: events)
        var cursor = TraceCursor(trace, client: 0, base: .root, kind: kind, region: RegionID("north"), repetition: 0, seed: 1)
        var responder = Responder()
        var operations: [String] = []
        var samples: [Sample] = []
        for _ in 0..<1_000 {
            let step = cursor.next(now: .zero)
            guard step != .finished else { break }
            var result = responder.answer(step)
            if case .perform(let operation, _) = step {
                operations.append(String("\(operation)".prefix { $0.isLetter }))
                if case .stat(let path, _) = operation, path == FilePath("gone") {
                    result = .failed(FileFailure(.notFound, operation: "stat", object: "/gone", cause: "there is none"))
                }
            }
            cursor.complete(result, took: .milliseconds(1), now: .zero)
            samples += cursor.takeSamples()
        }
        #expect(cursor.next(now: .zero) == .finished && responder.misuse.isEmpty, "\(responder.misuse)")
        return (operations, samples)
    }

    /// What was written is there before another has the lock, and a close gives back what is left. A volume has no locks, and commits what
    /// was closed.
    @Test func locksAreHeldByOpenFiles() {
        let events = [
            Self.event(.create, "a"), Self.event(.lock, "a"), Self.event(.read, "a", 10), Self.event(.write, "a", 10),
            Self.event(.unlock, "a"), Self.event(.unlock, "a"), Self.event(.close, "a"), Self.event(.lockShared, "b", 7),
            Self.event(.write, "b", 10), Self.event(.close, "b"), Self.event(.unlock, "b"),
        ]
        #expect(
            replay(events, .nfs).operations == [
                "stat", "open", "lock", "read", "write", "sync", "unlock", "close", "open", "lock", "write", "sync", "unlock", "close",
            ])
        #expect(
            replay(events, .volume).operations == ["stat", "open", "read", "write", "close", "commit", "open", "write", "close", "commit"])
    }

    @Test func aNameThatIsMissingIsNoFailure() {
        let (_, samples) = replay([Self.event(.missing, "gone"), Self.event(.stat, "gone")], .nfs)
        #expect(samples.map(\.operation) == [.missing, .stat])
        #expect(samples.map { $0.failure == nil } == [true, false])
    }

    @Test func whatIsThereBefore() {
        for (events, directories, files) in [
            // By the names that things had at the beginning.
            (
                [Self.event(.stat, "old/x"), Self.event(.rename, "old/x", to: "new/x"), Self.event(.read, "new/x", 100)],
                ["new", "old"], ["old/x 100"]
            ),
            (
                [Self.event(.rename, "a", to: "b"), Self.event(.list, "b"), Self.event(.read, "b/c/d", 5)], ["a", "a/c"],
                ["a/c/d 5"]
            ),
            // What the client makes by itself.
            (
                [
                    Self.event(.missing, "d"), Self.event(.mkdir, "d"), Self.event(.create, "d/f"), Self.event(.write, "d/f", 10),
                    Self.event(.rename, "d", to: "e"), Self.event(.read, "e/f", 10), Self.event(.stat, "e"),
                ], [], []
            ),
            // Another one may come before it is there.
            ([Self.event(.mkdir, "n"), Self.event(.missing, "n/g", client: 1)], ["n"], []),
            ([Self.event(.create, "d/t"), Self.event(.copy, "s", to: "d/t", 9), Self.event(.read, "d/t", 9)], ["d"], ["s 9"]),
            // Opened to write, and longer than anybody has written.
            ([Self.event(.create, "log"), Self.event(.write, "log", 3), Self.event(.read, "log", 5)], [], ["log 5"]),
        ] as [([Trace.Event], [String], [String])] {
            let clients = (0..<2).map { Trace.Client(name: "\($0)", region: "home") }
            let inputs = TraceInputs(Trace(name: "t", clients: clients, events: events))
            #expect(inputs.directories == directories && inputs.files.map { "\($0.path) \($0.size)" } == files, "\(events)")
        }
    }
}
