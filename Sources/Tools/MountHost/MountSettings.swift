package import AtollClient
import Console
import FileAPI
package import LocalCluster
package import Primitives

/// The file system to mount and its mount options.
package struct MountSettings: Sendable {
    let kind: FilesystemKind
    /// The name or id of the file system.
    let name: String
    let target: ClientTarget
    let cache: MountCache
    let timeoutPolicy: SessionEndpoint.TimeoutPolicy
    let spec: MountSpec
    package var syntax = OptionSyntax.ofCaller
    /// Names the mount in commits, in the history of tags and in the list of followers.
    package var clientName: String?
    /// Seconds; nil selects the default of the kind.
    package var attributeCache: Double?
    /// Whether to fail if the primary region is not the client's.
    package var requireLocal = false
    /// The path of the request log.
    package var accessLog: String?
    /// The path of the trace file.
    package var record: String?
    /// Whether to unmount without a commit when standard input closes.
    package var endWithInput = false
    /// See `MountOptions.fuseOptions`. Only `MountHelper` gives any.
    package var fuseOptions: [String] = []

    package init(
        kind: FilesystemKind, name: String, spec: MountSpec, target: ClientTarget, cache: MountCache,
        timeoutPolicy: SessionEndpoint.TimeoutPolicy
    ) {
        (self.kind, self.name, self.spec) = (kind, name, spec)
        (self.target, self.cache, self.timeoutPolicy) = (target, cache, timeoutPolicy)
    }

    var isFromHelper: Bool { !fuseOptions.isEmpty }
    var source: String { "\(kind.word)/\(name)" }

    func version() throws -> VersionReference? { try spec.text(.at).map { try VersionText.reference($0, "mount") } }
}
