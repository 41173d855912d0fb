import Console
import Foundation

/// The program's own instructions in huge pages (docs/internals/architecture.md#threads).
enum ProgramText {
    /// MADV_COLLAPSE (madvise(2)), which Glibc's module does not show.
    private static let collapse: Int32 = 25

    /// Reads what is not in memory yet, so that it takes a while. Where the kernel can not do it, all stays as it is.
    static func useHugePages() {
        guard let maps = try? LocalFiles.text("/proc/self/maps") else { return }
        let program = Executable.path
        for line in maps.split(separator: "\n") {
            // proc_pid_maps(5): addresses, permissions, offset, device, inode, path.
            let words = line.split(separator: " ", maxSplits: 5)
            guard words.count == 6, words[1] == "r-xp" else { continue }
            let path = words[5].drop { $0 == " " }
            guard path == program || path.hasSuffix("/libswiftCore.so") else { continue }
            let ends = words[0].split(separator: "-").compactMap { UInt($0, radix: 16) }
            guard ends.count == 2, let start = UnsafeMutableRawPointer(bitPattern: ends[0]) else { continue }
            madvise(start, Int(ends[1] - ends[0]), collapse)
        }
    }
}
