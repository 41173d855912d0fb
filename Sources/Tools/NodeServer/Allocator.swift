import CLinux
import Foundation

/// How a node wants its memory from the C library (mallopt(3)).
enum Allocator {
    /// Keeps buffers of up to 4 MiB in the heap. By default the library maps and unmaps many of them, and the kernel clears each page
    /// again. Each arena keeps a bounded amount for reuse, and there is one arena per processor.
    static func keepBuffers() {
        atoll_keep_buffers(8 << 20, 16 << 20, Int32(clamping: ProcessInfo.processInfo.activeProcessorCount))
    }

    /// By itself the library shrinks a heap only at its end, so the memory that one large commit needed would stay resident for ever.
    /// Trimming blocks allocations, for a fraction of a second after such a commit, so it waits until the node is nearly idle.
    static func releaseFreePagesWhenIdle() {
        Thread.detachNewThread {
            var trimmedAt: Double = 0
            while true {
                let before = processorSeconds
                Thread.sleep(forTimeInterval: 5)
                let now = processorSeconds
                guard now - before < 1, now - trimmedAt > 1 else { continue }
                atoll_release_free_pages(16 << 20)
                trimmedAt = processorSeconds
            }
        }
    }

    /// The processor time that this process has used.
    private static var processorSeconds: Double { Double(clock()) / 1_000_000 }
}
