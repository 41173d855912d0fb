package import FileTrace

/// Finds the paths that would behave differently on a volume, from recordings of a job's mounts (docs/reference/migration.md).
///
/// Each recording is reduced to a summary by path as it is added, so only one has to be in memory. The order in which recordings are
/// added does not change the findings.
package struct MigrationCheck: Sendable {
    private var filesystems: [RecordedFilesystem] = []

    package init() {}

    /// The memory that the summaries take, roughly, in units of 16 bytes.
    package var size: Int { filesystems.reduce(0) { $0 + $1.size } }

    /// `name` identifies the recording in the results. A trace without a mount has no file system id, and joins the first file system
    /// whose traces have the same name.
    package mutating func add(_ trace: Trace, named name: String) {
        let id = trace.mount?.id
        let known =
            filesystems.firstIndex { id != nil && $0.id == id }
            ?? filesystems.firstIndex { $0.traceName == trace.name && (id == nil || $0.id == nil) }
        if known == nil { filesystems.append(RecordedFilesystem(traceName: trace.name)) }
        filesystems[known ?? filesystems.count - 1].add(trace, named: name)
    }

    /// One for each file system, by name.
    package var results: [MigrationResult] {
        filesystems.map { filesystem in
            MigrationResult(
                filesystem: filesystem.name, hostCount: filesystem.hosts.count, operationCount: filesystem.operationCount,
                findings: FindingRules(filesystem).findings, gaps: filesystem.gaps)
        }.sorted { $0.filesystem < $1.filesystem }
    }
}
