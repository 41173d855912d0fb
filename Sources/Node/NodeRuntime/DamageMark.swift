import Storage

/// An empty file that a node leaves when it stops at a damaged leaf. Its next start then repairs all leaves before it serves them,
/// because a retried request or a replayed entry would stop it again.
struct DamageMark: Sendable {
    private let path: String

    init(in snapshots: String) { path = snapshots + "/pages/damaged" }

    var isSet: Bool { POSIXFileSystem().exists(path) }

    /// If this fails or is lost, the node only stops at the same leaf again.
    func set() { _ = try? POSIXFileSystem().open(path, .create) }
    func clear() { try? POSIXFileSystem().remove(path) }
}
