import APIClient
import APISchema
import FileAPI
import Primitives

/// The files of a volume whose content no reachable node has. An import copies them again, although they look unchanged.
struct DamagedFiles: Sendable {
    /// Nil if they could not all be listed. Every file then counts as damaged.
    private let paths: Set<FilePath>?

    init(in volume: FilesystemID, _ client: APIClient) async throws {
        let start = ContinuousClock.now
        guard try await client.mayLackContent(volume) else {
            paths = []
            return
        }
        _ = try? await client.content(of: volume, since: start, until: start + .seconds(60))
        let report = try? await client.unreachable(in: volume, at: nil)
        paths = report.flatMap { $0.isComplete ? Set($0.files.compactMap { FilePath($0) }) : nil }
    }

    func contains(_ path: FilePath) -> Bool { paths?.contains(path) ?? true }

    func hasAny(in directory: FilePath) -> Bool { paths?.contains { $0.parent == directory } ?? true }
}
