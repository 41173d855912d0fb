import Glibc

/// The memory that this process may use: the machine's, or less if a cgroup or `ATOLL_MEMORY_BYTES` limits it.
enum MemoryLimit {
    /// Memory budgeted for each file: its metadata, with a share of old versions, the retained log and everything else in the process.
    private static let bytesPerFile: UInt64 = 1_024
    /// The peak for each file while one commit adds them all, and the peak of the largest commit that the log accepts.
    private static let peakBytesPerFile: UInt64 = 3_072
    private static let largestCommitBytes: UInt64 = 4 << 30

    /// 0, for no limit, if the memory cannot be determined.
    static func defaultFileLimit() -> UInt64 {
        let pages = UInt64(clamping: sysconf(Int32(_SC_PHYS_PAGES)))
        let machine = pages * UInt64(clamping: sysconf(Int32(_SC_PAGESIZE)))
        // A container's memory request appears in no cgroup limit.
        let declared = getenv("ATOLL_MEMORY_BYTES").flatMap { UInt64(String(cString: $0)) } ?? 0
        return fileLimit(memory: min(machine, declared > 0 ? declared : .max, ofCgroups(read: text) ?? .max))
    }

    /// Leaves enough memory to commit either all files at once, or as many as one commit can hold.
    static func fileLimit(memory: UInt64) -> UInt64 {
        max(memory / peakBytesPerFile, (memory - min(memory, largestCommitBytes)) / bytesPerFile)
    }

    /// The lowest limit of this process's cgroup and its ancestors, in cgroup v2 or v1. `read` returns the text of a file.
    static func ofCgroups(read: (String) -> String?) -> UInt64? {
        var limits: [UInt64] = []
        for line in (read("/proc/self/cgroup") ?? "").split(separator: "\n") {
            // hierarchy:controllers:path; v2 lists no controllers.
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3, fields[1].isEmpty || fields[1].split(separator: ",").contains("memory") else { continue }
            let root = fields[1].isEmpty ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory"
            let file = fields[1].isEmpty ? "memory.max" : "memory.limit_in_bytes"
            let names: [String] = fields[2].split(separator: "/").map { String($0) }
            // The root counts too: in a container it is the container's own cgroup.
            for depth in 0...names.count {
                let parts: [String] = [root] + Array(names.prefix(depth)) + [file]
                let value = read(parts.joined(separator: "/"))?.split(separator: "\n").first
                if let value, let limit = UInt64(value) { limits.append(limit) }
            }
        }
        return limits.min()
    }

    private static func text(_ path: String) -> String? {
        guard let file = fopen(path, "re") else { return nil }
        defer { fclose(file) }
        var buffer = [UInt8](repeating: 0, count: 65_536)
        let count = Int(fread(&buffer, 1, 65_536, file))
        return String(decoding: buffer[..<count], as: UTF8.self)
    }
}
