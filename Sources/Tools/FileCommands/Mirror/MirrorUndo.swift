import APIClient
import APISchema
import Console
import FileAPI
import Foundation
import LocalCluster
import Primitives
import Synchronization

/// Keeps the state from before a `put --delete`, and names the commands that restore it.
///
/// A volume has that state in its history. A network file system gets a temporary snapshot: every deletion and replacement waits for it.
final class MirrorUndo: Sendable {
    struct Summary: Sendable, JSONEncodable {
        /// A snapshot's name, or a version.
        let point: String
        let expires: WallTime?
        let paths: [String]
        let commands: [String]

        func write(to writer: inout JSONWriter) {
            let expiry: String? = expires?.rfc3339
            writer.object {
                $0.field("at", point)
                $0.field("expires_at", expiry)
                $0.field("paths", strings: paths)
                $0.field("commands", strings: commands)
            }
        }
    }

    /// Whether the changes have reached the file system.
    enum Effect: Sendable { case pending, unknown, applied }

    private struct State {
        var effect: Effect
        var snapshot: Task<FileSnapshot, any Error>?
        var point: String?
        var expires: WallTime?
        var roots: Set<FilePath> = []
    }

    private let verb: FilesystemVerb
    private let name: String
    /// What an interruption leaves behind on a network file system.
    private let left: String
    private let state: Mutex<State>

    /// `name` is the file system as the user named it.
    init(_ verb: FilesystemVerb, name: String, left: String) {
        self.verb = verb
        self.name = name
        self.left = left
        state = Mutex(State(effect: verb.kind == .nfs ? .applied : .pending))
    }

    /// Takes the snapshot of a network file system, once.
    func prepare(_ files: Files) async throws {
        guard verb.kind == .nfs else { return }
        let task = state.withLock { state -> Task<FileSnapshot, any Error> in
            let started: Task<FileSnapshot, any Error> = state.snapshot ?? Task { try await MirrorUndo.takeSnapshot(files) }
            state.snapshot = started
            return started
        }
        let snapshot = try await task.value
        state.withLock { state in
            state.point = snapshot.name
            state.expires = snapshot.expires
        }
    }

    /// Call this before deleting or replacing anything at or below the source's stored path `root`.
    func willChange(_ root: FilePath, _ files: Files) async throws {
        try await prepare(files)
        guard state.withLock({ $0.roots.insert(root).inserted }), let advice else { return }
        Interruption.leaves("\(left)\n\(advice)")
    }

    /// `base` is the version of the volume that the mirror was compared with.
    func willCommit(on base: VersionID) {
        state.withLock { state in
            state.point = base.description
            state.effect = .unknown
        }
    }

    func didCommit(changes: Bool) { state.withLock { $0.effect = changes ? .applied : .pending } }

    /// Nil if nothing was deleted or replaced, or if that cannot be undone.
    var summary: Summary? {
        let found: State = state.withLock { $0 }
        guard found.effect != .pending, let point = found.point, !found.roots.isEmpty else { return nil }
        let paths: [String] = found.roots.sorted().map { $0.description }
        let commands: [String] = paths.map { verb.commandLine("restore", name, $0, ["--at", point]) }
        return Summary(point: point, expires: found.expires, paths: paths, commands: commands)
    }

    /// A heading, and one line for each command.
    var advice: String? {
        guard let summary else { return nil }
        let isCertain: Bool = state.withLock { $0.effect == .applied }
        let until: String = summary.expires.map { " until \($0.tableText) UTC" } ?? ""
        let heading: String = isCertain ? "To undo this run\(until):" : "To undo this run, if it was committed:"
        return ([heading] + summary.commands).joined(separator: "\n  ")
    }

    private static func takeSnapshot(_ files: Files) async throws -> FileSnapshot {
        do throws(FileFailure) { return try await files.client.takeTemporarySnapshot(of: files.filesystem) } catch {
            var failure: CommandFailure = CommandFailure(error, files.names.operation)
            failure.object = files.label
            failure.cause = "nothing was deleted or replaced, because the snapshot for undoing that failed: \(error.cause)"
            failure.exitCode = 1
            throw failure
        }
    }
}
