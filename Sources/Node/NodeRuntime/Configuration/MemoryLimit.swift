import Glibc
import NodeCore

/// The memory that this process may use: the machine's, or less if a cgroup or `ATOLL_MEMORY_BYTES` limits it.
enum MemoryLimit {
    /// 0 if it cannot be determined.
    static func bytes() -> UInt64 {
        let pages = UInt64(clamping: sysconf(Int32(_SC_PHYS_PAGES)))
        let machine = pages * UInt64(clamping: sysconf(Int32(_SC_PAGESIZE)))
        // A container's memory request appears in no cgroup limit.
        let declared = getenv("ATOLL_MEMORY_BYTES").flatMap { UInt64(String(cString: $0)) } ?? 0
        return min(machine, declared > 0 ? declared : .max, ofCgroups(read: text) ?? .max)
    }

    /// 0, for no limit, if the memory cannot be determined.
    static func defaultFileLimit() -> UInt64 { fileLimit(memory: bytes()) }

    static func fileLimit(memory: UInt64) -> UInt64 { MemoryBudget.storedFiles(in: memory) }

    /// The capacity of the cache of leaves: a quarter of the memory, and at most half of what is `available` to it, but at least 1 MiB.
    static func leafCacheBytes(memory: UInt64 = bytes(), available: UInt64 = .max) -> Int {
        Int(clamping: max(1 << 20, min(memory > 0 ? memory / 4 : .max, available / 2)))
    }

    /// The lowest limit of this process's cgroup and its ancestors, in cgroup v2 or v1. `read` returns the text of a file.
    static func ofCgroups(read: (String) -> String?) -> UInt64? { cgroups(read: read).map(\.limit).min() }

    /// The cgroups of a process that have a limit.
    static func cgroups(of process: String = "self", read: (String) -> String?) -> [(directory: String, limit: UInt64, isV2: Bool)] {
        var limited: [(directory: String, limit: UInt64, isV2: Bool)] = []
        for line in (read("/proc/\(process)/cgroup") ?? "").split(separator: "\n") {
            // hierarchy:controllers:path; v2 lists no controllers.
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3, fields[1].isEmpty || fields[1].split(separator: ",").contains("memory") else { continue }
            let root = fields[1].isEmpty ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory"
            let file = fields[1].isEmpty ? "memory.max" : "memory.limit_in_bytes"
            let names: [String] = fields[2].split(separator: "/").map { String($0) }
            // The root counts too: in a container it is the container's own cgroup.
            for depth in 0...names.count {
                let directory = ([root] + Array(names.prefix(depth))).joined(separator: "/")
                let value = read(directory + "/" + file)?.split(separator: "\n").first
                if let value, let limit = UInt64(value) { limited.append((directory, limit, fields[1].isEmpty)) }
            }
        }
        return limited
    }

    static func text(_ path: String) -> String? {
        guard let file = fopen(path, "re") else { return nil }
        defer { fclose(file) }
        return withUnsafeTemporaryAllocation(byteCount: 65_536, alignment: 1) { buffer in
            String(decoding: buffer[..<Int(fread(buffer.baseAddress, 1, buffer.count, file))], as: UTF8.self)
        }
    }
}
