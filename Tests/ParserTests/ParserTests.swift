import Primitives
import TestSupport
import Testing

@Suite struct ParserTests {
    @Test func theSamplesAreValid() {
        for sample in FuzzedParsers.samples { #expect(FuzzedParsers.run(sample), "parser \(sample[0])") }
    }

    /// If a parser breaks a promise, the process ends.
    @Test func changedSamplesAndEarlierFindingsBreakNoParser() throws {
        for finding in try FuzzFindings.of("parsers") { FuzzedParsers.run(finding) }
        var random = SeededGenerator(seed: 1)
        var refused = 0
        for sample in FuzzedParsers.samples {
            for _ in 0..<100 {
                var changed = Array(sample.dropLast(random.below(2) * random.below(sample.count - 2)))
                changed[1 + random.below(changed.count - 1)] = UInt8(random.below(256))
                if !FuzzedParsers.run(changed) { refused += 1 }
            }
        }
        #expect(refused > 300)
    }
}
