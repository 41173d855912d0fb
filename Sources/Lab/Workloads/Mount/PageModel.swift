internal import FileAPI
internal import Primitives

/// The cached content of one file, and the reads that the kernel and the mount make ahead of a program. Nothing is evicted.
struct PageModel: Sendable {
    /// The units of the mount's cache and of its requests (`ContentCache` in FUSEMount).
    static let (block, request): (UInt64, UInt64) = (64 << 10, 1 << 20)

    /// The change attribute that the content belongs to.
    let change: UInt64?
    var ahead = ReadAhead()
    /// True for a block that has arrived, false for one in flight.
    private var blocks: [UInt64: Bool] = [:]  // looked up only
    /// The end of the kernel's own readahead.
    private var kernelEnd: UInt64 = 0
    /// The last short read, which is asked for again until it has arrived.
    private var followed: Range<UInt64>?

    init(change: UInt64? = nil) { self.change = change }

    private static func indices(_ range: Range<UInt64>) -> Range<UInt64> {
        range.lowerBound / block..<(range.upperBound + block - 1) / block
    }

    func has(_ range: Range<UInt64>) -> Bool { Self.indices(range).allSatisfy { blocks[$0] == true } }

    mutating func settle(_ range: Range<UInt64>, arrived: Bool) {
        for index in Self.indices(range) { blocks[index] = arrived ? true : nil }
    }

    /// The requests that a program's read causes. From the second long read on, the kernel stays one request ahead.
    mutating func requests(for range: Range<UInt64>, size: UInt64) -> [Range<UInt64>] {
        var end = range.upperBound
        if UInt64(range.count) < Self.request, exchange(&followed, with: range) != range {
            let window = ahead.follow(range)
            if !window.isEmpty { end = (window.upperBound + Self.request - 1) / Self.request * Self.request }
        }
        // After a seek backwards, the kernel starts its readahead again.
        if kernelEnd > range.upperBound + 2 * Self.request { kernelEnd = 0 }
        while UInt64(range.count) >= Self.request, kernelEnd < min(size, range.upperBound + min(range.lowerBound, Self.request)) {
            let start = max(kernelEnd, range.lowerBound)
            kernelEnd = start + Self.request
            end = (ahead.follow(start..<kernelEnd).upperBound + Self.request - 1) / Self.request * Self.request
        }
        var requests: [Range<UInt64>] = []
        for index in Self.indices(range.lowerBound..<min(end, size)) where blocks[index] == nil {
            blocks[index] = false
            let start = index * Self.block
            let joins = requests.last?.upperBound == start && start % Self.request != 0
            requests.append((joins ? requests.removeLast().lowerBound : start)..<start + Self.block)
        }
        return requests
    }
}
