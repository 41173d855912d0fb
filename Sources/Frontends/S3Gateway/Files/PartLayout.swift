/// The sizes of an object's parts, as runs of equal parts. Reads number them from 1 without gaps.
struct PartLayout: Sendable {
    /// With this many runs, the record still fits into an extended attribute.
    private static let runLimit = 2_000

    private var runs: [(size: UInt64, count: Int)] = []

    /// Nil if the sizes vary too much to be stored. An empty last part is omitted, because no byte range describes it.
    init?(_ sizes: [UInt64]) {
        for size in sizes where size > 0 {
            if runs.last?.size == size { runs[runs.count - 1].count += 1 } else { runs.append((size, 1)) }
        }
        guard (1...Self.runLimit).contains(runs.count) else { return nil }
    }

    /// Nil unless the parts add up to `total`.
    init?(stored: String, total: UInt64) {
        for run in stored.split(separator: " ").prefix(Self.runLimit) {
            let (first, second) = S3Request.cut(String(run), at: "x")
            guard let size = UInt64(first), (1...S3Request.sizeLimit).contains(size), let count = Int(second),
                Upload.partNumbers.contains(count)
            else { return nil }
            runs.append((size, count))
        }
        guard total > 0, range(ofPart: count)?.upperBound == total else { return nil }
    }

    var stored: String { runs.map { "\($0.size)x\($0.count)" }.joined(separator: " ") }
    var count: Int { runs.reduce(0) { $0 + $1.count } }

    func range(ofPart number: Int) -> Range<UInt64>? {
        var (index, start) = (number - 1, UInt64(0))
        for run in runs {
            start += UInt64(min(index, run.count)) * run.size
            if index < run.count { return start..<start + run.size }
            index -= run.count
        }
        return nil
    }
}
