import Glibc
import Primitives
import Synchronization

/// Reads with O_DIRECT, through aligned buffers that it reuses. On a fast disk a scan then costs less than filling the page cache, and
/// evicts nothing. Popular data and slow disks need the page cache, so this reader declines those.
/// Files larger than the record of recent reads, about 1 GiB, never become popular. Every new client reads them from a fast disk.
///
/// The copy out of the aligned buffer is unavoidable: O_DIRECT needs sector-aligned offsets and addresses, and packs align chunks
/// to 8 bytes.
final class UncachedReader: Sendable {
    /// A node has one data disk.
    static let shared = UncachedReader()
    /// A buffer is allocated only when all others are in use, and kept for each of up to 32 read threads.
    private static let (bufferBytes, idleBuffersMax) = (2 << 20, 32)

    /// Decides from the speed of recent reads whether the disk is fast.
    struct Gauge {
        private static let sampleBytes = 128 << 20
        /// The lowest average rate of single reads at which the disk counts as fast.
        private static let bytesPerSecondMin = 80e6
        /// A fast disk sustains that rate for this many reads at a time. With more, they share it.
        private static let parallelReads = 4
        private static let pause = Duration.seconds(300)

        private var sample: (bytes: Int, time: Duration) = (0, .zero)
        private var slowUntil: ContinuousClock.Instant?

        func isFast(at now: ContinuousClock.Instant) -> Bool { slowUntil.map { $0 <= now } ?? true }

        /// `inFlight` is the number of concurrent reads, including this one.
        mutating func record(_ bytes: Int, in time: Duration, inFlight: Int = 1, at now: ContinuousClock.Instant) {
            let share: Duration = time * Self.parallelReads / max(Self.parallelReads, inFlight)
            sample = (sample.bytes + bytes, sample.time + share)
            guard sample.bytes >= Self.sampleBytes else { return }
            if sample.time > .seconds(Double(sample.bytes) / Self.bytesPerSecondMin) { slowUntil = now + Self.pause }
            sample = (0, .zero)
        }
    }

    /// Counts the reads of the most recently read offsets. The parts of a chunk that spans two requests count separately.
    struct History {
        private static let placesMax = 4_096
        /// Data becomes popular after this many reads.
        private static let unpopularReadsMax = 2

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
            return count > Self.unpopularReadsMax
        }
    }

    private final class Buffer: @unchecked Sendable {
        let memory = UncachedBlocks.allocate(UncachedReader.bufferBytes)
        deinit { memory.deallocate() }
    }

    private let gauge = Mutex(Gauge())
    private let history = Mutex(History())
    private let idle = Mutex<[Buffer]>([])
    private let inFlight = Atomic<Int>(0)

    /// Fills `parts`, in order, from a descriptor with O_DIRECT. Returns false if the caller should use an ordinary read, also after
    /// any error.
    func read(_ descriptor: Int32, at offset: UInt64, scattering parts: [UnsafeMutableRawBufferPointer], pages: PageCacheProbe) -> Bool {
        let (lead, began) = (Int(offset % UInt64(UncachedBlocks.size)), ContinuousClock.now)
        let length: Int = parts.reduce(0) { $0 + $1.count }
        let count = (lead + length + UncachedBlocks.size - 1) / UncachedBlocks.size * UncachedBlocks.size
        guard count <= Self.bufferBytes, gauge.withLock({ $0.isFast(at: began) }), !pages.isCached(at: Int(offset) + length / 2),
            !history.withLock({ $0.count(descriptor, at: offset) })
        else { return false }
        let buffer = idle.withLock { $0.popLast() } ?? Buffer()
        defer { idle.withLock { if $0.count < Self.idleBuffersMax { $0.append(buffer) } } }
        let concurrent: Int = inFlight.add(1, ordering: .relaxed).newValue
        defer { inFlight.subtract(1, ordering: .relaxed) }
        guard pread(descriptor, buffer.memory.baseAddress, count, off_t(offset) - lead) >= lead + length else { return false }
        gauge.withLock { $0.record(count, in: .now - began, inFlight: concurrent, at: began) }
        var position: Int = lead
        for part in parts {
            part.copyMemory(from: UnsafeRawBufferPointer(rebasing: buffer.memory[position..<position + part.count]))
            position += part.count
        }
        return true
    }
}
