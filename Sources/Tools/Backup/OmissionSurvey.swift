import APIClient
import APISchema
import Console
import FileAPI
import Primitives
import Transfers

/// Finds what a backup leaves out.
struct OmissionSurvey {
    /// The most versions or conflicts that a node lists.
    private static let listLimit: UInt32 = 10_000

    let client: APIClient

    func omissions(of saved: SavedFilesystem, id: FilesystemID) async throws -> [Omission] {
        let counts: [(Omission.Kind, Int)]
        if saved.kind == .volume { counts = try await history(of: saved, id: id) } else { counts = try await snapshots(of: id) }
        return Self.omissions(counts, environment: saved.name.environment, name: saved.name.name)
    }

    /// What belongs to no saved file system. A failure only warns, because the file systems are saved already.
    func omissions(outside selection: BackupSelection, at now: WallTime) async -> [Omission] {
        guard selection.names.isEmpty else { return [] }
        let all: [FilesystemReport]? = await list("the ephemeral file systems") { try await client.filesystems() }
        let trash: [FilesystemReport]? = await list("the trash") { try await client.trash(kind: nil, environment: nil) }
        let known: [EnvironmentReport]? = await list("the environments") { try await client.environments() }
        let existing = Dictionary(grouping: all ?? [], by: { $0.environment })
        let deleted = Dictionary(grouping: (trash ?? []).filter { !BackupJob.isTemporary($0.label) }, by: { $0.environment })
        let environments = Set<String>((known ?? []).map { $0.name })
        var found: [Omission] = []
        for environment in environments.union(existing.keys).union(deleted.keys).sorted()
        where selection.coversEnvironment(of: QualifiedName(environment: environment, name: "")) {
            let own = existing[environment] ?? []
            let ephemeral = own.filter { $0.name == nil }.count
            // Every cluster has `main`.
            let isEmpty = all != nil && own.count == ephemeral && environment != "main" && environments.contains(environment)
            let counts: [(Omission.Kind, Int)] = [
                (.deletedFilesystems, deleted[environment]?.count ?? 0), (.ephemeralFilesystems, ephemeral),
                (.emptyEnvironment, isEmpty ? 1 : 0),
            ]
            found += Self.omissions(counts, environment: environment, name: nil)
        }
        guard !selection.isOneEnvironment else { return found }
        let tokens: [TokenReport]? = await list("the tokens") { try await client.tokens() }
        let valid = (tokens ?? []).filter { (token: TokenReport) -> Bool in
            guard token.revoked == nil else { return false }
            return token.expires.map { now < $0 } ?? true
        }
        return found + Self.omissions([(.tokens, valid.count)], environment: nil, name: nil)
    }

    private static func omissions(_ counts: [(Omission.Kind, Int)], environment: String?, name: String?) -> [Omission] {
        counts.filter { $0.1 > 0 }.map { Omission(kind: $0.0, count: UInt64($0.1), environment: environment, name: name) }
    }

    /// Nil, without a warning, if  the token may not list it.
    private func list<Row>(_ subject: String, _ query: () async throws -> [Row]) async -> [Row]? {
        do { return try await query() } catch {
            let failure = error as? FileFailure
            guard failure?.code != .permissionDenied else { return nil }
            Terminal.error(Terminal.escaped("warning: cannot list \(subject), which no backup holds: \(failure?.cause ?? "\(error)")"))
            return nil
        }
    }

    private func snapshots(of id: FilesystemID) async throws -> [(Omission.Kind, Int)] {
        let found = try await client.snapshots(of: id)
        let schedules: Int = found.schedule.map { _ in 1 } ?? 0
        return [(.snapshots, found.snapshots.count), (.snapshotSchedule, schedules)]
    }

    private func history(of saved: SavedFilesystem, id: FilesystemID) async throws -> [(Omission.Kind, Int)] {
        let (versions, conflicts): ([VersionSummary], [ConflictSummary]) = try await TreeSession.with(client, id, readOnly: true) {
            (session: TreeSession) async throws -> ([VersionSummary], [ConflictSummary]) in
            let versions: [VersionSummary] = try await session.query(.history(limit: Self.listLimit)) {
                if case .history(let found) = $0 { found } else { nil }
            }
            let conflicts: [ConflictSummary] = try await session.query(.conflicts(limit: Self.listLimit)) {
                if case .conflicts(let found) = $0 { found } else { nil }
            }
            return (versions, conflicts)
        }
        let setAside: [UInt64] = conflicts.filter { $0.isSetAside }.map { $0.losingVersion.rawValue }
        let tagged: [UInt64] = saved.tagged.map { $0.version }
        // Version 0 is empty, and what was set aside is counted by itself.
        let uncounted = Set<UInt64>([0] + tagged + setAside)
        let (numbers, newest): ([UInt64], UInt64) = (versions.map { $0.version.rawValue }, saved.version ?? 0)
        var older = numbers.filter { $0 < newest && !uncounted.contains($0) }.count
        if numbers.count == Int(Self.listLimit), let oldest = numbers.min() {
            let total = Int(clamping: try await client.usage(of: id, within: .seconds(120)).versions)
            older += max(0, total - numbers.count - uncounted.filter { $0 > 0 && $0 < oldest }.count)
        }
        return [(.olderVersions, older), (.conflicts, conflicts.count - setAside.count), (.setAside, setAside.count)]
    }
}
