/// The set of log commands that a program can apply. Each level includes all lower ones.
///
/// Every node declares the level it supports in its catalog record. The cluster's level (`CatalogState.featureLevel`) is the lowest
/// level declared by a node that has not been removed, and the catalog refuses a registration below it, so it never decreases.
/// A node proposes a command only when the cluster's level includes it.
///
/// To add a command, change the effect of one, or raise a limit of its decoder: add a level, make it `newest`, and check it where the
/// command is proposed.
package struct FeatureLevel: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt16
    package init(_ rawValue: UInt16) { self.rawValue = rawValue }

    /// Dropping versions without a commit: `volume prune`, and the age limit of an idle volume.
    package static let versionPruning = FeatureLevel(5)
    /// Volume commits that log only the changed extents, and keep the session's inode numbers and change times.
    package static let incrementalCommits = FeatureLevel(6)
    /// Commits with `ifUnchanged` that fail if another commit has taken away a name that they remove.
    package static let conditionalRemovals = FeatureLevel(7)
    /// Changing some of a file system's settings without replacing the others.
    package static let partialSettings = FeatureLevel(7)
    /// Stamps with `sparesRecentClients`.
    package static let clockTolerantStamps = FeatureLevel(7)
    /// Reads, changes and locks that fail if their session has lost its lock on the file.
    package static let lockFences = FeatureLevel(7)

    /// Holds: a volume keeps the version that a session stands on, and the outcome of that session's last commit.
    package static let sessionHolds = FeatureLevel(7)

    /// Clones of more than 512 MiB of metadata. The command that follows a rebuild also belongs to this level.
    package static let largeClones = FeatureLevel(8)

    /// Tags on the versions of a volume.
    package static let tags = FeatureLevel(9)
    /// Replicas notice and report complete versions promptly, for watchers.
    package static let promptProgress = FeatureLevel(9)
    /// Placement that spreads replicas and chunks over zones. All nodes must compute the same placement.
    package static let zones = FeatureLevel(9)

    /// Volumes that are limited to some regions, or on demand in some.
    package static let regionScopes = FeatureLevel(10)
    /// A volume's content on all nodes of a region, with the calls that relay, list and confirm it.
    package static let spreadContent = FeatureLevel(10)

    /// `MountStep`: earlier views and orphans of volume sessions, and the commands that hand a lock to a successor session and fence
    /// its predecessor.
    package static let mountSteps = FeatureLevel(11)

    /// Receipts: a network file system keeps the results of a mount's changes, so that none is applied twice after a lost reply.
    package static let receipts = FeatureLevel(12)

    /// A hold keeps the uncommitted chunks that its session's checkpoint refers to.
    package static let heldContent = FeatureLevel(13)
    /// Volume commits whose renames leave the hard links that other commits have added.
    package static let mergedLinks = FeatureLevel(13)
    /// Removals and renames that fail if another client has replaced what the caller's kernel knows by that name.
    package static let nameConditions = FeatureLevel(13)
    /// Calls that have a node read and verify its copies before another node frees its own.
    package static let verifiedCopies = FeatureLevel(13)

    /// Calls that ask which chunks a node has, without extending their grace period.
    package static let contentSurveys = FeatureLevel(14)
    /// Versions that an import saves its progress in. They do not count toward a volume's retention.
    package static let importCheckpoints = FeatureLevel(14)
    /// Volumes that name a region without a replica: one on demand, or one whose nodes were removed.
    package static let emptyRegions = FeatureLevel(14)
    /// Plans that give a draining node a vote, in a group that has lost its majority.
    package static let rebuildsOnDrainingNodes = FeatureLevel(14)

    /// A history of each tag's moves. Retention keeps the version before the last move.
    package static let tagHistory = FeatureLevel(15)

    /// Exclusive writers of volumes, and commits whose changes are set aside instead of published.
    package static let fencing = FeatureLevel(16)
    /// Volume commits that merge a file's content and each of its attributes separately.
    package static let separateMerges = FeatureLevel(16)

    /// Holds that outlast a week of operation, commits that a node makes for a silent mount, and their withdrawal for a successor.
    package static let writerHolds = FeatureLevel(17)

    /// Deleted file systems are kept for a while, and can be undeleted.
    package static let trash = FeatureLevel(18)
    /// Snapshots of network file systems, and their schedules.
    package static let snapshots = FeatureLevel(18)
    /// Batches of a volume's mount with files over 64 KiB. Any node may have to replay them from the mount's journal.
    package static let largeFills = FeatureLevel(18)

    /// The catalog records that a drain has finished, so that later moves do not reopen it.
    package static let recordedDrains = FeatureLevel(19)
    /// A rebuild also skips the numbers of exclusive writers' claims.
    package static let claimGaps = FeatureLevel(19)
    /// Version 2 of Raft's hard state, by which a deleted replica leaves a tombstone and a diverged one stays halted.
    package static let tombstones = FeatureLevel(19)
    /// Replicas compare their digests. A change of what a digest covers needs a new level, and no check may run below that.
    package static let replicaChecks = FeatureLevel(19)

    /// Changes of a network file system that are followed by a query of their directories' change attributes.
    package static let directoryChanges = FeatureLevel(20)
    /// Volume commits that are merged by path, and conflicts that are listed without a losing version.
    package static let pathMerges = FeatureLevel(20)
    /// Leases of exclusive writers, and takeovers that first have the former writer's node commit.
    package static let writerLeases = FeatureLevel(20)

    /// Volumes that keep versions beyond their count for undo, and explicit limits on that count.
    package static let undoHistory = FeatureLevel(21)
    /// Restoring a path from a version or a snapshot.
    package static let pathRestores = FeatureLevel(21)
    /// Snapshots that expire, and leases that keep a snapshot while it is read.
    package static let snapshotLeases = FeatureLevel(21)

    /// Data messages that read ranges of chunks from a neighbour.
    package static let rangeReads = FeatureLevel(22)

    /// Write modes of network file systems, and a file system that takes another's name in one step.
    package static let cutovers = FeatureLevel(23)
    /// Volume commits whose merge does not turn two renamed files into hard links of one.
    package static let unlinkedRenames = FeatureLevel(23)

    /// Snapshots of large file systems whose trees are stored as pages, their transfer, and clones from a seed.
    package static let storedPages = FeatureLevel(24)

    /// The level of a node that declares none: that of the first release.
    package static let baseline = FeatureLevel(4)
    /// The highest level that this program supports.
    package static let newest = FeatureLevel(24)

    package static func < (a: FeatureLevel, b: FeatureLevel) -> Bool { a.rawValue < b.rawValue }
    package var description: String { "\(rawValue)" }

    /// A declaration is stored as a reserved endpoint whose port is the level. Nodes that predate feature levels forward and store
    /// endpoints unchanged, so a node can declare its level through them, and their catalog stays identical to that of newer nodes.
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
