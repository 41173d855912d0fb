import Foundation

/// How many files a process may have open. What is raised here holds for the processes started later.
package enum OpenFileLimit {
    /// Raises the soft limit towards `wanted`, up to the hard limit, and returns it. A server must do that itself: systemd and
    /// containerd start processes with a soft limit of 1,024.
    @discardableResult
    package static func raise(to wanted: Int = 1 << 20) -> Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 0 }
        if limit.rlim_cur < rlim_t(wanted) {
            limit.rlim_cur = min(rlim_t(wanted), limit.rlim_max)
            _ = setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
            _ = getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        }
        return Int(clamping: limit.rlim_cur)
    }
}
