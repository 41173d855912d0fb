import FileAPI
import Foundation
import Namespace
import NodeCore
import Primitives
import TestSupport
import Testing

@testable import AtollClient
@testable import FUSEMount

/// Hosts that die or hang with synced changes, are replaced, and return while replies are lost and nodes die.
@Suite struct MountStackTakeoverTests {
    private static let seeds = UInt64(Tier.count("ATOLL_STACK_SEEDS", quick: 3, long: 6))

    @Test(arguments: 1...seeds) func oldChangesNeverReplaceNewerOnes(seed: UInt64) async throws {
        #expect(try await TakeoverRun.violations(seed: seed) == [])
    }

    @Test(arguments: [NodeMutant.recoveryUnchecked, .formerWriterAdmitted]) func theCheckerCatches(_ mutant: NodeMutant) async throws {
        #expect(try await TakeoverRun.violations(seed: 1, mutant: mutant) != [])
    }

    enum Former: CaseIterable { case dead, running, failedOver, committedFor }

    @Test(arguments: Former.allCases) func aTakeoverKeepsWhatWasSynced(former: Former) async throws {
        let (cluster, journal) = (try InProcessCluster(seed: 1), try TestJournal())
        defer { cluster.stop() }
        let standby = try await cluster.endpoint(on: cluster.farNode)
        func claim(_ nonce: UInt64) async throws -> SessionStatus {
            let change = FileOperation.resume(.changeWriter(.claim(nonce: nonce, name: "host", takeOver: true)))
            guard case .session(let status) = try await standby.perform(change, within: .seconds(600)) else {
                throw InProcessCluster.unreachable
            }
            return status
        }
        _ = try await claim(1)
        let mount = TestMount(try await cluster.endpoint(journal: try journal.open(), claim: 1, commitsWhenSilent: true))
        let (log, rows) = (try await mount.create("log"), ClusterDriver.bytes(9_000, seed: 1))
        try await mount.put([1], as: "closed")
        try await mount.sync(log)
        if former == .committedFor { cluster.paused { $0.run(for: .seconds(55)) } }
        if former == .failedOver { cluster.injectOnce(.deathAfterExecution) { $0 == .resume(.confirmWriter(generation: 1)) } }
        try await mount.write(rows, at: 0, to: log)
        try await mount.sync(log)
        if former == .dead { await mount.endpoint.end(closes: false) }

        let status = try await claim(2)
        let state = cluster.state(atLeast: status.latest)
        #expect(status.writer?.takeover != nil && status.writer?.takeover?.gap == nil && state.conflictLog.records.isEmpty)
        #expect(["closed", "log"].map { cluster.content(of: $0, in: state.tree) } == [[1], rows])
        guard former != .dead else { return }
        let refusal = await #expect(throws: FileFailure.self) { try await mount.sync(log) }
        #expect(refusal?.code == .readOnly)
    }
}

private struct TakeoverRun {
    private enum Course: CaseIterable {
        case recovered, replaced, recoveredExclusively, takenOver, fenced, fencedAfterRelease, overruled

        var isExclusive: Bool { ![.recovered, .replaced, .overruled].contains(self) }
        var dies: Bool { ![.fenced, .fencedAfterRelease, .overruled].contains(self) }
        var hasSuccessor: Bool { self != .recovered && self != .recoveredExclusively }
    }

    private let cluster: InProcessCluster
    private var generator: SeededGenerator

    static func violations(seed: UInt64, mutant: NodeMutant? = nil) async throws -> [String] {
        var run = TakeoverRun(cluster: try InProcessCluster(seed: seed, keptVersions: 2, mutant: mutant), generator: .init(seed: seed))
        defer { run.cluster.stop() }
        var violations: [String] = []
        for course in Course.allCases where violations.isEmpty { violations += try await run.play(course).map { "\(course): \($0)" } }
        return violations
    }

    private mutating func content() -> [UInt8] { ClusterDriver.bytes(generator.below(2) == 0 ? 100 : 9_000, seed: generator.next()) }

    private mutating func play(_ course: Course) async throws -> [String] {
        let (journal, committed, synced, newer) = (try TestJournal(), content(), content(), content())
        let claim: UInt64 = course.isExclusive ? try await self.claim(takeOver: false) : 0
        var first = try await mount(on: 0, journal: try journal.open(), claim: claim)
        for name in ["data", "log"] { try await first.put(committed, as: name) }
        try await first.commit()
        let log = try await first.open("log", writes: true)
        try await first.truncate(log, to: 0)
        try await first.write(synced, at: 0, to: log)
        try await first.sync(log)
        if course.dies {
            try journal.crash()
            await first.endpoint.end(closes: false)
        }

        // Its node would otherwise commit the synced changes for the takeover.
        if course.isExclusive, course.hasSuccessor { cluster.killRegion() }
        var successor: UInt64 = 0
        if course.hasSuccessor {
            if course != .replaced { successor = try await self.claim(takeOver: true) }
            let second = try await mount(on: cluster.farNode, claim: successor)
            try await second.put(newer, as: "data")
            try await second.commit()
            await second.endpoint.end()
            if course == .fencedAfterRelease { try await send(.release(claim: successor)) }
        }

        if course.dies { first = TestMount(try await cluster.endpoint(journal: try journal.open(), claim: claim)) }
        let faults: [InProcessCluster.Fault] = [.lostReply, .lateRequest, .deathAfterExecution, .death(after: .milliseconds(5))]
        cluster.injectOnce(faults[generator.below(faults.count)]) { $0.name == "commit" }
        let succeeded = (try? await first.commit()) != nil
        let takesMore = course.hasSuccessor ? (try? await first.put(synced, as: "more")) != nil : false
        await first.endpoint.end()
        var latest = VersionID(0)
        for number in [claim, successor] { latest = try await send(.release(claim: number)).latest }

        let state = cluster.state(atLeast: latest)
        func files(_ tree: NamespaceTree) -> [[UInt8]?] { ["data", "log"].map { cluster.content(of: $0, in: tree) } }
        var violations: [String] = []
        if succeeded == course.hasSuccessor { violations.append("the commit \(succeeded ? "succeeded" : "failed")") }
        if takesMore { violations.append("the mount accepted more changes") }
        if files(state.tree) != (course.hasSuccessor ? [newer, committed] : [committed, synced]) {
            violations.append("wrong current files")
        }
        let kept = state.conflictLog.records.filter { $0.base != nil && $0.id > known }
        known = kept.last?.id ?? known
        if try kept.map({ files(try state.tree(at: $0.version)) }) != (course.hasSuccessor ? [[committed, synced]] : []) {
            violations.append("the old changes are not kept once and whole")
        }
        return violations
    }

    /// The last conflict of an earlier round.
    private var known: UInt64 = 0

    private init(cluster: InProcessCluster, generator: SeededGenerator) { (self.cluster, self.generator) = (cluster, generator) }

    /// Waits for the nodes that the last round has killed.
    private func mount(on node: Int, journal: JournalFile? = nil, claim: UInt64) async throws -> TestMount {
        while !cluster.paused({ $0.hosts.allSatisfy(\.isUp) }) { try await Task.sleep(for: .milliseconds(1)) }
        cluster.paused { $0.run(for: .seconds(5)) }
        return TestMount(try await cluster.endpoint(on: node, journal: journal, claim: claim))
    }

    private mutating func claim(takeOver: Bool) async throws -> UInt64 {
        let nonce = generator.next()
        return try await send(.claim(nonce: nonce, name: "host", takeOver: takeOver)).writer?.claim ?? 0
    }

    @discardableResult
    private func send(_ change: WriterChange) async throws -> SessionStatus {
        let endpoint = try await mount(on: cluster.farNode, claim: 0).endpoint
        let value = try await endpoint.perform(.resume(.changeWriter(change)), within: .seconds(600))
        await endpoint.end()
        guard case .session(let status) = value else { throw InProcessCluster.unreachable }
        return status
    }
}
