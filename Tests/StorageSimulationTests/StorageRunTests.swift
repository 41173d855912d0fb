import Primitives
import Storage
import StorageSimulation
import TestSupport
import Testing

/// The storage's own code on a disk that fails in every way POSIX allows (docs/internals/simulation.md#storage).
@Suite struct StorageRunTests {
    /// 60 seeds a batch; `atoll simulate storage` runs as many as one likes. A failure says which command repeats it.
    @Test(arguments: Tier.cases(0..<10 as Range<UInt64>, quick: 1))
    func whatWasAcknowledgedIsThere(batch: UInt64) {
        var crashes: UInt64 = 0
        var refusals: UInt64 = 0
        for seed in (batch * 60 + 1)...(batch * 60 + 60) {
            let result = StorageRun.run(seed: seed)
            #expect(result.violations.isEmpty, "atoll simulate storage --seed \(seed): \(result.violations)")
            crashes += result.crashes
            refusals += result.refusals
        }
        #expect(crashes > 60, "power fails")
        #expect(refusals > 2, "decay is found")
    }

    @Test(arguments: StorageMutant.allCases)
    func mutantIsCaught(mutant: StorageMutant) {
        // These need rare histories. Their searches start near the first seed that has one.
        let first: [StorageMutant: UInt64] = [
            .packNumberReused: 1_780, .packRetiredEarly: 365, .objectDeletedEarly: 80, .claimNotRenewed: 128, .pagesFreedEarly: 242,
        ]
        for seed in first[mutant, default: 1]...2_000 {
            guard let violation = StorageRun.run(seed: seed, mutant: mutant).violations.first else { continue }
            print("mutant \(mutant.rawValue): \(seed) seeds, \(violation)")
            return
        }
        Issue.record("\(mutant.rawValue) is not seen in 2,000 seeds")
    }

    /// Seeds that once found something (docs/internals/simulation.md#storage).
    @Test(arguments: [5, 9, 20, 38, 57, 58, 182, 277, 1552, 1717, 1785, 4382, 4502, 7139, 9_971_158] as [UInt64])
    func whatWasFoundIsMended(seed: UInt64) {
        let result = StorageRun.run(seed: seed)
        #expect(result.violations.isEmpty, "atoll simulate storage --seed \(seed): \(result.violations)")
    }

    @Test func theSameSeedGivesTheSameTrace() {
        #expect(StorageRun.run(seed: 3).traceHash == StorageRun.run(seed: 3).traceHash)
        #expect(StorageRun.run(seed: 3).traceHash != StorageRun.run(seed: 4).traceHash)
    }
}
