import Dispatch
import Glibc
import Storage
import Synchronization

/// Measures this node's share of the free memory every second.
///
/// The machine and each cgroup with a limit are pools. The nodes in a pool share what is free in it equally, because they may all apply
/// the same large commit at once. The page cache counts as free.
final class MemoryMeter: Sendable {
    struct Pool: Equatable {
        /// Empty for the machine.
        let cgroup: String
        let total: UInt64
        let free: UInt64
    }

    /// Measurements between two searches for other nodes.
    private static let searchPeriod = 10

    private let spare = Atomic<UInt64>(.max)
    private nonisolated(unsafe) let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "atoll.memory"))

    init() { timer.activate() }

    /// Nil before the first measurement.
    var spareBytes: UInt64? { Optional(spare.load(ordering: .relaxed)).flatMap { $0 == .max ? nil : $0 } }
    var hasSpare: Bool { spareBytes != 0 }

    func start(report: @escaping @Sendable (UInt64) -> Void) {
        nonisolated(unsafe) var (count, neighbours) = (0, [[String]]())
        timer.setEventHandler { [weak self] in
            if count % Self.searchPeriod == 0 {
                let processes = ((try? POSIXFileSystem().names("/proc")) ?? []).filter { Int($0) != nil && $0 != "\(getpid())" }
                neighbours = Self.otherNodes(among: processes, read: MemoryLimit.text)
            }
            count += 1
            guard let share = Self.share(of: Self.pools(read: MemoryLimit.text), neighbours: neighbours) else { return }
            self?.spare.store(share, ordering: .relaxed)
            report(share)
        }
        timer.schedule(deadline: .now(), repeating: .seconds(1), leeway: .milliseconds(200))
    }

    func stop() { timer.cancel() }

    /// `neighbours` has the limited cgroups of each other node. A pool keeps a sixteenth, and at most 1 GiB, for everything else.
    static func share(of pools: [Pool], neighbours: [[String]]) -> UInt64? {
        pools.map { pool in
            let nodes = 1 + neighbours.count { pool.cgroup.isEmpty || $0.contains(pool.cgroup) }
            return (pool.free - min(pool.free, pool.total / 16, 1 << 30)) / UInt64(nodes)
        }.min()
    }

    static func pools(read: (String) -> String?) -> [Pool] {
        func number(_ key: String, in text: String?) -> UInt64? {
            let line = text?.utf8.split(separator: UInt8(ascii: "\n")).first { $0.starts(with: (key + " ").utf8) }
            return line?.split(separator: UInt8(ascii: " ")).dropFirst().first.flatMap { UInt64(Substring($0)) }
        }
        let machine = read("/proc/meminfo")
        guard let total = number("MemTotal:", in: machine), let free = number("MemAvailable:", in: machine) else { return [] }
        var pools = [Pool(cgroup: "", total: total << 10, free: free << 10)]
        for (directory, limit, isV2) in MemoryLimit.cgroups(read: read) where limit < total << 10 {
            let usage = read(directory + (isV2 ? "/memory.current" : "/memory.usage_in_bytes"))?.split(separator: "\n").first
            guard let used = usage.flatMap({ UInt64($0) }) else { continue }
            let statistics = read(directory + "/memory.stat")
            let keys = isV2 ? ["inactive_file", "active_file", "slab_reclaimable"] : ["total_inactive_file", "total_active_file"]
            let cache = keys.reduce(0) { $0 + (number($1, in: statistics) ?? 0) }
            pools.append(Pool(cgroup: directory, total: limit, free: limit - min(limit, used - min(used, cache))))
        }
        return pools
    }

    /// The limited cgroups of each process that has this one's name and runs `node`.
    static func otherNodes(among processes: [String], read: (String) -> String?) -> [[String]] {
        guard let name = read("/proc/self/comm") else { return [] }
        return processes.filter { process in
            read("/proc/\(process)/comm") == name && read("/proc/\(process)/cmdline")?.split(separator: "\0").dropFirst().first == "node"
        }.map { MemoryLimit.cgroups(of: $0, read: read).map(\.directory) }
    }
}
