import NodeCore
import Primitives

/// The capacity of a disk for chunks, and when its node is told how much is free. The log and the snapshots use a reserve.
struct DiskSpace {
    /// As on a live node, in nanoseconds.
    private static let reportInterval: Int64 = 30_000_000_000

    private(set) var capacity: UInt64
    private var nextReport: Int64 = 0
    private var isShort = false

    init(capacity: UInt64) { self.capacity = capacity }

    /// Returns true once per interval, and after a restart or an enlargement.
    mutating func takeReport(at now: Int64) -> Bool {
        guard now >= nextReport else { return false }
        nextReport = now + Self.reportInterval
        return true
    }

    mutating func requestReport() { nextReport = 0 }

    /// The first refusal of a shortage is reported early.
    mutating func admit(_ bytes: UInt64, used: UInt64) -> Bool {
        let fits = used + bytes <= capacity
        if !fits, !isShort { requestReport() }
        isShort = !fits
        return fits
    }

    mutating func enlarge() {
        capacity = max(capacity, 1 << 40)
        requestReport()
    }
}

extension World {
    private func usedBytes(on node: Int) -> UInt64 { hosts[node].disk.stored.reduce(0) { $0 + (contents[$1]?.length ?? 0) } }

    /// Whether the disk has space for more chunks. Writes in flight may overfill it.
    func hasSpace(for bytes: @autoclosure () -> UInt64, on node: Int) -> Bool {
        guard hosts[node].space != nil else { return true }
        let (wanted, used) = (bytes(), usedBytes(on: node))
        return wanted == 0 || hosts[node].space?.admit(wanted, used: used) == true
    }

    mutating func reportSpaceIfDue(on node: Int) {
        guard hosts[node].space?.takeReport(at: now) == true, let capacity = hosts[node].space?.capacity else { return }
        complete(.disk(capacity: capacity, free: capacity - min(capacity, usedBytes(on: node))), node, after: 0)
    }
}
