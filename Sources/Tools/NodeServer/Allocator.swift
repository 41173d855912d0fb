import CLinux
import Foundation

/// How a node wants its memory from the C library (mallopt(3)).
enum Allocator {
    /// Requests, replies and frames of up to 4 MiB come and go all the time. As it comes, the library has the system map and unmap many of
    /// them, and each of their pages is cleared and faulted in anew. What is kept for the next ones is
    /// bounded for each arena, and there are as many of those as threads can run at once.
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
