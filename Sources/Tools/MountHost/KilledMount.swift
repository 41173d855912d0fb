import CFuse
import Console
import FUSEMount
import Foundation
import LocalCluster

/// A killed mount cannot exit while one of its threads invalidates pages that wait for a reply from that mount. The thread keeps
/// /dev/fuse open, so the kernel does not abort the requests, and the mount's programs cannot be killed either.
enum KilledMount {
    /// Aborts the FUSE connection of a mount in that state, which lets it exit. Returns whether it has done so.
    @discardableResult
    static func release(_ record: MountRecord?) -> Bool {
        guard let record, let connection = record.device?.split(separator: ":").last.flatMap({ UInt32($0) }), isStuck(record) else {
            return false
        }
        // A thread that is only exiting is gone by then. One that stays keeps the device number from being reused.
        usleep(200_000)
        guard isStuck(record) else { return false }
        var file = open("/sys/fs/fuse/connections/\(connection)/abort", O_WRONLY | O_CLOEXEC)
        if file < 0, case let control = atoll_open_fuse_control(), control >= 0 {
            file = openat(control, "\(connection)/abort", O_WRONLY | O_CLOEXEC)
            close(control)
        }
        guard file >= 0 else { return false }
        defer { close(file) }
        guard write(file, "1", 1) == 1 else { return false }
        for _ in 0..<200 where record.process.state != .gone { usleep(10_000) }
        return true
    }

    private static func isStuck(_ record: MountRecord) -> Bool {
        let process = "/proc/\(record.owner.pid)"
        guard record.process.state != .gone, (try? LocalFiles.text(process + "/status"))?.contains("State:\tZ") == true else {
            return false
        }
        return ((try? FileManager.default.contentsOfDirectory(atPath: process + "/task")) ?? []).contains { thread in
            (try? LocalFiles.text("\(process)/task/\(thread)/comm")) == FUSESession.invalidatingThreadName + "\n"
        }
    }
}
