import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// Where the time of an operation went, as its node tells it: to the microsecond of virtual time.
@Suite struct TimePartTests {
    private static let single: [TestCluster.Region] = [.init(name: "us", nodes: 1), .init(name: "ap", nodes: 1)]
    private static let (us, eu, ap) = (RegionID("us"), RegionID("eu"), RegionID("ap"))
    private static let whole = LockRange(start: 0, length: .max)

    private func cluster(_ regions: [TestCluster.Region] = single) -> TestCluster {
        let cluster = TestCluster(regions, roundTrip: ClusterTests.roundTrip, seed: 7)
        #expect(cluster.settle())
        return cluster
    }

    /// As a mount opens it.
    private func open(_ id: FilesystemID, on node: Int, _ cluster: TestCluster) throws -> SessionID {
        var options = SessionOptions(attributeCache: .zero)
        options.asksOnce = true
        options.tellsWaits = true
        return try cluster.open(id, on: node, options: options)
    }

    /// Carries an operation out, and looks whether its parts are all of its time.
    @discardableResult
    private func ask(_ operation: FileOperation, _ session: SessionID, on node: Int, _ cluster: TestCluster, bytes: [UInt8]? = nil) throws
        -> (
            value: FileValue, waits: [TimePart]
        )
    {
        let began = cluster.now
        let outcome = try cluster.perform(operation, session, on: node, bytes: bytes).outcome
        let sum = outcome.waits.reduce(Int64(0)) { $0 + Int64($1.microseconds) }
        #expect(sum == (cluster.now - began).inNanoseconds / 1_000, "\(operation.name): \(outcome.waits)")
        return (outcome.value, outcome.waits)
    }

    private func make(_ name: String) -> FileOperation { .makeDirectory(path: FilePath(name)!, mode: 0o755, parents: false) }
    private func file(_ name: String) -> FileOperation {
        .open(path: FilePath(name)!, mode: .create(mode: 0o644, exclusive: false, truncate: false))
    }

    @Test func aFarLeaderIsTheLinkAndItsDiskIsItsDisk() throws {
        let cluster = cluster()
        let id = try cluster.create(.nfs, "share", region: "us", on: 1)
        let session = try open(id, on: 1, cluster)
        // Finds the leader.
        _ = try cluster.perform(make("first"), session, on: 1)
        let quick = try ask(make("second"), session, on: 1, cluster).waits
        #expect(
            Set(quick) == [TimePart(.link, in: Self.us, count: 1, microseconds: 150_000), TimePart(.log, in: Self.us, microseconds: 1_000)])
        cluster.syncTime = { _ in .milliseconds(40) }
        let slow = try ask(make("third"), session, on: 1, cluster).waits
        #expect(
            Set(slow) == [TimePart(.link, in: Self.us, count: 1, microseconds: 150_000), TimePart(.log, in: Self.us, microseconds: 40_000)])
        #expect(cluster.faults == [])
    }

    /// Three replicas in one region, half a millisecond apart.
    @Test func aSlowDiskOfTheLogIsToldWhereItIsWaitedFor() throws {
        let cluster = cluster([.init(name: "us", nodes: 3)])
        let id = try cluster.create(.nfs, "share", region: "us", on: 0)
        cluster.run(for: .seconds(30)) { leads(id, cluster) != nil }
        let leader = try #require(leads(id, cluster))
        let session = try open(id, on: leader, cluster)
        _ = try cluster.perform(make("first"), session, on: leader)
        cluster.syncTime = { _ in .milliseconds(40) }
        let all = try ask(make("second"), session, on: leader, cluster).waits
        #expect(
            Set(all) == [TimePart(.log, in: Self.us, microseconds: 40_000), TimePart(.quorum, in: Self.us, microseconds: 1_000)],
            "all are slow")
        // The two others are a majority, and nobody waits for the leader's.
        cluster.syncTime = { $0 == leader ? .milliseconds(40) : .milliseconds(1) }
        let one = try ask(make("third"), session, on: leader, cluster).waits
        #expect(one == [TimePart(.quorum, in: Self.us, microseconds: 2_000)], "the leader is slow")
    }

    private func leads(_ id: FilesystemID, _ cluster: TestCluster) -> Int? {
        cluster.hosts.indices.first { index in
            let state = cluster.hosts[index].state
            return state.node.group(of: id).map { state.node.groups[$0]?.isLeader == true } ?? false
        }
    }

    @Test func aCommitOfAVolumeWaitsForTheNearestMajority() throws {
        let cluster = cluster(ClusterTests.world)
        let id = try cluster.create(.volume, "data", region: "us", on: 0)
        #expect(cluster.run(for: .seconds(60)) { leads(id, cluster) == 0 })
        cluster.run(for: .seconds(5))
        for (node, link) in [(0, UInt32(0)), (1, 70_000)] {
            let session = try open(id, on: node, cluster)
            #expect(try ask(make("d\(node)"), session, on: node, cluster).waits == [], "staged, and nobody is asked")
            var waits = try ask(.commit(CommitOptions()), session, on: node, cluster).waits
            // A node that does not lead hears of the entry with the next message of the leader.
            waits.removeAll { $0.cause == .replica }
            var expected: Set = [TimePart(.log, in: Self.us, microseconds: 1_000), TimePart(.quorum, in: Self.us, microseconds: 70_000)]
            if link > 0 { expected.insert(TimePart(.link, in: Self.us, count: 1, microseconds: link)) }
            #expect(Set(waits) == expected, "node \(node)")
        }
    }

    @Test func contentIsToldByWhereItCameFrom() throws {
        let cluster = cluster()
        let id = try cluster.create(.volume, "data", region: "us", on: 0)
        cluster.run(for: .seconds(5))
        let writer = try open(id, on: 0, cluster)
        guard case .opened(let written, _) = try ask(file("large"), writer, on: 0, cluster).value else { throw Wrong() }
        try ask(.write(handle: written, offset: 0), writer, on: 0, cluster, bytes: ClusterDriver.bytes(300_000, seed: 1))
        cluster.storeTime = { _ in .milliseconds(30) }
        let closed = try ask(.close(handle: written, abandon: false), writer, on: 0, cluster).waits
        #expect(closed == [TimePart(.store, in: Self.us, microseconds: 30_000)], "its copies are not waited for")
        _ = try cluster.perform(.commit(CommitOptions(wait: .all)), writer, on: 0)

        let reader = try open(id, on: 1, cluster)
        guard case .opened(let handle, _) = try ask(.open(path: FilePath("large")!, mode: .read), reader, on: 1, cluster).value else {
            throw Wrong()
        }
        cluster.hosts[1].chunks = [:]
        cluster.slowness = { _ in .milliseconds(5) }
        let waits = try ask(.read(handle: handle, offset: 0, length: 1_000), reader, on: 1, cluster).waits
        #expect(waits.contains(TimePart(.chunks, in: Self.us, count: 1, microseconds: 155_000)), "\(waits)")
        // The store is asked before and after: 50 and 200 µs.
        #expect(waits.contains(TimePart(.store, in: Self.ap, microseconds: 250)), "\(waits)")
    }

    /// What is written behind the program's back is told by whoever waits for it in the end.
    @Test func writesAreToldByWhatTheyWaitedFor() throws {
        let cluster = cluster()
        let id = try cluster.create(.nfs, "share", region: "us", on: 1)
        let session = try open(id, on: 1, cluster)
        guard case .opened(let handle, _) = try ask(file("large"), session, on: 1, cluster).value else { throw Wrong() }
        cluster.storeTime = { _ in .milliseconds(30) }
        var waits: [TimePart] = []
        for number in 0..<12 {
            let bytes = ClusterDriver.bytes(100_000, seed: UInt64(number))
            waits += try ask(.write(handle: handle, offset: UInt64(number) * 100_000), session, on: 1, cluster, bytes: bytes).waits
        }
        waits += try ask(.close(handle: handle, abandon: false), session, on: 1, cluster).waits
        func sum(_ cause: TimePart.Cause) -> UInt32 { waits.reduce(0) { $0 + ($1.cause == cause ? $1.microseconds : 0) } }
        // Three windows of writes, each wider than the last, and the commit.
        #expect((600_000...660_000).contains(sum(.link)), "\(waits)")
        #expect((30_000...32_000).contains(sum(.store)) && sum(.log) == 1_000, "\(waits)")
        #expect(sum(.turn) == 0, "\(waits)")
    }

    @Test func aLockOfOthersIsToldAsSuch() throws {
        let cluster = cluster()
        let id = try cluster.create(.nfs, "share", region: "us", on: 0)
        var handles: [(session: SessionID, handle: HandleID)] = []
        for _ in 0..<2 {
            let session = try open(id, on: 0, cluster)
            guard case .opened(let handle, _) = try ask(file("f"), session, on: 0, cluster).value else { throw Wrong() }
            handles.append((session, handle))
        }
        func lock(_ handle: HandleID) -> FileOperation { .lock(handle: handle, range: Self.whole, exclusive: true, wait: true) }
        try ask(lock(handles[0].handle), handles[0].session, on: 0, cluster)
        let (began, end) = (cluster.now, cluster.now + .seconds(30))
        let waiting = cluster.begin(on: 0) { .operation($0, handles[1].session, lock(handles[1].handle), payload: nil, deadline: end) }
        cluster.run(for: .seconds(2))
        let (holder, held) = handles[0]
        _ = cluster.begin(on: 0) { .operation($0, holder, .unlock(handle: held, range: Self.whole), payload: nil, deadline: end) }
        guard case .outcome(let outcome, _)? = cluster.wait(waiting, on: 0) else { throw Wrong() }
        let took = (cluster.now - began).inNanoseconds / 1_000
        let waited = outcome.waits.first { $0.cause == .lock }?.microseconds ?? 0
        // Each attempt is an entry of the log.
        let tried = outcome.waits.first { $0.cause == .log }?.microseconds ?? 0
        #expect(waited > 1_900_000 && tried >= 2_000 && Int64(waited + tried) == took, "\(outcome.waits)")
    }

    /// Who does not ask is told nothing, and nobody measures for them.
    @Test func othersAreToldNothing() throws {
        let cluster = cluster()
        let id = try cluster.create(.nfs, "share", region: "us", on: 1)
        let session = try cluster.open(id, on: 1)
        #expect(try cluster.perform(make("d"), session, on: 1).outcome.waits == [])
    }

    @Test func whatPassedSideBySideIsSharedOut() {
        let start = Instant(nanoseconds: 5_000_000)
        var account = TimeAccount(from: start)
        let known = [TimePart(.log, in: Self.us, microseconds: 30), TimePart(.link, in: Self.us, count: 1, microseconds: 70)]
        account.pass(to: start + .microseconds(150), EndedWait(known: known, rest: .leader, region: Self.us))
        #expect(account.parts == known + [TimePart(.leader, in: Self.us, microseconds: 50)])
        // Another such wait, which began with the first one and ended 10 µs later.
        account.pass(to: start + .microseconds(160), EndedWait(known: known, rest: .leader, region: Self.us))
        #expect(account.parts.map(\.microseconds) == [33, 77, 50] && account.parts.map(\.count) == [0, 1, 0])
        // Nothing is lost of what is below a microsecond.
        for step in 1...10 {
            account.pass(to: start + .microseconds(160) + .nanoseconds(step * 300), EndedWait(rest: .store, region: Self.eu))
        }
        #expect(account.parts.last == TimePart(.store, in: Self.eu, microseconds: 3))
    }

    private struct Wrong: Error {}
}
