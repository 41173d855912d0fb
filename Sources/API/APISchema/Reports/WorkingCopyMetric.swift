/// A volume for which a node's NFS server has a journal, as its metrics show it.
package struct WorkingCopyMetric: Sendable {
    private static let name = "atoll_nfs_working_copy_stalled"

    package let volume: String
    package let isStalled: Bool

    package static func all(in metrics: String) -> [WorkingCopyMetric] {
        metrics.split(separator: "\n").filter { $0.hasPrefix(name + "{") }.compactMap { line in
            let parts = line.split(separator: "\"")
            return parts.count == 3 ? WorkingCopyMetric(volume: String(parts[1]), isStalled: line.hasSuffix(" 1")) : nil
        }
    }
}
