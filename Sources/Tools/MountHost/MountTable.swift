/// The mounts that a process sees (proc_pid_mountinfo(5)).
package struct MountTable: Sendable {
    package struct Entry: Sendable {
        /// `0:52`
        package let device: String
        /// The directory of the file system that is mounted: `/`, except in some bind mounts.
        package let root: String
        /// Relative to the process's root directory.
        package let path: String
        /// The flag of this mount, not that of its file system.
        package let isReadOnly: Bool
        /// Whether mounts elsewhere propagate to it.
        package let receivesMounts: Bool
    }

    package let entries: [Entry]

    /// Nil if the process has ended.
    package init?(of process: String) {
        guard let table = MountPoint.table(of: process) else { return nil }
        entries = String(decoding: table, as: UTF8.self).split(separator: "\n").compactMap { line in
            let fields = line.split(separator: " ").prefix { $0 != "-" }
            guard fields.count > 5 else { return nil }
            return Entry(
                device: String(fields[2]), root: MountPoint.unescaped(fields[3]), path: MountPoint.unescaped(fields[4]),
                isReadOnly: fields[5].split(separator: ",").contains("ro"),
                receivesMounts: fields.dropFirst(6).contains { $0.hasPrefix("master:") || $0.hasPrefix("shared:") })
        }
    }
}
