import Glibc
import Primitives
import Synchronization

/// Reads with O_DIRECT, through aligned buffers that it reuses. On a fast disk a scan then costs less than filling the page cache, and
/// evicts nothing. Popular data and slow disks need the page cache, so this reader declines those.
/// Files larger than the record of recent reads, about 1 GiB, never become popular. Every new client reads them from a fast disk.
final class DirectReader: Sendable {
    /// A node has one data disk.
    static let shared = DirectReader()
    private static let (bufferBytes, idleBuffersMax) = (2 << 20, 8)

    /// Decides from the speed of recent reads whether the disk is fast.
    struct Gauge {
        private static let sampleBytes = 128 << 20
        /// The lowest average rate of single reads at which the disk counts as fast. Up to four reads run at a time.
        private static let bytesPerSecondMin = 80e6
        private static let pause = Duration.seconds(300)

        private var sample: (bytes: Int, time: Duration) = (0, .zero)
        private var slowUntil: ContinuousClock.Instant?

        func isFast(at now: ContinuousClock.Instant) -> Bool { slowUntil.map { $0 <= now } ?? true }

        mutating func record(_ bytes: Int, in time: Duration, at now: ContinuousClock.Instant) {
            sample = (sample.bytes + bytes, sample.time + time)
            guard sample.bytes >= Self.sampleBytes else { return }
            if sample.time > .seconds(Double(sample.bytes) / Self.bytesPerSecondMin) { slowUntil = now + Self.pause }
            sample = (0, .zero)
        }
    }

    /// Counts the reads of the most recently read places.
    struct History {
        private static let placesMax = 4_096
        /// One scan may read a chunk twice, if it spans two requests.
        private static let readsPerScan = 2

        private struct Place: Hashable {
            let descriptor: Int32
            let offset: UInt64
        }
        private var reads = LRUTable<Place, Int>()

        /// Counts a read, and returns whether the place is popular.
        mutating func count(_ descriptor: Int32, at offset: UInt64) -> Bool {
            let place = Place(descriptor: descriptor, offset: offset)
            let count = (reads[place] ?? 0) + 1
            reads.insert(place, count)
            if reads.count > Self.placesMax, let oldest = reads.oldest { reads.remove(oldest.key) }
            return count > Self.readsPerScan
        }
    }

    private final class Buffer: @unchecked Sendable {
        let memory = DirectBlocks.allocate(DirectReader.bufferBytes)
        deinit { memory.deallocate() }
    }

    private let gauge = Mutex(Gauge())
    private let history = Mutex(History())
    private let idle = Mutex<[Buffer]>([])

    /// Fills `out` from a descriptor with O_DIRECT. Returns false if the caller should use an ordinary read, also after any error.
    func read(_ descriptor: Int32, at offset: UInt64, into out: UnsafeMutableRawBufferPointer) -> Bool {
        let (lead, began) = (Int(offset % UInt64(DirectBlocks.size)), ContinuousClock.now)
        let count = (lead + out.count + DirectBlocks.size - 1) / DirectBlocks.size * DirectBlocks.size
        guard count <= Self.bufferBytes, gauge.withLock({ $0.isFast(at: began) }),
            !Self.isCached(descriptor, at: Int(offset) + out.count / 2), !history.withLock({ $0.count(descriptor, at: offset) })
        else { return false }
        let buffer = idle.withLock { $0.popLast() } ?? Buffer()
        defer { idle.withLock { if $0.count < Self.idleBuffersMax { $0.append(buffer) } } }
        guard pread(descriptor, buffer.memory.baseAddress, count, off_t(offset) - lead) >= lead + out.count else { return false }
        gauge.withLock { $0.record(count, in: .now - began, at: began) }
        out.copyMemory(from: UnsafeRawBufferPointer(rebasing: buffer.memory[lead..<lead + out.count]))
        return true
    }

    /// Whether the page cache has this byte; true if that cannot be determined. cachestat(2) would need Linux 6.5.
    private static func isCached(_ descriptor: Int32, at offset: Int) -> Bool {
        let page = mmap(nil, DirectBlocks.size, PROT_NONE, MAP_SHARED, descriptor, offset - offset % DirectBlocks.size)
        guard page != MAP_FAILED else { return true }
        defer { munmap(page, DirectBlocks.size) }
        var state: UInt8 = 1
        return mincore(page, DirectBlocks.size, &state) != 0 || state & 1 == 1
    }
}
