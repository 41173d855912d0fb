internal import FileAPI
internal import Primitives
internal import Synchronization

/// Serialises the changes to a file system's quota and retention.
///
/// One log command replaces both, so two concurrent changes would lose one. Their routes are forwarded to the file system's leader, where
/// each holds this lock from reading the settings until its command has been applied.
enum SettingsLock {
    /// Shared by all listeners of the process.
    private static let held = Mutex<Set<FilesystemID>>([])

    static func holding<Result>(_ id: FilesystemID, within: Duration, _ body: () async throws -> Result) async throws -> Result {
        let deadline = ContinuousClock.now + within
        while !held.withLock({ $0.insert(id).inserted }) {
            guard ContinuousClock.now < deadline else {
                throw FileFailure(
                    .unavailable, operation: "configure", object: id.description, cause: "another change to its settings is in flight",
                    hint: "try again")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        defer { _ = held.withLock { $0.remove(id) } }
        return try await body()
    }
}
