import Console
import Foundation
import MountHost

/// A cgroup for the mount processes, outside the mounter's container. The runtime kills every process of a container's cgroup when the
/// container ends.
struct ControlGroups: Sendable {
    private static let name = "atoll-csi"

    /// One for each hierarchy: cgroup v2 has one, and v1 several.
    private let directories: [String]

    /// `root` is the machine's /sys/fs/cgroup.
    init(root: String) throws {
        let candidates = LocalFiles.exists(root + "/cgroup.procs") ? [root] : try LocalFiles.names(root, "csi").map { "\(root)/\($0)" }
        let hierarchies = Set(candidates.filter { LocalFiles.exists($0 + "/cgroup.procs") }.map { MountPoint($0).path }).sorted()
        let hint = "set the chart's value keepMounts to false"
        guard !hierarchies.isEmpty else { throw CommandFailure("csi mounter", root, "it has no cgroups", hint: hint) }
        directories = hierarchies.map { "\($0)/\(Self.name)" }
        for (hierarchy, directory) in zip(hierarchies, directories) {
            guard mkdir(directory, 0o755) == 0 || errno == EEXIST else {
                throw CommandFailure("csi mounter", directory, "cannot create the cgroup: \(MountPoint.words)", hint: hint)
            }
            // In v1, a new cpuset has no processors, and accepts no process.
            for file in ["cpuset.cpus", "cpuset.mems"] {
                if let value = try? LocalFiles.text("\(hierarchy)/\(file)") { _ = Self.write(value, to: "\(directory)/\(file)") }
            }
        }
    }

    func adopt(_ process: Int32) throws {
        for directory in directories where !Self.write("\(process)", to: directory + "/cgroup.procs") {
            throw RPCError(.internal, "cannot move the mount process to the cgroup \(directory): \(MountPoint.words)")
        }
    }

    private static func write(_ text: String, to path: String) -> Bool {
        let file = open(path, O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { close(file) }
        return Foundation.write(file, text, text.utf8.count) >= 0
    }
}
