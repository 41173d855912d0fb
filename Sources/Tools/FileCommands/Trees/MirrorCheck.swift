import Console
import FileAPI
import FileService
import Primitives

/// Notices a commit that overlapped a `put --delete` on a volume. Commits merge, so the result would then equal neither source.
struct MirrorCheck {
    private let files: Files
    private let source: LocalSource
    private let roots: [FilePath]
    /// The version that the upload was compared with.
    let base: VersionID

    /// Call this before the commit. `roots` are the stored directories that were mirrored.
    init(_ files: Files, _ source: LocalSource, roots: [FilePath]) async throws {
        self.files = files
        self.source = source
        self.roots = roots
        base = try await files.sessionStatus().version
    }

    func confirm(_ receipt: CommitReceipt) async throws {
        guard receipt.changes > 0, receipt.version.rawValue > base.rawValue + 1 else { return }
        let diff = FileOperation.diff(from: base, to: VersionID(receipt.version.rawValue - 1), limit: 100_000)
        var isComplete = false
        if case .changes(let changes, let truncated)? = try? await files.perform(diff).value {
            if let path = changes.lazy.flatMap({ [$0.path, $0.from].compactMap { $0 } }).first(where: isMirrored) {
                throw CommandFailure(
                    source.operation, files.shown(path),
                    "another client changed it during the upload, so \(receipt.version) was committed but may differ from the source",
                    hint: "run the command again")
            }
            isComplete = !truncated
        }
        if isComplete { return }
        Terminal.error("warning: other clients committed during the upload, and their changes could not all be checked against it")
    }

    private func isMirrored(_ path: FilePath) -> Bool {
        let names = path.components
        guard let root = roots.first(where: { names.count > $0.components.count && names.starts(with: $0.components) }) else {
            return false
        }
        // A diff does not say whether the last name is that of a directory.
        if source.excludes(path, isDirectory: false) { return false }
        return !(root.components.count + 1...names.count).contains { count in
            source.excludes(FilePath(components: Array(names.prefix(count))), isDirectory: true)
        }
    }
}
