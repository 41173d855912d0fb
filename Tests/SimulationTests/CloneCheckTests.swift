import Comparison
import FileAPI
import Primitives
import SettingsFiles
import StorageSimulation
import Testing

@testable import Simulation

/// A clone is what its source was at one moment between the call and the answer.
@Suite struct CloneCheckTests {
    @Test(arguments: [1, 2] as [UInt64])
    func clonesAreMadeWhileMachinesDie(seed: UInt64) throws {
        let scenario = try Scenario(settings: SettingsLibrary.scenario("clones"), map: try SettingsLibrary.map("aws"))
        let result = Simulation.run(scenario, seed: seed, storage: NodeStorage.maker())
        #expect(result.violations.isEmpty, "atoll simulate clones --seed \(seed): \(result.violations.map(\.description))")
        #expect(result.statistics.clones > 3, "\(result.statistics.clones) clones")
    }

    /// Of a volume whose file 0 was 10, 20, 30 and 40.
    private func faults(version: UInt64?, oldest: UInt64 = 0, _ files: [Int: UInt64]) -> [String] {
        var history = VolumeHistory(name: "v")
        let versions = (1...4 as ClosedRange<UInt64>).map { VolumeChecker.Version(number: $0, commit: nil, files: [0: $0 * 10]) }
        history.witness(Array(versions.prefix(2)))
        history.clones.append(CloneRecord(client: 7, version: version, oldest: oldest, files: files))
        history.advance()
        return history.finish(kept: versions).map(\.1)
    }

    @Test func aCloneHasTheFilesOfAVersion() {
        #expect(faults(version: 2, [0: 20]).isEmpty)
        #expect(faults(version: 4, [0: 40]).isEmpty, "told later")
        #expect(faults(version: 2, [0: 30]) == ["v: client 7 cloned v2, and the clone holds something else"])
        #expect(faults(version: 2, [0: 20, 1: 5]).count == 1)
        #expect(faults(version: 9, [0: 40]).count == 1, "there is no such version")
    }

    /// Where none was asked for it is not older than what somebody had been told of before.
    @Test func aCloneOfTheNewestIsNew() {
        for version in 2...4 as ClosedRange<UInt64> { #expect(faults(version: nil, oldest: 2, [0: version * 10]).isEmpty) }
        #expect(faults(version: nil, oldest: 2, [0: 10]).count == 1)
        #expect(faults(version: nil, oldest: 0, [:]).isEmpty, "before the first commit")
    }

    /// Of a directory all names are from one moment, not each from one of its own.
    @Test func aCloneIsOfOneMoment() {
        func operation(_ call: NamesOperation.Call, _ answer: NamesOperation.Answer, _ began: Int64, _ ended: Int64) -> NamesOperation {
            NamesOperation(client: 0, call: call, answer: answer, began: began, ended: ended)
        }
        func clone(_ first: NamesOperation.Answer, _ second: NamesOperation.Answer) -> RegisterChecker.Verdict {
            var history = NamesHistory()
            history.add(operation(.create(.top(0)), .file(10, size: 0, links: 1), 10, 20))
            history.add(operation(.create(.top(1)), .file(11, size: 0, links: 1), 30, 40))
            let views = [operation(.look(.top(0)), first, 0, 50), operation(.look(.top(1)), second, 0, 50)]
            history.add(operation(.together(views), .done, 0, 50))
            return history.advance(pendingSince: .max)
        }
        let (one, other) = (NamesOperation.Answer.file(10, size: 0, links: 1), NamesOperation.Answer.file(11, size: 0, links: 1))
        #expect(clone(.refused(.notFound), .refused(.notFound)) == .linearizable)
        #expect(clone(one, .refused(.notFound)) == .linearizable)
        #expect(clone(one, other) == .linearizable)
        #expect(clone(.refused(.notFound), other) != .linearizable)
    }
}
