import FileAPI

/// The open files of a volume's mount that still read an earlier version, because another client has rewritten, replaced or removed them.
package struct OutdatedFiles: Equatable, Sendable {
    package static let pathsMax = 20

    /// The first `pathsMax` in sorted order, relative to the mount point. Each is the last path that the file had on this mount.
    package let paths: [String]
    package let count: Int

    package init(paths: [String], count: Int) { (self.paths, self.count) = (paths, count) }
}

extension Commits {
    /// Complete once a reload or a move has returned. Several versions of one path count once.
    package var outdatedFiles: OutdatedFiles {
        // close(2) has returned for these.
        let closed = Set(files.closes.all.keys)
        let paths = files.inodes.with { table -> Set<String> in
            var paths: Set<String> = []
            for (open, file) in table.opens.files where !closed.contains(open) {
                guard let node = table[file.node], node.isRetired, node.failure == nil else { continue }
                let path = table.path(file.node) ?? file.formerPath
                paths.insert(path.map { String($0.dropFirst()) } ?? "(unknown path #\(file.node))")
            }
            return paths
        }
        return OutdatedFiles(paths: Array(paths.sorted().prefix(OutdatedFiles.pathsMax)), count: paths.count)
    }
}
