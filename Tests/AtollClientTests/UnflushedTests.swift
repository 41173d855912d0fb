import Primitives
import Testing

@testable import AtollClient

/// What a mount keeps of files that are being written, for the node that takes the place of its own.
@Suite struct UnflushedTests {
    /// However many are written, and whichever of them are left alone for a while.
    @Test(arguments: [1, 5, 100, 1_000]) func isBounded(files: Int) {
        var chance = SeededGenerator(seed: UInt64(files))
        var kept = [Int](repeating: 0, count: files)
        var (written, flushes) = (0, 0)
        for step in 0..<5_000 {
            // First a few, then all.
            let file = chance.below(step < 1_000 ? min(files, 4) : files)
            let bytes = 1 + chance.below(1 << 20)
            kept[file] += bytes
            written += bytes
            if SessionEndpoint.isTooMuch(kept[file], among: kept) { (kept[file], flushes) = (0, flushes + 1) }
            #expect(kept[file] <= SessionEndpoint.unflushedLimit)
            #expect(kept.reduce(0, +) <= SessionEndpoint.unflushedLimitOfAll)
        }
        // One that is written alone is flushed as seldom as ever.
        if files == 1 { #expect(flushes <= written / SessionEndpoint.unflushedLimit) }
    }
}
