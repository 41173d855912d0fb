import Catalog
import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// When snapshots are taken, and how they are read back.
@Suite struct SnapshotScheduleTests {
    private func isDue(_ schedule: SnapshotSchedule, _ applied: UInt64) -> Bool {
        schedule.isDue(applied: applied, hasUploads: false, entryLimit: 800, byteLimit: 64 << 20)
    }

    /// The indices of the attempts over `entries` entries, each of which takes 1 KiB of memory.
    private func attempts(size: UInt64, entries: UInt64, ok: Bool = true) -> [UInt64] {
        var schedule = SnapshotSchedule(index: 0, size: size)
        var found: [UInt64] = []
        for applied in 1...entries {
            schedule.noteApplied(bytes: 1_024 - Int(SnapshotSchedule.entryOverhead))
            guard isDue(schedule, applied) else { continue }
            found.append(applied)
            schedule.beginSaving()
            schedule.endSaving(index: applied, size: ok ? size : 0, ok: ok)
        }
        return found
    }

    @Test func theIntervalFollowsTheSizeBetweenAFloorAndACeiling() {
        #expect(attempts(size: 0, entries: 2_000) == [800, 1_600])
        #expect(attempts(size: 2 << 20, entries: 2_000) == [800, 1_600])
        #expect(attempts(size: 16 << 20, entries: 9_000) == [4_096, 8_192])
        #expect(attempts(size: 1 << 40, entries: 26_000) == [25_600])
    }

    @Test func aLargeSnapshotThatFailsIsRetriedAfterAPause() {
        #expect(attempts(size: 16 << 20, entries: 4_300, ok: false) == [4_096, 4_196, 4_296])
        #expect(attempts(size: 0, entries: 802, ok: false) == [800, 801, 802])
    }

    @Test func entriesAppliedDuringASaveCountTowardsTheNext() {
        var schedule = SnapshotSchedule(index: 0, size: 0)
        schedule.beginSaving()
        schedule.noteApplied(bytes: 4 << 20)
        #expect(!isDue(schedule, 900))
        schedule.endSaving(index: 1, size: 16 << 20, ok: true)
        #expect(isDue(schedule, 900))
        schedule.noteReceived(index: 2, size: 16 << 20)
        #expect(!isDue(schedule, 900))
    }

    @Test func theTreeIsHashedAfterManyEntriesOrManyInodes() {
        var schedule = SnapshotSchedule(index: 0, size: 0)
        var turns = 0
        for _ in 0..<4_096 {
            schedule.noteApplied(bytes: 128)
            if schedule.takeHashingTurn(inodes: 0) { turns += 1 }
        }
        #expect(turns == 4)
        let afterCopy = schedule.takeHashingTurn(inodes: 50_000)
        let again = schedule.takeHashingTurn(inodes: 50_000)
        #expect(afterCopy && !again)
    }

    @Test func aReplicaWithALargeSnapshotKeepsItsLog() throws {
        let cluster = TestCluster(
            [.init(name: "us", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 1, settings: { $0.snapshotEntries = 4 })
        try #require(cluster.settle())
        let share = try cluster.create(.nfs, "n", region: "us", on: 0)
        let group = try #require(cluster.hosts[0].state.catalog.filesystems[share]?.group)
        let session = try cluster.open(share, on: 0)
        func add(_ numbers: Range<Int>) throws {
            for number in numbers {
                _ = try cluster.perform(.makeDirectory(path: FilePath("d\(number)")!, mode: 0o755, parents: false), session, on: 0)
            }
            cluster.run(for: .seconds(1))
        }
        try add(0..<8)
        let saved = try #require(cluster.hosts[0].disk.groups[group]?.snapshot)
        cluster.handle(.snapshotSaved(group, saved.metadata, ok: true, bytes: 100 << 20), on: 0)
        try add(8..<40)
        #expect(cluster.hosts[0].disk.groups[group]?.snapshot?.metadata.index == saved.metadata.index)
    }

    @Test func aSnapshotIsDecodedPieceByPieceAndItsSizeIsKept() throws {
        let cluster = TestCluster([.init(name: "us", nodes: 1)], roundTrip: ClusterTests.roundTrip, seed: 1)
        try #require(cluster.settle())
        let share = try cluster.create(.nfs, "n", region: "us", on: 0)
        let group = try #require(cluster.hosts[0].state.catalog.filesystems[share]?.group)
        let session = try cluster.open(share, on: 0)
        let target = [UInt8](repeating: 97, count: 4_000)
        for number in 0..<280 { _ = try cluster.perform(.symlink(target: target, path: FilePath("f\(number)")!), session, on: 0) }
        let machine = try #require(cluster.hosts[0].state.snapshot(of: group)?.machine)
        var bytes: [UInt8] = []
        machine.encodeSnapshot { bytes += $0 }
        try #require(bytes.count > 1 << 20)

        var offset = 0
        var largest = 0
        let loaded = try GroupMachine(snapshotLength: bytes.count, group: group) { count in
            largest = max(largest, count)
            offset += count
            return Array(bytes[offset - count..<offset])
        }
        #expect(loaded.digest == machine.digest)
        #expect(largest <= 1 << 20)
        let restarted = HostedGroup(id: group, filesystem: share, machine: loaded, applied: 1, configuration: .empty, snapshotIndex: 1)
        #expect(!isDue(restarted.snapshots, 900))
    }
}
