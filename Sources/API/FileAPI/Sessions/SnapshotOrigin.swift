package import Primitives

/// What a volume session that keeps its snapshot sees: one version, plus its own later commits without those of others.
package struct SnapshotOrigin: Hashable, Sendable {
    /// Own commits that are listed at most.
    package static let limit = 1_000

    package private(set) var version: VersionID
    /// Ascending. Empty as long as nobody else has committed in between.
    package private(set) var ownVersions: [VersionID]

    package init(version: VersionID, ownVersions: [VersionID] = []) {
        self.version = version
        self.ownVersions = ownVersions
    }

    /// The last version that the list accounts for.
    package var last: VersionID { ownVersions.last ?? version }

    /// The session's own commit became `next`.
    package mutating func add(_ next: VersionID) {
        guard next > last, ownVersions.count < Self.limit else { return }
        if ownVersions.isEmpty, next.rawValue == version.rawValue + 1 { version = next } else { ownVersions.append(next) }
    }
}
