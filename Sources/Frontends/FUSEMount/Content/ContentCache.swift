import FileAPI
import NIOCore
import Primitives
import Synchronization

/// Content of files as nodes gave it, in blocks: what the kernel will ask for next, and what it has let go of. It is as new
/// as the kernel's own pages: where those are not the file any more, nothing of this is found either (`Node.content`).
/// Bounded for the whole mount; the least recently used go first, but what programs are about to read goes last.
final class ContentCache: Sendable {
    static let block = 64 << 10
    /// Blocks that a node is asked for at once: 1 MiB.
    static let run = 16
    static let limit = 64 << 20
    /// Blocks on their way, of all files, beyond which nothing more is asked for ahead of programs: 48 MiB.
    static let comingLimit = aheadLimit / block
    /// Bytes ahead of all programs together, here or on their way: more would have to go before they are read.
    static let aheadLimit = 48 << 20
    /// Open files whose windows are known, and for how many answers after their last read.
    fileprivate static let (windowLimit, windowAge): (Int, UInt64) = (64, 256)

    /// One state of one file's content.
    struct Content: Hashable, Sendable {
        let node: UInt64
        let state: UInt64
    }

    /// Blocks that whoever has this must ask for, and `end`.
    struct Request: Sendable {
        let content: Content
        let blocks: Range<Int>
        fileprivate let flight = Flight()

        var offset: UInt64 { UInt64(blocks.lowerBound * ContentCache.block) }
        var length: UInt32 { UInt32(blocks.count * ContentCache.block) }
    }

    enum Found {
        /// As far as the file has them.
        case here([ByteBuffer])
        /// Somebody asks for the next of them.
        case coming(Flight)
        case missing(Request)
    }

    fileprivate struct Place: Hashable {
        let content: Content
        let index: Int
    }
    fileprivate enum Block {
        case coming(Flight)
        case here(ByteBuffer, used: UInt64)
    }
    /// The bytes that the reader of an open file would like to have ahead of it.
    fileprivate struct Window {
        let content: Content
        let range: Range<Int>
        let used: UInt64
    }
    fileprivate struct State {
        var windows = LRUTable<UInt64, Window>()
        var blocks = LRUTable<Place, Block>()
        var bytes = 0
        /// Blocks that are on their way.
        var coming = 0
        /// Counts answers: what was used since which one.
        var clock: UInt64 = 0
        var credit = PrefetchCredit(initial: Int(ReadAhead.standard), limit: ContentCache.aheadLimit)
    }
    private let state = Mutex(State())

    /// What `find` gives where all of it is here; nil where something is missing, which nobody is told to ask for then.
    func kept(_ content: Content, _ range: Range<Int>) -> [ByteBuffer]? {
        state.withLock { state in
            let isHere = (range.lowerBound / Self.block...max(range.lowerBound, range.upperBound - 1) / Self.block).allSatisfy { index in
                if case .here? = state.blocks[Place(content: content, index: index)] { true } else { false }
            }
            // Under one lock: after an eviction, `find` would begin a request that no caller ends.
            guard isHere, case .here(let pieces) = Self.find(content, range, false, in: &state) else { return nil }
            state.credit.earn(hit: range.count)
            return pieces
        }
    }

    /// Accounts for a read of a file of `size` bytes. Returns false if the credit does not cover rounding it to whole blocks: the caller
    /// then fetches exactly that range, and nothing is cached.
    func admit(_ content: Content, _ wanted: Range<Int>, size: Int) -> Bool {
        let range = wanted.clamped(to: 0..<max(size, wanted.lowerBound))
        return state.withLock { state in
            var (missed, rounding) = (0, 0)
            for start in stride(from: range.lowerBound / Self.block * Self.block, to: range.upperBound, by: Self.block)
            where state.blocks[Place(content: content, index: start / Self.block)] == nil {
                let block = start..<max(start, min(start + Self.block, size))
                let needed = range.clamped(to: block).count
                (missed, rounding) = (missed + needed, rounding + block.count - needed)
            }
            let isAdmitted = state.credit.spend(rounding)
            state.credit.earn(hit: isAdmitted ? range.count - missed : 0, missed: missed)
            return isAdmitted
        }
    }

    /// With `extendsSequentialReads`, a missing block that follows a cached one is requested with a whole run.
    func find(_ content: Content, _ range: Range<Int>, extendsSequentialReads: Bool = false) -> Found {
        state.withLock { Self.find(content, range, extendsSequentialReads, in: &$0) }
    }

    private static func find(_ content: Content, _ range: Range<Int>, _ extendsSequentialReads: Bool, in state: inout State) -> Found {
        var pieces: [ByteBuffer] = []
        var index = range.lowerBound / Self.block
        while index * Self.block < range.upperBound {
            let place = Place(content: content, index: index)
            switch state.blocks[place] {
            case .here(let bytes, _)?:
                state.blocks.insert(place, .here(bytes, used: state.clock))
                let begin = max(0, range.lowerBound - index * Self.block)
                let end = min(bytes.readableBytes, range.upperBound - index * Self.block)
                if begin < end, let piece = bytes.getSlice(at: bytes.readerIndex + begin, length: end - begin) { pieces.append(piece) }
                // The file ends here.
                guard bytes.readableBytes == Self.block else { return .here(pieces) }
            case .coming(let flight)?: return .coming(flight)
            case nil:
                let extends = extendsSequentialReads && state.blocks[Place(content: content, index: index - 1)] != nil
                let end = extends ? index + Self.run : (range.upperBound + Self.block - 1) / Self.block
                return .missing(state.ask(content, index..<end))
            }
            index += 1
        }
        return .here(pieces)
    }

    /// What has to be asked for so that all of a range is on its way: by whole runs, as far as a file of that size has them, so
    /// that there are few requests. Where several open files are read in order, each gets its share of the range only. The
    /// credit may cut it shorter still.
    func missing(_ content: Content, _ wanted: Range<Int>, size: Int, of open: UInt64) -> [Request] {
        state.withLock { state in
            guard !wanted.isEmpty, wanted.lowerBound < size else {
                state.windows[open] = nil
                return []
            }
            let range = state.share(of: Window(content: content, range: wanted, used: state.clock), open)
            let (begin, end) = (range.lowerBound / Self.block, (size + Self.block - 1) / Self.block)
            return stride(from: begin / Self.run * Self.run, to: (range.upperBound + Self.block - 1) / Self.block, by: Self.run).compactMap
            {
                first in
                guard state.coming < Self.comingLimit else { return nil }
                let blocks = max(first, begin)..<max(first, begin, min(first + Self.run, end))
                guard let missing = blocks.first(where: { state.blocks[Place(content: content, index: $0)] == nil }) else { return nil }
                let affordable = (missing..<blocks.upperBound).prefix(state.credit.bytes / Self.block)
                guard !affordable.isEmpty else { return nil }
                let request = state.ask(content, affordable)
                _ = state.credit.spend(min(Int(request.length), size - Int(request.offset)))
                return request
            }
        }
    }

    /// `bytes` is what the file has from the request's offset on; nil where that could not be had.
    func end(_ request: Request, _ bytes: ByteBuffer?) {
        state.withLock { state in
            state.clock += 1
            while let (open, window) = state.windows.oldest, window.used + Self.windowAge < state.clock { state.windows.remove(open) }
            state.coming -= request.blocks.count
            for index in request.blocks {
                let place = Place(content: request.content, index: index)
                guard let bytes else {
                    state.blocks[place] = nil
                    continue
                }
                let begin = min(bytes.readableBytes, (index - request.blocks.lowerBound) * Self.block)
                let piece = bytes.getSlice(at: bytes.readerIndex + begin, length: min(Self.block, bytes.readableBytes - begin))
                state.blocks.insert(place, .here(piece ?? ByteBuffer(), used: state.clock))
                state.bytes += Self.block
            }
            if state.bytes > Self.limit { state.shrink() }
        }
        request.flight.end()
    }

    /// Blocks, the short ones at the ends of files as if they were whole.
    var bytes: Int { state.withLock { $0.bytes } }
}

extension ContentCache.State {
    /// From the first of `wanted` on, as far as nobody else asks and one request goes.
    mutating func ask(_ content: ContentCache.Content, _ wanted: Range<Int>) -> ContentCache.Request {
        var end = wanted.lowerBound
        while end < min(wanted.upperBound, wanted.lowerBound + ContentCache.run),
            blocks[ContentCache.Place(content: content, index: end)] == nil
        { end += 1 }
        let request = ContentCache.Request(content: content, blocks: wanted.lowerBound..<end)
        for index in request.blocks { blocks[ContentCache.Place(content: content, index: index)] = .coming(request.flight) }
        coming += request.blocks.count
        return request
    }

    /// Notes a window; as much of it as fits beside the others.
    mutating func share(of window: ContentCache.Window, _ open: UInt64) -> Range<Int> {
        windows.insert(open, window)
        if windows.count > ContentCache.windowLimit, let oldest = windows.oldest { windows.remove(oldest.key) }
        let total = windows.reduce(0) { $0 + $1.value.range.count }
        guard total > ContentCache.aheadLimit else { return window.range }
        // Less a run, since whole ones are asked for.
        return window.range.prefix(max(1, window.range.count * ContentCache.aheadLimit / total - ContentCache.run * ContentCache.block))
    }

    /// A quarter goes at once: then it need not be looked for each time. What came ahead of a program is older than what that has read
    /// since, and yet needed sooner: it goes only where nothing else is left.
    mutating func shrink() {
        let ahead = Dictionary(grouping: windows.map(\.value), by: \.content)
        let known = blocks.compactMap { place, block -> (place: ContentCache.Place, isNeeded: Bool)? in
            guard case .here(_, let used) = block else { return nil }
            // A run more at either end: the read that is being answered, and the rest of the last request.
            let near = (place.index - ContentCache.run) * ContentCache.block..<(place.index + 1 + ContentCache.run) * ContentCache.block
            // Whoever asked for what has just come has not seen it yet.
            return (place, used == clock || ahead[place.content, default: []].contains { $0.range.overlaps(near) })
        }
        for (place, isNeeded) in known.filter({ !$0.isNeeded }) + known.filter(\.isNeeded) {
            guard bytes > (isNeeded ? ContentCache.limit : ContentCache.limit / 4 * 3) else { return }
            blocks[place] = nil
            bytes -= ContentCache.block
        }
    }
}
