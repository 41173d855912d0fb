import Comparison
import FileAPI
import Primitives
import SettingsFiles
import TestSupport
import Testing

@testable import Simulation

@Suite struct CutoverRehearsalTests {
    /// The first 35 s of a scenario, with cutovers of its network file system.
    private func scenario(_ name: String) throws -> Scenario {
        var scenario = try Scenario(settings: SettingsLibrary.scenario(name), map: SettingsLibrary.map("aws"))
        let duration: Duration = .seconds(35)
        scenario.duration = duration
        scenario.faults.removeAll { $0.at >= duration }
        scenario.expectations.operationsMin = 0
        scenario.cutoverSource = scenario.filesystems.firstIndex { $0.kind == .nfs }
        return scenario
    }

    @Test(arguments: ["mount-failover", "nfs-clients"], Tier.cases(1...10 as ClosedRange<UInt64>, quick: 1))
    func clientsLoseNothing(name: String, seed: UInt64) throws {
        let result: RunResult = Simulation.run(try scenario(name), seed: seed)
        #expect(result.violations == [])
        #expect(result.statistics.coverage.features.contains(.cutovers))
    }

    @Test func aLostWriteOfAnNFSClientIsCaught() throws {
        let result: RunResult = Simulation.run(try scenario("nfs-clients"), seed: 1, mutant: .cutoverWhileDraining)
        #expect(result.violations.contains { $0.kind == .durability })
    }

    @Test func aRequestWithoutAReplyIsFencedBeforeTheEnd() {
        var rehearsal = CutoverRehearsal(filesystem: 0, stoppedMode: .readOnly, chance: SeededGenerator(seed: 1))
        let fence = WriteState(mode: .writable, revision: 1)
        var sent: [VersionRequest?] = [rehearsal.nextRequest(isEnding: false)]
        sent.append(rehearsal.nextRequest(isEnding: true))
        _ = rehearsal.receive(.writeState(WriteState()), at: 10)
        #expect(rehearsal.refusesUntil == Int64.max)
        sent.append(rehearsal.nextRequest(isEnding: true))
        _ = rehearsal.receive(.writeState(fence), at: 20)
        sent.append(rehearsal.nextRequest(isEnding: true))
        let expected: [VersionRequest?] = [
            .writeState(WriteState(mode: .draining, revision: 1)), .writeState(nil), .writeState(fence), nil,
        ]
        #expect(sent == expected)
        #expect(rehearsal.refusesUntil == 20)
    }
}
