import Foundation
import Synchronization

/// Writes one file sequentially near a quota, and checks that every acknowledged write is kept or that the descriptor fails.
final class QuotaWriter: Sendable {
    struct Progress {
        /// The end of the acknowledged writes.
        var acknowledged = 0
        /// Bytes that no later failure may take back.
        var synced = 0
        /// The largest value that `acknowledged` has had.
        var highest = 0
        /// A call on the current descriptor has failed, so it may have lost writes.
        var hasFailed = false
    }

    static let writeSizeMax = 100_000

    let name: String
    let content = StampedContent(size: 0)
    private let run: ScenarioRun
    private let path: String
    /// The quota never changes. Only `write` may then fail, and nothing may be lost.
    private let isStrict: Bool
    private let state = Mutex(Progress())

    var progress: Progress { state.withLock { $0 } }

    init(_ run: ScenarioRun, in mount: HostMount, isStrict: Bool) throws {
        self.run = run
        self.isStrict = isStrict
        name = run.uniqueName("file")
        path = mount[name]
        try HostFile.store(content, at: path)
    }

    /// Writes until `isActive` returns false. A strict writer instead stops after a few refusals.
    func write(while isActive: () -> Bool, _ random: inout HostRandom) throws {
        let reader = try HostReader(run)
        let syncOdds = random.pick([20, 200, Int.max])
        var file = try HostFile(path, O_RDWR)
        var refusals = 0
        while isStrict ? refusals < 5 : isActive() {
            try run.checkpoint()
            let start = progress.acknowledged
            let end = start + 1 + random.below(random.oneIn(30) ? Self.writeSizeMax : 2_000)
            guard end <= StampedContent.sizeMax else {
                if isStrict { throw MountViolation("\(path): \(start) bytes were acknowledged, far beyond the quota") }
                break
            }
            // The writer goes on after a failure, as SQLite does. A write that then succeeds must not leave a gap.
            if let count = try tolerate(isWrite: true, { try file.writeOnce(content, start..<end) }) {
                state.withLock { state in
                    state.acknowledged = start + count
                    state.highest = max(state.highest, state.acknowledged)
                }
                run.count()
            } else {
                refusals += 1
                usleep(2_000)
            }
            if random.oneIn(10) { try readBack(file, reader, &random) }
            if random.oneIn(syncOdds), try tolerate({ try file.sync() }) != nil { state.withLock { $0.synced = $0.acknowledged } }
            if random.oneIn(progress.hasFailed ? 30 : 500) { file = try reopen(file, reader) }
            // The quota changes take longer than filling the file would.
            if !isStrict { usleep(300) }
        }
        try reopen(file, reader).close()
    }

    /// Returns nil if the call fails in a permitted way.
    private func tolerate<Value>(isWrite: Bool = false, _ call: () throws -> Value) throws -> Value? {
        do { return try call() } catch let failure as SystemCallFailure {
            guard isStrict else {
                state.withLock { $0.hasFailed = true }
                return nil
            }
            if isWrite, failure.code == EDQUOT { return nil }
            throw MountViolation("\(failure), after \(progress.acknowledged) acknowledged bytes; at a constant quota only write may fail")
        }
    }

    private func readBack(_ file: HostFile, _ reader: HostReader, _ random: inout HostRandom) throws {
        let before = progress
        let start = max(0, before.acknowledged - 1 - random.below(random.oneIn(2) ? 10_000 : before.acknowledged + 1))
        let range = start..<min(before.acknowledged, start + 50_000)
        guard let data = try tolerate({ try reader.read(file, range) }) else { return }
        let least = before.hasFailed ? min(range.count, max(0, before.synced - start)) : range.count
        if let difference = content.difference(from: data, at: start, sizes: least...range.count) {
            throw MountViolation("\(path): reading acknowledged writes \(Self.circumstance(before)): \(difference)")
        }
        run.count()
    }

    /// Closes the file, and checks what a new descriptor finds. Writing continues at the end of that.
    private func reopen(_ file: HostFile, _ reader: HostReader) throws -> HostFile {
        _ = try tolerate { try file.close() }
        let before = progress
        return try run.step("reopening \(Self.circumstance(before))") {
            let reopened = try HostFile(path, O_RDWR)
            let sizes = (before.hasFailed ? before.synced : before.acknowledged)...before.acknowledged
            let size = try reader.expectPrefix(of: content, sizes: sizes, in: reopened)
            state.withLock { state in
                state.acknowledged = size
                state.hasFailed = false
            }
            return reopened
        }
    }

    private static func circumstance(_ progress: Progress) -> String {
        progress.hasFailed ? "after a failed call" : "although no call has reported a loss"
    }
}
