import Console

/// The file system that a benchmark writes to.
package struct BenchDisk: Sendable {
    /// `ext4 on /dev/sda1`
    package let name: String
    /// Set if results from this file system would mislead.
    package let warning: String?

    package init(containing path: String) {
        let mount = Self.mount(of: path)
        let name = "\(mount.type) on \(mount.device)"
        let isInMemory = mount.type == "tmpfs" || mount.type == "ramfs"
        self.name = name
        warning = isInMemory ? "\(name) is in memory, where fdatasync costs nothing; pass a directory on a disk with --scratch." : nil
    }

    package func warn() { if let warning { Terminal.error(warning) } }

    private static func mount(of path: String) -> (type: String, device: String) {
        var best = (point: "", type: "unknown file system", device: "unknown device")
        for line in ((try? LocalFiles.text("/proc/self/mounts")) ?? "").split(separator: "\n") {
            let fields = line.split(separator: " ").map(String.init)
            guard fields.count > 2, fields[1] == "/" || path == fields[1] || path.hasPrefix(fields[1] + "/"),
                fields[1].count >= best.point.count
            else { continue }
            best = (fields[1], fields[2], fields[0])
        }
        return (best.type, best.device)
    }
}
