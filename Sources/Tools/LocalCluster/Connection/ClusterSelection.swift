/// Identifies a cluster: a local one by its directory, or any by the address of a node. Unset values come from the environment.
package protocol ClusterSelection: Sendable {
    var dataDirectory: String? { get }
    /// `host:port`, or several separated by commas.
    var endpoint: String? { get }
    var tokenFile: String? { get }
}

/// The cluster, environment and region that a command on file systems works in.
package struct ClientTarget: Sendable {
    package var cluster: any ClusterSelection
    package var environment: String
    package var region: String?
    /// The bound of the whole command; nil leaves each request its own.
    package var limit: Duration?

    package init(cluster: any ClusterSelection, environment: String, region: String? = nil, limit: Duration? = nil) {
        self.cluster = cluster
        self.environment = environment
        self.region = region
        self.limit = limit
    }
}
