import Consensus
import Namespace
import NodeCore
import Primitives
import ReplicaStorage
import Storage

/// Snapshots with stored pages on a simulated disk: saves, transfers, clones, deletions, compaction and scrubs, beside the real log.
///
/// The model is each state's snapshot without pages, which shares no code with them. After every start, a group must have exactly the
/// state that was last acknowledged, or one whose save was in doubt. Groups begin without pages, so crashes also hit the migration.
/// In half of the runs the cache of leaves is tiny, and corrupt leaves need a peer's copy.
struct PageRun {
    private static let (directory, logDirectory) = ("/node/snapshots", "/node/log")
    private static let identity = StorageIdentity(cluster: ClusterID(high: 1, low: 2), node: NodeID(3))

    private struct Group {
        var namespace: RandomNamespace
        /// The states that a start may find, by index; 0 stands for no snapshot.
        var possible: [UInt64: [UInt8]] = [0: []]  // looked up only
        var isPaged = false
    }

    private final class Outcome: @unchecked Sendable { var error: StorageError? }

    private var chance: SeededGenerator
    private let disk: SimulatedFileSystem
    private let mishaps: Mishaps
    private let mutant: StorageMutant?
    private let segmentBytes: Int
    private let cacheBytes: Int
    /// The pages of every state that was saved, as a peer would have them.
    private var copies: [Digest: [UInt8]] = [:]  // looked up only
    private var process: (snapshots: ReplicaSnapshots, log: WriteAheadLog)?
    /// The groups of the log that this process has yet to load.
    private var unloaded: [RecoveredGroup] = []
    private var groups: [Group]
    private var lastIndex: UInt64 = 0

    init(seed: UInt64, mutant: StorageMutant?, onCall: ((String) -> Void)? = nil) {
        chance = SeededGenerator(seed: SeededGenerator.mix(seed) ^ 0x7061_6765)
        disk = SimulatedFileSystem(seed: seed)
        disk.onCall = onCall
        mishaps = Mishaps(&chance)
        self.mutant = mutant
        segmentBytes = 1_024 << chance.below(6)
        cacheBytes = seed % 2 == 0 ? .max : 4_096
        disk.writebackOneIn = [0, 2, 8][chance.below(3)]
        groups = (0..<3).map { Group(namespace: RandomNamespace(salt: seed &+ $0)) }
    }

    mutating func run(_ record: inout RunRecorder) {
        for _ in 0..<10 + chance.below(30) where record.violations.isEmpty {
            _ = mishaps.draw(&chance, disk, &record, inCalls: true)
            if process == nil { open(&record) }
            if process != nil { act(&record) }
            if disk.isDown { stop(losesPower: chance.below(4) > 0, &record) }
        }
        if record.violations.isEmpty { end(&record) }
        record.calls += disk.calls
    }

    private mutating func act(_ record: inout RunRecorder) {
        let number = chance.below(groups.count)
        record.operations += 1
        switch chance.below(16) {
        case 0: stop(losesPower: true, &record)
        case 1: stop(losesPower: false, &record)
        case _ where unloaded.contains { $0.group == Self.id(number) }: load(Self.id(number), &record)
        case 2: remove(number, &record)
        case 3:
            groups[number].namespace = groups[chance.below(groups.count)].namespace.cloned()
            save(number, &record)
        case 4 where unloaded.isEmpty: corruptAndScrub(&record)
        default:
            groups[number].namespace.change(times: [1, 5, 60][chance.below(3)], &chance)
            if chance.below(2) == 0 { groups[number].namespace.commit(&chance) }
            save(number, &record)
        }
        try? process?.snapshots.collect()
    }

    private static func id(_ number: Int) -> GroupID { GroupID(UInt64(number) + 1) }

    private static func bytes(of machine: GroupMachine) -> [UInt8] {
        var bytes: [UInt8] = []
        machine.encodeSnapshot { bytes += $0 }
        return bytes
    }

    private static func append(_ records: [LogRecord], to log: WriteAheadLog) throws(StorageError) {
        let outcome = Outcome()
        log.append(records) { outcome.error = $0 }
        while log.turn() {}
        if let error = outcome.error { throw error }
    }

    // MARK: Operations

    private mutating func save(_ number: Int, _ record: inout RunRecorder) {
        guard let (snapshots, log) = process else { return }
        lastIndex += 1
        let (id, metadata) = (Self.id(number), SnapshotMetadata(index: lastIndex, term: 1, configuration: .empty))
        var machine = GroupMachine(groups[number].namespace.state, of: FilesystemID(kind: .volume, high: 0, low: id.rawValue))
        let expected = Self.bytes(of: machine)
        if cacheBytes < .max { for root in machine.roots { keepCopies(of: root) } }
        // The model's own pages must never be evicted, because their segments get corrupt.
        if chance.below(3) == 0 || cacheBytes < .max {
            let pieceBytes = 64 << chance.below(10)
            machine = NodeStorage.transfer(PageSender(machine), of: id, to: snapshots, pieceBytes: pieceBytes, stagedBytes: 8_192)
        }
        defer { snapshots.unstage(id) }
        machine.isPaged = chance.below(groups[number].isPaged ? 10 : 2) > 0
        groups[number].isPaged = machine.isPaged
        groups[number].possible[lastIndex] = expected
        var hasLogFailed = false
        let failure = RunRecorder.failure { () throws(StorageError) in
            _ = try snapshots.save(id, metadata, machine) { () throws(StorageError) in
                hasLogFailed = true
                try Self.append(ReplicaStorage.records(id, metadata), to: log)
                hasLogFailed = false
                return true
            }
        }
        record.line(
            "save \(id) at \(lastIndex)\(machine.isPaged ? " as pages" : ""): \(failure.map { "\($0)" } ?? "done")", failure == nil ? 1 : 2)
        if failure == nil { groups[number].possible = [lastIndex: expected] }
        if Self.bytes(of: machine) != expected { record.violate("\(id) has changed in memory since it was saved at \(lastIndex)") }
        guard hasLogFailed else { return }
        // The node goes on for a moment before it ends.
        try? snapshots.collect()
        stop(losesPower: chance.below(2) == 0, &record)
    }

    private mutating func keepCopies(of page: AddressedPage) {
        guard copies[page.address] == nil else { return }
        var writer = XDRWriter()
        page.encode(to: &writer)
        copies[page.address] = writer.bytes
        for child in page.children { keepCopies(of: child) }
    }

    private mutating func remove(_ number: Int, _ record: inout RunRecorder) {
        guard let (snapshots, log) = process else { return }
        record.line("remove \(Self.id(number))", 3)
        groups[number].possible[0] = []
        guard (try? Self.append(ReplicaStorage.records(removing: Self.id(number), leaving: nil), to: log)) != nil else {
            return stop(losesPower: chance.below(2) == 0, &record)
        }
        groups[number].possible = [0: []]
        try? snapshots.deleteAll(Self.id(number))
    }

    private func flipBit(_ chance: inout SeededGenerator) -> String? {
        let folder = Self.directory + "/pages"
        let names = ((try? disk.names(folder)) ?? []).filter { $0.hasSuffix(".pages") }
        guard !names.isEmpty, case let path = folder + "/" + names[chance.below(names.count)], let size = disk.content(path)?.count,
            size > 0
        else { return nil }
        disk.rot(path, at: UInt64(chance.below(size)))
        return path
    }

    /// Corruption that a scrub has passed must be gone. No other fault interferes, because that would lose data on any disk.
    private mutating func corruptAndScrub(_ record: inout RunRecorder) {
        guard let snapshots = process?.snapshots, !disk.isDown else { return }
        (disk.isFull, disk.failingSyncs) = (false, 0)
        disk.stop(after: .max)
        do throws(StorageError) {
            try snapshots.collect()
            guard let path = flipBit(&chance) else { return }
            record.line("a bit flips in \(path)", 4)
            while let step = try snapshots.scrub() { if step.repaired != nil { record.refusals += 1 } }
            let wanted = snapshots.damagedPages.compactMap { copies[$0.address]?[...] }
            record.refusals += UInt64(try snapshots.repair(with: wanted))
            if let left = snapshots.damagedPages.first { record.violate("a leaf stays damaged: \(left.cause)") }
        } catch { record.violate("a scrub fails: \(error)") }
    }

    // MARK: Starting and stopping

    private mutating func stop(losesPower: Bool, _ record: inout RunRecorder) {
        record.line(losesPower ? "power fails" : "the process ends", 5)
        if losesPower { record.crashes += 1 } else { record.kills += 1 }
        disk.restart(losesPower: losesPower)
        (process, unloaded) = (nil, [])
    }

    private mutating func open(_ record: inout RunRecorder) {
        let mayFail = disk.isFull || disk.failingSyncs > 0
        do throws(StorageError) {
            var options = LogOptions()
            (options.segmentSize, options.preallocation) = (16 << 10, 2 << 10)
            let snapshots = try ReplicaSnapshots(
                Self.directory, system: disk, segmentBytes: segmentBytes, leaves: LeafOptions(on: disk, cacheBytes: cacheBytes),
                mutant: mutant)
            let (log, recovered) = try WriteAheadLog.open(
                Self.logDirectory, identity: Self.identity, options: options, system: disk, hasThread: false)
            try snapshots.beginLoading(recovered)
            (process, unloaded) = ((snapshots, log), recovered)
            for number in groups.indices where !recovered.contains(where: { $0.group == Self.id(number) }) {
                check(number, index: 0, found: [], &record)
            }
        } catch {
            if !mayFail, !disk.isDown { record.violate("the snapshots cannot be opened: \(error)") }
            stop(losesPower: false, &record)
        }
    }

    /// `mayBeDamaged` names a file whose corruption the load must either report or not need. With a peer's copies, it
    /// must then succeed.
    private mutating func load(_ id: GroupID, mayBeDamaged path: String? = nil, _ record: inout RunRecorder) {
        guard let snapshots = process?.snapshots, let group = unloaded.first(where: { $0.group == id }) else { return }
        unloaded.removeAll { $0.group == id }
        let mayFail = disk.failingSyncs > 0
        do {
            let machine = try ReplicaStorage.restore([group], snapshots).groups.first?.2
            check(Int(id.rawValue) - 1, index: group.compactedIndex, found: machine.map(Self.bytes) ?? [], &record)
        } catch let damage as ReplicaDamage where damage.path == path {
            record.refusals += 1
            guard cacheBytes < .max else { return }
            let wanted = snapshots.damagedPages.compactMap { copies[$0.address]?[...] }
            guard let count = try? snapshots.repair(with: wanted), count > 0 else { return record.violate("no copy repairs \(damage)") }
            unloaded.append(group)
            load(id, mayBeDamaged: path, &record)
        } catch {
            if !mayFail, !disk.isDown { record.violate("\(id) cannot be loaded: \(error)") }
            stop(losesPower: false, &record)
        }
    }

    private mutating func check(_ number: Int, index: UInt64, found: [UInt8], _ record: inout RunRecorder) {
        record.line("\(Self.id(number)) starts from \(index)", Int(index))
        if groups[number].possible[index] != found { record.violate("\(Self.id(number)) starts with a wrong state at \(index)") }
    }

    /// Everything loads after a power failure, unused pages are freed, and a flipped bit is reported.
    private mutating func end(_ record: inout RunRecorder) {
        disk.isFull = false
        stop(losesPower: true, &record)
        open(&record)
        for group in unloaded { load(group.group, &record) }
        guard let snapshots = process?.snapshots, record.violations.isEmpty else { return }
        if let failure = RunRecorder.failure({ () throws(StorageError) in try snapshots.collect() }) { record.violate("\(failure)") }
        let folder = Self.directory + "/pages"
        let stored = ((try? disk.names(folder)) ?? []).reduce(0) { $0 + (disk.content(folder + "/" + $1)?.count ?? 0) }
        // A segment's header and index are smaller than its pages.
        if stored > 4 * snapshots.usage.liveBytes + 1_024 { record.violate("\(stored) bytes of segments remain for \(snapshots.usage)") }
        stop(losesPower: true, &record)
        guard let path = flipBit(&chance) else { return }
        open(&record)
        for group in unloaded { load(group.group, mayBeDamaged: path, &record) }
    }
}
