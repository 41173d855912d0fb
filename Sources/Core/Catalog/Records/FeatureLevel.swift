import Primitives

/// The set of log commands and messages that a program understands. Each level includes all lower ones.
///
/// Every node declares the level it supports in its catalog record. The cluster's level (`CatalogState.featureLevel`) is the lowest
/// level declared by a node that has not been removed, and the catalog refuses a registration below it, so it never decreases.
///
/// A release runs beside its predecessor only, whose level is `floor`. Below the floor a node runs no file system, so all other code may
/// assume the floor. To add a command, change the effect of one, or raise a limit of its decoder: name the release's new level here, and
/// check it where the command is proposed. Each release raises the floor, and deletes the checks that this makes true.
package struct FeatureLevel: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt16
    package init(_ rawValue: UInt16) { self.rawValue = rawValue }

    /// Failures carry their reason as a code, between nodes and to clients.
    package static let failureReasons = FeatureLevel(25)

    /// The level of a node that declares none: that of the first release.
    package static let baseline = FeatureLevel(4)
    /// The lowest level at which this program runs file systems.
    package static let floor = FeatureLevel(Release.floor)
    /// The highest level that this program supports.
    package static let newest = FeatureLevel(Release.featureLevel)

    package static func < (a: FeatureLevel, b: FeatureLevel) -> Bool { a.rawValue < b.rawValue }
    package var description: String { "\(rawValue)" }

    /// A declaration is stored as a reserved endpoint whose port is the level.
    package static let endpointKey = "feature-level"

    init(declaredIn endpoints: [NodeEndpoint]) {
        self.init(endpoints.first(where: { $0.key == Self.endpointKey })?.port ?? Self.baseline.rawValue)
    }
}

extension NodeRecord {
    /// The highest feature level that the node supports.
    package var featureLevel: FeatureLevel { FeatureLevel(declaredIn: endpoints) }
}

extension NodeIntroduction {
    /// The highest feature level that the node supports.
    package var featureLevel: FeatureLevel { FeatureLevel(declaredIn: endpoints) }

    /// This introduction for a node that supports `level`.
    package func declaring(_ level: FeatureLevel) -> NodeIntroduction {
        var copy = self
        copy.endpoints.removeAll { $0.key == FeatureLevel.endpointKey }
        if level != .baseline { copy.endpoints.append(NodeEndpoint(key: FeatureLevel.endpointKey, host: "level", port: level.rawValue)) }
        return copy
    }
}
