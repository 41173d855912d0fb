package import FileAPI
package import Namespace

extension Retention {
    package init(_ settings: NamespaceSettings) {
        self.init(
            versions: settings.versionsKept, ageSeconds: settings.versionAgeKept.map { $0 / 1_000_000_000 },
            isHardLimit: settings.hasHardVersionLimit)
    }
}

extension RetentionChange {
    /// Requires `isInRange`.
    package func applied(to settings: NamespaceSettings) -> NamespaceSettings {
        var changed = settings
        if let versions {
            changed.versionsKept = versions == 0 ? Retention.standard.versions : versions
            changed.allowsUndoVersions = versions > 0 ? false : nil
        }
        if let ageSeconds { changed.versionAgeKept = ageSeconds == 0 ? nil : ageSeconds * 1_000_000_000 }
        return changed
    }
}

extension PruneRule {
    package var limit: VersionLimit {
        switch self {
        case .keep(let count): return .count(count)
        case .olderThan(let seconds): return .age(nanoseconds: min(seconds, Retention.maximumAgeSeconds) * 1_000_000_000)
        }
    }
}
