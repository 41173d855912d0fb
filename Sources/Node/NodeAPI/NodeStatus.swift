package import APISchema
package import Catalog
package import FileAPI
package import Primitives

/// A node seen from itself.
package struct NodeStatus: Sendable {
    /// The parts that are collected only on request.
    package enum Detail: Sendable, Hashable { case digests, metrics, sizes }

    package struct Member: Sendable {
        package var id: NodeID
        package var region: RegionID
        package var status: String
        package var incarnation: UInt64
        /// Measured by this node's probes; nil until measured.
        package var roundTrip: Duration?
        /// How long ago this node stopped taking it for alive; nil while it is.
        package var downFor: Duration?
        package var endpoints: [(name: String, address: String)]
        /// Of its disk, and what of them content may still take; nil where it has not told.
        package var diskBytes: UInt64?
        package var freeBytes: UInt64?
        package init(
            id: NodeID, region: RegionID, status: String, incarnation: UInt64, roundTrip: Duration?,
            endpoints: [(name: String, address: String)], diskBytes: UInt64? = nil, freeBytes: UInt64? = nil
        ) {
            self.diskBytes = diskBytes
            self.freeBytes = freeBytes
            self.id = id
            self.region = region
            self.status = status
            self.incarnation = incarnation
            self.roundTrip = roundTrip
            self.endpoints = endpoints
        }
    }

    /// A measured pair of the region-to-region table.
    package struct RegionPair: Sendable {
        package var from: RegionID
        package var to: RegionID
        package var median: Duration
        package var p90: Duration
        /// The shortest round trip that is remembered.
        package var least: Duration
        package var samples: UInt64
        package init(from: RegionID, to: RegionID, median: Duration, p90: Duration, least: Duration, samples: UInt64) {
            self.from = from
            self.to = to
            self.median = median
            self.p90 = p90
            self.least = least
            self.samples = samples
        }
    }

    package struct Metric: Sendable {
        package enum Kind: String, Sendable { case counter, gauge, histogram }
        package var name: String
        package var help: String
        package var kind: Kind
        package var labels: [(String, String)]
        package var value: Double
        /// Of a histogram, what the number is: `_bucket`, `_sum` or `_count`.
        package var suffix: String
        package init(name: String, help: String, kind: Kind, labels: [(String, String)] = [], value: Double, suffix: String = "") {
            self.name = name
            self.help = help
            self.kind = kind
            self.labels = labels
            self.value = value
            self.suffix = suffix
        }
    }

    /// A request that has not been answered yet.
    package struct Wait: Sendable {
        package var operation: String
        /// A path or an open file, and the file system by its name.
        package var object: String
        /// Nil for a change of the catalog.
        package var filesystem: FilesystemID?
        /// Nil while it is being opened.
        package var session: SessionID?
        /// In words.
        package var waitsFor: String
        package var waited: Duration
        /// Until its deadline.
        package var left: Duration
        package init(
            operation: String, object: String, filesystem: FilesystemID?, session: SessionID?, waitsFor: String, waited: Duration,
            left: Duration
        ) {
            self.operation = operation
            self.object = object
            self.filesystem = filesystem
            self.session = session
            self.waitsFor = waitsFor
            self.waited = waited
            self.left = left
        }
    }

    package var node: NodeID
    package var region: RegionID
    package var clusterName: String
    package var clusterID: String?
    package var version: String
    /// `starting`, `ready`, `halted` (ready, except that a replica has halted), `draining`.
    package var state: String
    package var uptime: Duration
    package var dataDirectory: String
    package var endpoints: [(name: String, address: String)]
    package var members: [Member]
    package var groups: [GroupReport]
    package var regions: [RegionPair]
    package var metrics: [Metric]
    /// The cluster's feature level, and the highest that this node supports.
    package var featureLevel = FeatureLevel.baseline
    package var supportedFeatureLevel = FeatureLevel.newest
    /// See `NodeService.refusalBelowFloor`.
    package var pendingUpgrade: FileFailure?
    package var certificateExpiry: CertificateExpiry?
    package var isDiskStalled = false
    /// Whether large replicas are still being read from the disk.
    package var isLoading = false
    /// The nodes whose disks are slow; possibly this one.
    package var slowNodes: [NodeID] = []
    /// Collected with any `Detail`.
    package var partialFaults: [PartialFault] = []
    package var timeline: [TimelineEntry] = []
    package var outages: [Outage] = []
    package var content: [ContentHealth] = []
    package init(
        node: NodeID, region: RegionID, clusterName: String, version: String, state: String, uptime: Duration, dataDirectory: String,
        endpoints: [(name: String, address: String)], members: [Member], groups: [GroupReport], regions: [RegionPair], metrics: [Metric]
    ) {
        self.node = node
        self.region = region
        self.clusterName = clusterName
        self.version = version
        self.state = state
        self.uptime = uptime
        self.dataDirectory = dataDirectory
        self.endpoints = endpoints
        self.members = members
        self.groups = groups
        self.regions = regions
        self.metrics = metrics
    }
}
