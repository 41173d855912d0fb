import Comparison
import Foundation
import Primitives
import SettingsFiles
import StorageSimulation
import TestSupport
import Testing

@testable import Simulation

/// Proof that the checkers bite: each fault built in on purpose is seen, as the kind of violation that it is.
@Suite struct MutantTests {
    static let map = try! SettingsLibrary.map("aws")

    /// A seed at which a mutant is seen, of the swarm or of a scenario: `simulations/mutant-seeds.txt`.
    struct Pin: Sendable, CustomTestStringConvertible {
        let mutant: Mutant
        let seed: UInt64
        let place: String
        var testDescription: String { "\(mutant.rawValue), seed \(seed) of \(place)" }

        func scenario() throws -> Scenario {
            guard place != "swarm" else { return .swarm(MutantTests.map, seed: seed) }
            return try Scenario(settings: SettingsLibrary.scenario(place), map: MutantTests.map)
        }
    }

    static let pins: [Pin] = {
        let file = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent().appendingPathComponent("simulations/mutant-seeds.txt")
        let lines = ((try? String(contentsOf: file, encoding: .utf8)) ?? "").split(separator: "\n").filter { !$0.hasPrefix("#") }
        return lines.map { line in
            let words = line.split(separator: " ").map(String.init)
            guard words.count == 3, let mutant = Mutant(rawValue: words[0]), let seed = UInt64(words[2]) else {
                preconditionFailure("mutant-seeds.txt: \(line): give a mutant, a scenario and a seed")
            }
            return Pin(mutant: mutant, seed: seed, place: words[1])
        }
    }()

    @Test func eachHasASeed() {
        #expect(Self.pins.map(\.mutant.rawValue).sorted() == Mutant.allCases.map(\.rawValue).sorted())
    }

    /// The quick tier shows that each checker catches one fault.
    static let firstOfEachKind = pins.filter { pin in pins.first { $0.mutant.kind == pin.mutant.kind }?.mutant == pin.mutant }

    @Test(arguments: Tier.value(quick: firstOfEachKind, long: pins)) func isSeenAsWhatItIs(pin: Pin) throws {
        let result = Simulation.run(try pin.scenario(), seed: pin.seed, mutant: pin.mutant, storage: NodeStorage.maker())
        let kinds = Set(result.violations.map(\.kind))
        #expect(kinds.contains(pin.mutant.kind), "seen as \(kinds.map(\.rawValue).sorted())")
    }

    /// Without stall detection, reads still succeed in the second world. Only its writes show the fault.
    @Test(
        .enabled(if: Tier.isLong, "runs in make test-long"),
        arguments: [(Mutant.noRelays, 93), (.stallsIgnored, 993)] as [(Mutant, UInt64)])
    func theSwarmSeesAFaultThatIsNotRoutedAround(mutant: Mutant, seed: UInt64) {
        let scenario = Scenario.swarm(Self.map, seed: seed)
        let found = Simulation.run(scenario, seed: seed, mutant: mutant, storage: NodeStorage.maker()).violations
        #expect(found.contains { $0.kind == .expectation })
        #expect(Simulation.run(scenario, seed: seed, storage: NodeStorage.maker()).violations == [])
    }

    /// The fault itself is what is seen: without it the same world has nothing to find.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: pins) func isNotSeenWhereItIsNot(pin: Pin) throws {
        var scenario = try pin.scenario()
        scenario.options.storage = .standIn
        #expect(Simulation.run(scenario, seed: pin.seed).violations == [])
    }

    /// Durability asks the disks when something is acknowledged: what was never stored there, or was swept, is seen at once, by
    /// that checker and not by what is missing in the end.
    @Test(arguments: pins.filter { [.chunkAckBeforeSync, .sweepWithoutGrace, .lostWrite, .pushAckBeforeStore].contains($0.mutant) })
    func isSeenWhenItIsAcknowledged(pin: Pin) throws {
        let found = Simulation.run(try pin.scenario(), seed: pin.seed, mutant: pin.mutant).violations
        // A sweep without grace may have been seen even before, by the check of sweeps. The others give that nothing to find.
        let first = found.first { pin.mutant != .sweepWithoutGrace || !$0.text.contains(" swept ") }
        #expect(first?.kind == .durability)
    }

    /// The same when everything is checked as soon as it can be, and dropped.
    @Test(
        arguments: pins.filter {
            [
                .lockShared, .commitAlone, .proposalWithoutStamp, .reloadWithoutAsking, .conflictsForgotten, .ifUnchangedIgnored,
                .lostWrite, .changesDropped,
            ].contains($0.mutant)
        })
    func isSeenWhenCheckedAtOnce(pin: Pin) throws {
        var run = ClusterRun(try pin.scenario(), seed: pin.seed, mutant: pin.mutant, storage: NodeStorage.maker(), sink: nil)
        run.sim.historyChecker.batch = CheckBatch(operations: 1, volumeRecords: 1)
        #expect(run.run().violations.contains { $0.kind == pin.mutant.kind })
    }

    @Test(arguments: Tier.cases(1...12 as ClosedRange<UInt64>, quick: 3))
    func checkingAtOnceFindsNothingWhereNothingIs(seed: UInt64) {
        var run = ClusterRun(.swarm(Self.map, seed: seed), seed: seed, mutant: nil, storage: NodeStorage.maker(), sink: nil)
        run.sim.historyChecker.batch = CheckBatch(operations: 1, volumeRecords: 1)
        #expect(run.run().violations == [])
    }
}
