import APIClient
package import APISchema
import Console
package import FileAPI
import FileService
import Foundation
package import LocalCluster
import Primitives

/// Sessions that outlive a command: `volume put --stage` opens one per volume and region, and
/// `volume commit`, `reload` and `status` go on with it. Their numbers are in the cluster's directory;
/// the node ends a session that nobody used for 24 hours, or when it restarts, and what was staged
/// there is gone then, as with any process that ends before it commits.
package struct StagedSessions {
    private struct Entry: JSONEncodable, Hashable {
        var volume: String
        var region: String
        var node: String
        var session: UInt64
        /// The node's process: its sessions end with it.
        var process: UInt64
        /// Something was staged since the last commit.
        var hasChanges: Bool

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("volume", volume)
                $0.field("region", region)
                $0.field("node", node)
                $0.field("session", identifier: session)
                $0.field("process", process)
                $0.field("has_changes", hasChanges)
            }
        }
    }

    let connection: Connection
    let operation: String

    package init(_ connection: Connection, _ operation: String) {
        self.connection = connection
        self.operation = operation
    }

    private func directory() throws -> ClusterDirectory {
        guard let directory = connection.directory else {
            throw CommandFailure(
                operation, "ATOLL_ENDPOINT", "sessions that span commands require a local cluster",
                hint: "`atoll volume put` commits at once; the HTTP API has sessions")
        }
        return directory
    }

    private func process() throws -> UInt64 { ReadyFile.read(try directory().ready(connection.node))?.process.startTime ?? 0 }

    private func read() throws -> [Entry] {
        let path = try directory().sessions
        guard LocalFiles.exists(path) else { return [] }
        let bytes = try LocalFiles.read(path)
        guard let json = try? JSONParser.parse(bytes) else {
            throw CommandFailure(operation, path, "this list of staged sessions is corrupt", hint: "delete it, and stage the changes again")
        }
        return try json.rows("sessions") { json throws(FileFailure) in
            Entry(
                volume: try json.string("volume"), region: try json.string("region"), node: try json.string("node"),
                session: try json.identifier("session"), process: try json.unsigned("process"),
                hasChanges: json["has_changes"]?.flag ?? true)
        }
    }

    private func write(_ entries: [Entry]) throws {
        try LocalFiles.write(
            JSONWriter.text { writer in writer.object { $0.field("sessions", entries) } } + "\n", to: try directory().sessions, secret: true
        )
    }

    /// The session of this volume on this node; nil where there is none.
    package func find(_ volume: FilesystemReport) throws -> SessionID? {
        guard connection.directory != nil else { return nil }
        let process = try process()
        return try read().first { $0.volume == volume.id.description && $0.node == connection.node && $0.process == process }
            .map { SessionID($0.session) }
    }

    private func hasChanges(_ entry: Entry, to volume: FilesystemReport) -> Bool {
        entry.volume == volume.id.description && entry.region == connection.region && entry.hasChanges
    }

    /// For a caller that `find` gave no session. The record stays, so that a commit still fails.
    package func warnOfMissingChanges(to volume: FilesystemReport) throws {
        guard connection.directory != nil, let entry = try read().first(where: { hasChanges($0, to: volume) }) else { return }
        Terminal.error("warning: changes were staged on \(entry.node), and are lost if it has stopped since")
    }

    /// As `find`, but fails if this region's staged changes are not on this node. If they ended with their node's process, it fails once.
    package func findOrTellLost(_ volume: FilesystemReport) throws -> SessionID? {
        guard let directory = connection.directory else { return nil }
        let entries = try read()
        for entry in entries where hasChanges(entry, to: volume) {
            guard let process = ReadyFile.read(directory.ready(entry.node))?.process, process.startTime == entry.process,
                process.state != .gone
            else {
                try write(entries.filter { $0 != entry })
                throw lost(volume)
            }
            guard entry.node == connection.node else {
                throw CommandFailure(
                    operation, "'\(volume.label)'", "its staged changes are on \(entry.node), and \(connection.node) is serving the region",
                    hint: "see `atoll status`; resume \(entry.node), or commit the region's other staged volumes first")
            }
        }
        return try find(volume)
    }

    /// Returns whether the record has changed.
    @discardableResult
    private func setHasChanges(_ hasChanges: Bool, of session: SessionID) throws -> Bool {
        guard connection.directory != nil else { return false }
        var entries = try read()
        guard let index = entries.firstIndex(where: { $0.session == session.rawValue && $0.node == connection.node }),
            entries[index].hasChanges != hasChanges
        else { return false }
        entries[index].hasChanges = hasChanges
        try write(entries)
        return true
    }

    private func lost(_ volume: FilesystemReport) -> CommandFailure {
        CommandFailure(
            operation, "'\(volume.label)'", "the session has ended and its staged changes are lost",
            hint: "stage it again with `atoll volume put --stage`")
    }

    /// False where the node has ended it; a new one follows then.
    private func isOpen(_ files: Files) async throws -> Bool {
        do throws(FileFailure) {
            try await files.perform(.sessionStatus)
            return true
        } catch {
            guard [.badHandle, .notFound, .stale].contains(error.code) else { throw error }
            return false
        }
    }

    package enum Purpose { case stage, reload, discard }

    /// Unless it is to discard them, it fails once if staged changes are lost. A later commit would succeed without them.
    package func open(_ volume: FilesystemReport, to purpose: Purpose) async throws -> SessionID {
        let names = FailureNames(volume, operation)
        if let session = try purpose == .discard ? find(volume) : findOrTellLost(volume) {
            if try await isOpen(Files(connection, names, session: session)) {
                if purpose == .stage { try setHasChanges(true, of: session) }
                return session
            }
            if try setHasChanges(false, of: session), purpose != .discard { throw lost(volume) }
        }
        let options = SessionOptions(userID: geteuid(), groupID: getegid(), idleLimit: .seconds(86_400))
        let session = try await names.run { try await connection.client.openSession(volume.id, options: options) }
        var entries = try read().filter { $0.volume != volume.id.description || $0.region != connection.region }
        entries.append(
            Entry(
                volume: volume.id.description, region: connection.region, node: connection.node, session: session.rawValue,
                process: try process(), hasChanges: purpose == .stage))
        try write(entries)
        return session
    }

    /// An operation on such a session; one that the node has ended is forgotten, and said so.
    package func perform(_ operation: FileOperation, _ session: SessionID, _ volume: FilesystemReport, within: Duration? = nil) async throws
        -> FileValue
    {
        let files = Files(connection, FailureNames(volume, self.operation), session: session).within(within)
        let result: Result<FileValue, FileFailure>
        do throws(FileFailure) {
            result = .success(try await files.perform(operation).value)
        } catch {
            result = .failure(error)
        }
        if case .failure(let failure) = result, failure.has(.sessionEnded) {
            guard connection.directory != nil else {
                throw CommandFailure(
                    self.operation, volume.label, "the mount's session has just ended", hint: "try again: the mount starts a new session")
            }
            try write(try read().filter { $0.session != session.rawValue || $0.node != connection.node })
            throw lost(volume)
        }
        let value = try await files.names.run { try result.get() }
        switch operation {
        case .commit, .reload: try setHasChanges(false, of: session)
        default: break
        }
        return value
    }
}
