/// What the migration check found on one file system.
package struct MigrationResult: Hashable, Sendable {
    package var filesystem: String
    package var hostCount: Int
    package var operationCount: Int
    /// By kind, then by path.
    package var findings: [MigrationFinding]
    package var gaps: [RecordingGap]

    package init(filesystem: String, hostCount: Int, operationCount: Int, findings: [MigrationFinding], gaps: [RecordingGap]) {
        self.filesystem = filesystem
        self.hostCount = hostCount
        self.operationCount = operationCount
        self.findings = findings
        self.gaps = gaps
    }
}

/// A path that would behave differently on a volume.
package struct MigrationFinding: Hashable, Sendable {
    /// The most serious first.
    package enum Kind: String, Hashable, Sendable, CaseIterable, Codable {
        case lock
        case lockFile = "lock-file"
        /// A host created a name exclusively or renamed it away, and another only found it taken or gone.
        case claim
        case database, append, edit
        /// A host read a file that another had changed since the reader mounted.
        case read
        /// A host listed a directory whose entries another had changed since the reader mounted.
        case listing
        /// A host read or listed what another had changed before the reader mounted, while the writer stayed mounted.
        case uncommitted
        /// A host used a directory that another had created.
        case directory
    }

    package static let namedHostsMax = 5

    package var kind: Kind
    /// Relative to the file system's root, which is `.`.
    package var path: String
    /// False if the hosts were not mounted at the same time, or only one was recorded.
    package var isConcurrent: Bool
    package var hostCount: Int
    /// The names of the first `namedHostsMax` hosts.
    package var hosts: [String]

    package init(kind: Kind, path: String, isConcurrent: Bool, hostCount: Int, hosts: [String]) {
        self.kind = kind
        self.path = path
        self.isConcurrent = isConcurrent
        self.hostCount = hostCount
        self.hosts = hosts
    }
}

/// A reason why a recording may hide findings.
package struct RecordingGap: Hashable, Sendable {
    package enum Kind: Hashable, Sendable, CaseIterable {
        /// It has no mount times, and may lack flags and links.
        case undated
        /// It has no end mark.
        case unfinished
        case cut
        /// It is one of several of a volume, where hosts do not see each other's writes.
        case volume
    }

    package var kind: Kind
    package var recording: String

    package init(_ kind: Kind, recording: String) {
        self.kind = kind
        self.recording = recording
    }
}
