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
    package var readOnly = false
    /// A past version of a volume, such as `3`, `v3` or a tag.
    package var at: String?
    /// Whether the mount moves to each new version, or with `followedTag` to each version of that tag. It must be `readOnly`.
    package var follows = false
    package var followedTag: String?
    /// Whether a follower copies each version into the disk cache before it moves.
    package var warms = false
    /// See `MountOptions.usesPassthrough`.
    package var usesPassthrough = false
    /// See `MountOptions.group`.
    package var group: UInt32?
    package var subPath: String?
    package var volume = VolumeMountOptions()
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

    package init(kind: FilesystemKind, name: String, target: ClientTarget, cache: MountCache, timeoutPolicy: SessionEndpoint.TimeoutPolicy)
    {
        self.kind = kind
        self.name = name
        self.target = target
        self.cache = cache
        self.timeoutPolicy = timeoutPolicy
    }

    /// Whether the mount claims to be the volume's only writer, and whether it replaces one that has.
    var isExclusive: Bool { volume.isOn(.exclusive) }
    var takesOver: Bool { volume.isOn(.takeOver) }
    /// Seconds between background commits; nil is 5, and 0 disables them.
    var commitEvery: UInt64? { volume[.commitEvery] }
    var isFromHelper: Bool { !fuseOptions.isEmpty }
    var source: String { "\(kind.word)/\(name)" }

    func version() throws -> VersionReference? { try at.map { try VersionText.reference($0, "mount") } }
}
