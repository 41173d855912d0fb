import Console
import Foundation
import MountHost

/// A cgroup for the mount processes, outside the mounter's container. The runtime kills every process of a container's cgroup when the
/// container ends.
struct ControlGroups: Sendable {
    private static let name = "atoll-csi"

    /// cgroup v2 has one, and v1 several.
    private let hierarchies: [String]

    /// `root` is the machine's /sys/fs/cgroup.
    init(root: String) throws {
        let candidates = LocalFiles.exists(root + "/cgroup.procs") ? [root] : try LocalFiles.names(root, "csi").map { "\(root)/\($0)" }
        hierarchies = Set(candidates.filter { LocalFiles.exists($0 + "/cgroup.procs") }.map { MountPoint($0).path }).sorted()
        let hint = "set the chart's value keepMounts to false"
        guard !hierarchies.isEmpty else { throw CommandFailure("csi mounter", root, "it has no cgroups", hint: hint) }
        for hierarchy in hierarchies where !Self.create(in: hierarchy) {
            throw CommandFailure("csi mounter", "\(hierarchy)/\(Self.name)", "cannot create the cgroup: \(MountPoint.words)", hint: hint)
        }
    }

    /// On cgroup v1, systemd can remove an empty cgroup at any time, so this creates it again.
    func adopt(_ process: Int32) throws {
        for hierarchy in hierarchies {
            let directory = "\(hierarchy)/\(Self.name)"
            let isMoved = (0..<3).contains { _ in Self.create(in: hierarchy) && Self.write("\(process)", to: directory + "/cgroup.procs") }
            guard isMoved else {
                throw RPCError(.internal, "cannot move the mount process to the cgroup \(directory): \(MountPoint.words)")
            }
        }
    }

    /// Returns false with errno set if it cannot.
    private static func create(in hierarchy: String) -> Bool {
        guard mkdir("\(hierarchy)/\(name)", 0o755) == 0 || errno == EEXIST else { return false }
        // In v1, a new cpuset has no processors, and accepts no process.
        for file in ["cpuset.cpus", "cpuset.mems"] {
            if let value = try? LocalFiles.text("\(hierarchy)/\(file)") { _ = write(value, to: "\(hierarchy)/\(name)/\(file)") }
        }
        return true
    }

    private static func write(_ text: String, to path: String) -> Bool {
        let file = open(path, O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { close(file) }
        return Foundation.write(file, text, text.utf8.count) >= 0
    }
}
