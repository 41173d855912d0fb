import Console
import Foundation

/// Counts how often a disk is told to write its cache out. What a server has merely written to such a disk is lost with the power, so that this
/// shows what its answers are worth, whatever its settings say.
struct DiskFlushes: Sendable {
    private let statistics: String

    /// Of the disk that `path` lies on; nil where that is not known, or has no cache that could be lost.
    init?(of path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        // makedev(3).
        let number = UInt64(status.st_dev)
        var disk = "/sys/dev/block/\(number >> 8 & 0xfff):\(number & 0xff | number >> 12 & 0xffff_ff00)"
        if LocalFiles.exists(disk + "/partition") { disk += "/.." }
        guard (try? LocalFiles.text(disk + "/queue/write_cache"))?.hasPrefix("write back") == true else { return nil }
        statistics = disk + "/stat"
        // Disks that lie on others count none themselves.
        guard count > 0 else { return nil }
    }

    /// So far, by all programs: the 16th field (the kernel's Documentation/block/stat.rst).
    var count: Int {
        let fields = ((try? LocalFiles.text(statistics)) ?? "").split(whereSeparator: \.isWhitespace)
        return fields.count > 15 ? Int(fields[15]) ?? 0 : 0
    }
}
