import CLinux
import Foundation

/// How a node wants its memory from the C library (mallopt(3)).
enum Allocator {
    /// Requests, replies and chunks of up to 1 MiB come and go all the time. As it comes, the library has the system map and unmap many of
    /// them, and each of their pages is cleared and faulted in anew. What is kept for the next ones is
    /// bounded for each arena, and there are as many of those as threads can run at once.
    static func keepBuffers() {
        atoll_keep_buffers(4 << 20, 16 << 20, Int32(clamping: ProcessInfo.processInfo.activeProcessorCount))
    }
}
