import FileAPI
import FileService
import Namespace
import NodeCore
import Primitives
import Synchronization

@testable import AtollClient
@testable import FUSEMount

/// One seeded run of several threads on a `TestMount`, beside another host's commits, with faults. It checks every read and every version.
///
/// The seed fixes each thread's operations and the faults. The operating system interleaves the threads, so a run may not repeat exactly.
final class MountStackRun: Sendable {
    /// The states that one file goes through. One thread changes it, so they have an order.
    private final class History: Sendable {
        let name: String
        /// `acknowledged` and `durable` are indices: the last change that has returned, and the last that was synced or closed.
        let state = Mutex<(contents: [[UInt8]], acknowledged: Int, durable: Int)>(([[]], 0, 0))

        init(_ name: String) { self.name = name }

        var acknowledged: Int { state.withLock { $0.acknowledged } }
        var durable: Int { state.withLock { $0.durable } }
        var current: [UInt8] { state.withLock { $0.contents.last! } }

        func change(to content: [UInt8], _ body: () async throws -> Void) async rethrows {
            state.withLock { $0.contents.append(content) }
            try await body()
            state.withLock { $0.acknowledged = $0.contents.count - 1 }
        }

        func settle(_ body: () async throws -> Void) async rethrows {
            let reached = acknowledged
            try await body()
            state.withLock { $0.durable = max($0.durable, reached) }
        }

        /// Whether the length and each byte are those of a state from `first` on.
        func explains(_ bytes: [UInt8], at offset: Int, length: Int, since first: Int) -> Bool {
            let states = state.withLock { $0.contents[first...] }.map { Array($0.dropFirst(offset).prefix(length)) }
            if states.contains(bytes) { return true }
            // A write beyond the end leaves zeros in a file that an earlier write, also in flight, has yet to fill.
            return states.contains { $0.count == bytes.count }
                && bytes.indices.allSatisfy { index in states.contains { index < $0.count ? $0[index] == bytes[index] : bytes[index] == 0 }
                }
        }
    }

    private struct Shared {
        var violations: [String] = []
        var steps = 0
        var rotations = 0
        var isOver = false
        /// The other host's file as of the last reload.
        var rivalSeen: [UInt8] = []
        var small: [String] = []
        /// The file that is being written to replace another: its change's index in `replaced`, and its content until it is complete.
        var replacement: (change: Int, part: [UInt8])?
        var isCommittingOpenFiles = false
        /// The replacements that were open during an explicit commit, which syncs them under whatever name they have.
        var syncedParts: [Int: [UInt8]] = [:]

        mutating func noteSyncedPart() { if isCommittingOpenFiles, let replacement { syncedParts[replacement.change] = replacement.part } }
    }

    private let cluster: InProcessCluster
    private let mount: TestMount
    private let rival: TestMount
    private let seed: UInt64
    private let histories = (0..<3).map { History("file\($0)") }
    /// Replaced by rename, and removed and created in turn.
    private let replaced = History("replaced")
    /// Sparse files that the mount reads from their holders. Each has the content of its history at its end, and is open for writing only
    /// while it changes.
    private let large = (0..<2).map { History("large\($0)") }
    private static let (holeSize, recordSize) = (5 << 18, 6_000)
    /// A reload needs a mount without staged changes, so it waits for the threads' steps.
    private let turns = TurnQueue()
    private let shared = Mutex(Shared())

    private init(_ cluster: InProcessCluster, _ mount: TestMount, _ rival: TestMount, seed: UInt64) {
        (self.cluster, self.mount, self.rival, self.seed) = (cluster, mount, rival, seed)
    }

    struct Outcome {
        let violations: [String]
        let steps, deaths, rotations, directReads: Int
    }

    static func run(seed: UInt64, steps: Int, mutant: NodeMutant? = nil, holders fault: TestHolders.Fault? = nil) async throws -> Outcome {
        let cluster = try InProcessCluster(seed: seed, keptVersions: 2, mutant: mutant)
        defer { cluster.stop() }
        let rival = TestMount(try await cluster.endpoint(on: 3))
        try await rival.put([0], as: "rival")
        try await rival.commit()
        let run = MountStackRun(cluster, TestMount(try await cluster.endpoint(), burstThreshold: seed % 2 == 0 ? 4 : 32), rival, seed: seed)
        run.mount.holders.inject(fault)
        await run.catching("the run") { try await run.perform(steps: steps) }
        await run.mount.endpoint.end()
        await rival.endpoint.end()
        let (deaths, directReads) = (cluster.deaths, run.mount.holders.reads)
        return run.shared.withLock {
            Outcome(violations: $0.violations, steps: $0.steps, deaths: deaths, rotations: $0.rotations, directReads: directReads)
        }
    }

    private func perform(steps: Int) async throws {
        for history in histories + [replaced] { try await mount.put([], as: history.name) }
        for history in large {
            try await mount.put([], as: history.name)
            try await rewrite(history, with: [UInt8](repeating: 1, count: Self.recordSize))
        }
        try await mount.put([1], as: "constant")
        try await mount.commit()
        shared.withLock { $0.rivalSeen = [0] }
        let constant = try await mount.stat("constant")
        cluster.inject { operation, chance in
            switch (operation, chance.below(1_000)) {
            case (_, 0..<8): .lostReply
            case (_, 8..<16): .lateRequest
            case (.commit, 16..<120): .deathAfterExecution
            case (.commit, 120..<220): .death(after: .milliseconds(chance.below(40)))
            case (.reload, 16..<150), (.resume(.checkpoint), 16..<60), (.resume(.confirm), 16..<60), (_, 16): .deathAfterExecution
            default: nil
            }
        }
        await withTaskGroup(of: Void.self) { group in
            for (index, history) in histories.enumerated() {
                group.addTask { await self.catching("writer \(index)") { try await self.write(history, steps: steps, index) } }
                group.addTask { await self.repeating("reader \(index)", 10 + index) { try await self.read(history, &$0) } }
            }
            group.addTask { await self.repeating("large writer", 22) { try await self.changeLarge(&$0) } }
            group.addTask { await self.repeating("large reader", 23) { try await self.readLarge(self.large[$0.below(2)]) } }
            group.addTask { await self.repeating("names", 20) { try await self.changeNames(&$0) } }
            group.addTask { await self.repeating("snapshot", 21) { _ in try await self.checkSnapshot(constant) } }
            group.addTask { await self.catching("commits") { try await self.commitAndReload() } }
            group.addTask { await self.catching("tokens") { try await self.rotateTokens() } }
            for _ in histories { await group.next() }
            shared.withLock { $0.isOver = true }
        }
        cluster.inject { _, _ in nil }
        try await checkEnd()
    }

    // MARK: Threads

    private var goesOn: Bool { shared.withLock { !$0.isOver && $0.violations.isEmpty } }

    private func violate(_ text: String) { shared.withLock { $0.violations.append("seed \(seed): \(text)") } }

    private func catching(_ name: String, _ body: () async throws -> Void) async {
        do { try await body() } catch { violate("\(name): \(error)") }
    }

    private func step(_ body: () async throws -> Void) async rethrows {
        let turn = await turns.enter(.write(.root, 0..<0))!
        defer { turns.leave(turn) }
        try await body()
        shared.withLock { $0.steps += 1 }
    }

    private func repeating(_ name: String, _ number: Int, _ body: (inout SeededGenerator) async throws -> Void) async {
        var chance = SeededGenerator(seed: seed &* 100 &+ UInt64(number))
        await catching(name) {
            while goesOn {
                try await step { try await body(&chance) }
                try await Task.sleep(for: .microseconds(chance.below(3_000)))
            }
        }
    }

    private func write(_ history: History, steps: Int, _ number: Int) async throws {
        var chance = SeededGenerator(seed: seed &* 100 &+ UInt64(number))
        var file = try await mount.open(history.name, writes: true)
        for count in 0..<steps where goesOn {
            try await step {
                var content = history.current
                switch chance.below(10) {
                case 0: try await history.settle { try await mount.sync(file) }
                case 1:
                    try await history.settle { try await mount.close(file) }
                    file = try await mount.open(history.name, writes: true)
                case 2:
                    let size = chance.below(20_000)
                    content = Array((content + [UInt8](repeating: 0, count: size)).prefix(size))
                    try await history.change(to: content) { try await mount.truncate(file, to: size) }
                case 3 where content.count > 2_000:
                    content.replaceSubrange(0..<900, with: content[1_000..<1_900])
                    try await history.change(to: content) {
                        _ = try await mount.files.ranges.copy(
                            file.number, to: file.number, RangeCopy(source: 1_000, target: 0, length: 900))
                    }
                default:
                    let offset = chance.below(min(content.count, 20_000) + 1)
                    let bytes = [UInt8](repeating: UInt8(1 + count % 255), count: 1 + chance.below([40, 3_000, 9_000][chance.below(3)]))
                    content.replaceSubrange(offset..<min(content.count, offset + bytes.count), with: bytes)
                    try await history.change(to: content) { try await mount.write(bytes, at: offset, to: file) }
                }
            }
            try await Task.sleep(for: .microseconds(chance.below(4_000)))
        }
        try await step { try await history.settle { try await mount.close(file) } }
    }

    private func read(_ history: History, _ chance: inout SeededGenerator) async throws {
        let file = try await mount.open(history.name, writes: chance.below(4) == 0)
        if chance.below(8) == 0 { try await history.settle { try await mount.sync(file) } }
        let (first, offset, length) = (history.acknowledged, chance.below(2) * chance.below(9_000), 1 + chance.below(30_000))
        let bytes = try await mount.read(file, offset: offset, length: length)
        if !history.explains(bytes, at: offset, length: length, since: first) {
            violate("a read of \(history.name) at \(offset) returned \(bytes.count) bytes that it has not had since change \(first)")
        }
        try await mount.close(file)
    }

    private func rewrite(_ history: History, with record: [UInt8]) async throws {
        let file = try await mount.open(history.name, writes: true)
        try await history.change(to: record) { try await mount.write(record, at: Self.holeSize, to: file) }
        try await history.settle { try await mount.closeAndRelease(file) }
    }

    private func changeLarge(_ chance: inout SeededGenerator) async throws {
        let history = large[chance.below(2)]
        if chance.below(2) == 0 { try await rewrite(history, with: ClusterDriver.bytes(Self.recordSize, seed: chance.next())) }
        try await readLarge(history)
    }

    private func readLarge(_ history: History) async throws {
        let file = try await mount.open(history.name, writes: false)
        let first = history.acknowledged
        let bytes = try await mount.read(file, offset: Self.holeSize, length: 2 * Self.recordSize)
        if !history.explains(bytes, at: 0, length: .max, since: first) {
            violate("a read of \(history.name) returned \(bytes.count) bytes that it has not had since change \(first)")
        }
        try await mount.close(file)
    }

    private func changeNames(_ chance: inout SeededGenerator) async throws {
        let small = shared.withLock { $0.small }
        switch chance.below(3) {
        case 0:
            let content = [UInt8](repeating: UInt8(chance.below(256)), count: 6_000)
            let change = replaced.acknowledged + 1
            shared.withLock {
                $0.replacement = (change, Array(content[..<3_000]))
                $0.noteSyncedPart()
            }
            let file = try await mount.create("temporary")
            try await mount.write(Array(content[..<3_000]), at: 0, to: file)
            // It takes the name before or after it is complete.
            let isEarly = chance.below(2) == 0
            try await replaced.change(to: content) {
                if isEarly { try await mount.rename("temporary", to: replaced.name) }
                try await mount.write(Array(content[3_000...]), at: 3_000, to: file)
                try await mount.close(file)
                if !isEarly { try await mount.rename("temporary", to: replaced.name) }
            }
            await replaced.settle {}
            shared.withLock { $0.replacement = nil }
        case 1 where small.count > 5:
            for name in small.prefix(4) { try await mount.remove(name) }
            shared.withLock { $0.small.removeFirst(4) }
        default:
            let name = "small\(chance.next())"
            try await mount.put(Array(name.utf8), as: name)
            shared.withLock { $0.small.append(name) }
        }
    }

    /// Only a reload shows the other host's commits, and nothing changes the identity or the times of a file.
    private func checkSnapshot(_ constant: FileAttributes) async throws {
        if try await mount.get("rival") != shared.withLock({ $0.rivalSeen }) { violate("the other host's file changed without a reload") }
        guard case .attributes(let now) = try await mount.endpoint.perform(.stat(path: FilePath("constant")!, followLinks: false)).value,
            (now.inode, now.modified, now.changed) == (constant.inode, constant.modified, constant.changed)
        else { return violate("a file has another inode number or other times") }
    }

    /// A rotation takes no turn, so it also meets reloads.
    private func rotateTokens() async throws {
        var chance = SeededGenerator(seed: seed &* 100 &+ 31)
        while goesOn {
            if await cluster.rotateToken(of: mount.endpoint) { shared.withLock { $0.rotations += 1 } }
            // Counted in steps, so that failovers leave time for them on any machine.
            let next = shared.withLock { $0.steps } + 1 + chance.below(200)
            while goesOn, shared.withLock({ $0.steps }) < next { try await Task.sleep(for: .milliseconds(2)) }
        }
    }

    private func commitAndReload() async throws {
        var chance = SeededGenerator(seed: seed &* 100 &+ 30)
        var rivalContent: [UInt8] = [0]
        while goesOn {
            try await Task.sleep(for: .milliseconds(chance.below(30)))
            switch chance.below(10) {
            case 0..<4: try await checkVersion(isBackground: true)
            case 4: try await checkVersion(isBackground: false)
            case 5:
                // The attempt fails or stays undecided, while the threads go on.
                cluster.isolate(for: .milliseconds(chance.below(600)))
                try? await mount.files.commits.commitSettledFiles(within: .milliseconds(1 + chance.below(100)))
            case 6: try await reload(expecting: rivalContent)
            default:
                rivalContent = [UInt8](repeating: UInt8(chance.below(256)), count: 5_000 + chance.below(100))
                try await rival.put(rivalContent, as: "rival")
                try await rival.commit()
            }
        }
    }

    private func reload(expecting content: [UInt8]) async throws {
        let turn = await turns.enter(.everything)!
        defer { turns.leave(turn) }
        let (reader, before) = (try await mount.open("rival", writes: false), shared.withLock { $0.rivalSeen })
        try await mount.commit()
        _ = try await retrying { try await mount.reload() }
        shared.withLock { $0.rivalSeen = content }
        if try await mount.get("rival") != content { violate("a reload does not show the other host's last commit") }
        cluster.killRegion()
        if try await mount.read(reader) != before { violate("an open file changed in a reload and a failover") }
        try await mount.close(reader)
    }

    private func checkVersion(isBackground: Bool) async throws {
        let all = histories + [replaced]
        let firsts = all.map { isBackground ? $0.durable : $0.acknowledged }
        if isBackground {
            // Its limit is real time, which a busy machine may exceed.
            while (try? await mount.commitInBackground()) == nil, goesOn {}
        } else {
            shared.withLock {
                $0.isCommittingOpenFiles = true
                $0.noteSyncedPart()
            }
            defer { shared.withLock { $0.isCommittingOpenFiles = false } }
            if let conflict = try await mount.commit().conflicts.first { violate("a commit conflicts at \(conflict.path)") }
        }
        guard goesOn else { return }
        let tree = cluster.state(atLeast: try await latestVersion()).tree
        for (history, first) in zip(all, firsts) {
            guard let content = cluster.content(of: history.name, in: tree) else { return violate("a version lacks \(history.name)") }
            // Versions have the synced state of an open file until it is closed.
            let parts = history === replaced ? shared.withLock { $0.syncedParts.filter { $0.key > first }.map(\.value) } : []
            if parts.contains(where: { content == $0 || content.isEmpty }) { continue }
            guard !history.explains(content, at: 0, length: .max, since: first) else { continue }
            violate("a version has \(content.count) bytes of \(history.name) that it has not had since change \(first)")
        }
    }

    private func latestVersion() async throws -> VersionID {
        try await retrying { try await mount.files.commits.sessionStatus(within: .seconds(600)).version }
    }

    /// A reload and a status request return a lost reply to their caller, who repeats them.
    private func retrying(_ body: () async throws -> VersionID) async throws -> VersionID {
        for _ in 0..<10 {
            do { return try await body() } catch let failure as FileFailure where failure.code == .unavailable {}
        }
        return try await body()
    }

    private func checkEnd() async throws {
        guard shared.withLock({ $0.violations.isEmpty }) else { return }
        try await mount.commit()
        let state = cluster.state(atLeast: try await latestVersion())
        let published = try state.tree.readDirectory(.root, limit: .max).entries.map { String(decoding: $0.name, as: UTF8.self) }.sorted()
        let small = shared.withLock { $0.small }
        let changed: [String] = (histories + large).map(\.name)
        let expected = (changed + small + ["constant", "replaced", "rival"]).sorted()
        if try await mount.names() != expected || published != expected { violate("the volume has \(published), not \(expected)") }
        for history in histories + [replaced] where cluster.content(of: history.name, in: state.tree) != history.current {
            violate("\(history.name) is not published as it was written")
        }
        for history in large
        where cluster.content(of: history.name, in: state.tree).map({ Array($0.dropFirst(Self.holeSize)) }) != history.current {
            violate("\(history.name) is not published as it was written")
        }
        for name in small where cluster.content(of: name, in: state.tree) != Array(name.utf8) { violate("\(name) is not whole") }
        if !state.conflictLog.records.isEmpty { violate("the mount has conflicted with itself") }
    }
}
