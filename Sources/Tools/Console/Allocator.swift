import CLinux
import Foundation

/// Configures malloc for a node or mount (mallopt(3)).
package enum Allocator {
    /// Only the first call has an effect.
    package static func configure() { _ = configured }

    private static let configured: Void = {
        keepBuffers()
        releaseFreePagesWhenIdle()
    }()

    /// Keeps buffers of up to 4 MiB in the heap. By default the library maps and unmaps many of them, and the kernel clears each page
    /// again. Each arena keeps a bounded amount for reuse, and there is one arena per processor, up to eight.
    private static func keepBuffers() {
        let arenas = Int32(min(8, ProcessInfo.processInfo.activeProcessorCount))
        atoll_keep_buffers(8 << 20, (128 << 20) / arenas, arenas)
    }

    /// By itself the library shrinks a heap only at its end, so the memory that one large commit needed would stay resident for ever.
    /// Trimming blocks allocations, for a fraction of a second after such a commit, so it waits until the process is nearly idle.
    private static func releaseFreePagesWhenIdle() {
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
