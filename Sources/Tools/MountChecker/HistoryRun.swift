import Console
import Experiments
import Foundation
import Simulation
import Synchronization

/// Histories in a directory, several at once, each in a directory of its own with processes of its own. Several, because most calls wait for a
/// disk to sync, and one sync does for all that wait at the same time.
final class HistoryRun: Sendable {
    /// Calls of a history. Short ones are soon repeated, and soon made shorter.
    static let length = 200
    private static let shrinkingRuns = 200
    private static let cleaning = Duration.seconds(30)

    struct Outcome: Sendable {
        var calls = 0
        var histories = 0
        var failure: POSIXFailure?
        var took = Duration.zero
        var speed: String { "\(Int(Double(calls) / max(0.001, took / .seconds(1)))) per second" }
    }

    private struct State {
        var next: UInt64
        var outcome = Outcome()
        var places = 0
        /// When it was told last how far it is.
        var told = ContinuousClock.now
    }

    private let root: String
    private let end: UInt64
    private let processes: Int
    private let parallel: Int
    /// Where nodes are killed meanwhile, a shorter history says nothing of a longer one.
    private let shrinks: Bool
    private let stop: StopFlag
    private let began = ContinuousClock.now
    private let state: Mutex<State>

    init(in root: String, seed: UInt64, operations: Int, processes: Int, parallel: Int, shrinks: Bool, stop: StopFlag) {
        self.root = root
        let histories = (operations + Self.length - 1) / Self.length
        end = seed + UInt64(histories)
        self.processes = processes
        self.parallel = min(parallel, histories)
        self.shrinks = shrinks
        self.stop = stop
        state = Mutex(State(next: seed))
    }

    func run() async throws -> Outcome {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<parallel { group.addTask { try await Interruptible.thread { try self.work() } } }
            try await group.waitForAll()
        }
        return state.withLock { state in
            state.outcome.took = .now - began
            return state.outcome
        }
    }

    private func nextSeed() -> UInt64? {
        state.withLock { state in
            guard state.next < end, state.outcome.failure == nil else { return nil }
            defer { state.next += 1 }
            return state.next
        }
    }

    private func work() throws {
        let workers = try (0..<processes).map { _ in try HistoryProcess() }
        defer { for worker in workers { worker.end() } }
        while let seed = nextSeed() {
            try stop.check()
            var obstacle: (any Error)?
            let failure = POSIXHistory.check(seed: seed, count: Self.length, clients: processes, runs: shrinks ? Self.shrinkingRuns : 0) {
                guard obstacle == nil else { return nil }
                do { return try attempt($0, seed, workers) } catch {
                    obstacle = error
                    return nil
                }
            }
            if let obstacle { throw obstacle }
            state.withLock { state in
                state.outcome.histories += 1
                if state.outcome.failure == nil { state.outcome.failure = failure }
            }
            tellProgress()
        }
    }

    private func tellProgress() {
        let outcome = state.withLock { state -> Outcome? in
            guard .now - state.told >= Terminal.progressPause else { return nil }
            state.told = .now
            state.outcome.took = .now - began
            return state.outcome
        }
        guard let outcome else { return }
        Terminal.progress("\(root): \(outcome.calls) operations, \(outcome.speed)")
    }

    /// In an empty directory, which is taken away afterwards.
    private func attempt(_ history: POSIXHistory, _ seed: UInt64, _ workers: [HistoryProcess]) throws -> POSIXHistory.Difference? {
        try stop.check()
        let number = state.withLock { state in
            state.places += 1
            return state.places
        }
        let place = "\(root)/history-\(seed)-\(number)"
        guard mkdir(place, 0o755) == 0 else { throw LocalFiles.failure("check mount: mkdir", place) }
        var directory = WorkedDirectory(root: place, processes: workers)
        let difference = history.check(&directory, surveys: true)
        if let obstacle = directory.obstacle { throw obstacle }
        state.withLock { [calls = directory.calls] in $0.outcome.calls += calls }
        try directory.release()
        try remove(place)
        return difference
    }

    /// The kernel tells of the last close by itself, a moment later: until then a file that was removed while it was open is there.
    private func remove(_ place: String) throws {
        let end = ContinuousClock.now + Self.cleaning
        while true {
            do { return try FileManager.default.removeItem(atPath: place) } catch {
                // What is hidden while it is open may go between being listed and being removed.
                guard LocalFiles.exists(place) else { return }
                guard ContinuousClock.now < end else {
                    throw CommandFailure("check mount", place, "cannot remove it: \(error.localizedDescription)")
                }
                usleep(10_000)
            }
        }
    }
}
