import AtollClient
import FileAPI
import Primitives

/// What to mount, and how.
struct MountSettings: Sendable {
    let kind: FilesystemKind
    /// The name or id of the file system.
    let name: String
    let target: ClientTarget
    let cache: MountCache
    let patience: SessionEndpoint.Patience
    var readOnly = false
    /// A past version of a volume, such as `3` or `v3`.
    var at: String?
    var subPath: String?
    /// Seconds between background commits; nil is 5, and 0 disables them.
    var commitEvery: UInt64?
    /// Seconds; nil selects the default of the kind.
    var attributeCache: Double?
    var localLocks = false
    var refuseLocks = false
    /// Whether to fail if the primary region is not the client's.
    var requireLocal = false
    /// The path of the request log.
    var accessLog: String?
    /// The path of the trace file.
    var record: String?
    /// Whether to unmount without a commit when standard input closes.
    var endWithInput = false

    init(kind: FilesystemKind, name: String, target: ClientTarget, cache: MountCache, patience: SessionEndpoint.Patience) {
        self.kind = kind
        self.name = name
        self.target = target
        self.cache = cache
        self.patience = patience
    }

    var source: String { "\(kind.word)/\(name)" }

    func version() throws -> VersionID? { try at.map { try VersionText.read($0, "mount") } }
}
