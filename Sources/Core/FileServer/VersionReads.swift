package import FileAPI
package import Namespace
package import Primitives

/// The past of a volume as the seam speaks of it.
extension NamespaceState {
    /// Newest first.
    package func summaries(limit: Int) -> [VersionSummary] {
        history.versions.suffix(max(limit, 0)).reversed().map(summary)
    }

    /// The kept versions in `range` that have been the latest, oldest first.
    package func summaries(in range: ClosedRange<VersionID>, limit: Int) -> [VersionSummary] {
        let recent = history.versions.reversed().prefix { $0.id >= range.lowerBound }
        return recent.reversed().prefix { $0.id <= range.upperBound }.filter { !$0.isSetAside }.prefix(limit).map(summary)
    }

    private func summary(of record: VersionRecord) -> VersionSummary {
        var summary = VersionSummary(
            version: record.id, time: record.time, region: record.info.author, message: record.info.message, digest: record.digest,
            changes: record.filesChanged)
        summary.tags = tags.names(of: record.id)
        return summary
    }

    /// Unresolved conflicts, oldest first. If there are more than `limit`, those that keep no version are left out first.
    package func conflictSummaries(limit: Int) -> [ConflictSummary] {
        let byImportance = conflictLog.records.filter(\.keepsVersion) + conflictLog.records.filter { !$0.keepsVersion }
        return byImportance.prefix(max(limit, 0)).sorted { $0.id < $1.id }.map(ConflictSummary.init)
    }
}

extension ConflictSummary {
    package init(_ record: ConflictRecord) {
        self.init(
            index: record.id, path: FilePath(record.path) ?? .root, reason: record.reason.sentence,
            losingVersion: record.losing?.version ?? VersionID(0), size: record.base == nil ? record.losing?.inode.size ?? 0 : 0)
        baseVersion = record.base
    }
}

extension NamespaceState {
    package func pathChanges(from: VersionID, to: VersionID, limit: Int) throws(FileFailure) -> (changes: [PathChange], truncated: Bool) {
        do {
            let found = try diff(from: from, to: to, limit: limit)
            return (found.changes.map(PathChange.init), found.truncated)
        } catch {
            throw FileFailure(error)
        }
    }
}

extension PathChange {
    init(_ change: TreeChange) {
        let kind: Kind =
            switch change.kind {
            case .added: .added
            case .removed: .removed
            case .modified: .modified
            case .renamed: .renamed
            }
        self.init(
            kind: kind, path: FilePath(change.path) ?? .root, from: change.oldPath.flatMap { FilePath($0) },
            size: change.kind == .removed ? change.oldSize : change.newSize)
    }
}
