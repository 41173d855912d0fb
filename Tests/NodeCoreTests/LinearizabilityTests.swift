import NodeCore
import TestSupport
import Testing

/// Concurrent requests of one session take effect on each file in an order that respects their acknowledgements.
@Suite struct LinearizabilityTests {
    @Test(arguments: ConcurrentClients.Kind.allCases) func concurrentRequestsAreLinearizable(kind: ConcurrentClients.Kind) throws {
        for seed in Tier.cases(UInt64(1)...40, quick: 10) {
            let violations = try ConcurrentClients(kind, seed: seed).run(operations: 150)
            try #require(violations.isEmpty, "seed \(seed): \(violations.joined(separator: "\n"))")
        }
    }

    @Test(arguments: ConcurrentClients.Kind.allCases.filter(\.isVolume))
    func theCheckerCatchesAForgottenStore(kind: ConcurrentClients.Kind) throws {
        let isCaught = try (UInt64(1)...10).contains { seed in
            let clients = try ConcurrentClients(kind, seed: seed, mutant: .storeForgotten)
            _ = try clients.run(operations: 150)
            return !clients.violations.isEmpty
        }
        #expect(isCaught)
    }

    private func isLinearizable(_ entries: [(FileHistory.Operation, ClosedRange<Int>)]) -> Bool {
        FileHistory(entries: entries.map { .init(operation: $0.0, invoked: $0.1.lowerBound, returned: $0.1.upperBound) }).violation == nil
    }

    @Test func theCheckerAllowsOnlyConcurrentOperationsToBeReordered() {
        let write = FileHistory.Operation.write(offset: 0, cells: [1])
        let (old, new) = (
            FileHistory.Operation.read(offset: 0, length: 1, result: []), FileHistory.Operation.read(offset: 0, length: 1, result: [1])
        )
        #expect(isLinearizable([(write, 1...4), (old, 2...3), (new, 5...6)]))
        #expect(!isLinearizable([(write, 1...2), (old, 3...4)]))
        #expect(!isLinearizable([(write, 1...6), (new, 2...3), (old, 4...5)]))
        #expect(!isLinearizable([(write, 1...2), (.truncate(size: 0), 3...4), (new, 5...6)]))
        #expect(isLinearizable([(write, 1...2), (.published([]), 3...4)]))
        #expect(!isLinearizable([(write, 1...2), (.sync, 3...4), (.published([]), 5...6)]))
    }
}
