import Foundation
package import NFSProtocol
package import NodeAPI
package import Primitives
import Storage
package import Transport

/// Settings of the NFS server of one node.
package struct NFSServerConfiguration: Sendable {
    /// Address to listen on.
    package var host: String
    /// 0 takes a free port.
    package var port: Int
    package var squash: NFSSquash
    /// The last one is the default, and matches every host.
    package let rules: [NFSRule]
    let requiresPrivilegedPort: Bool
    let requiresCertificate: Bool
    package let security: NFSTransportSecurity
    /// Nil where there is none.
    package let tls: StreamTLS?
    /// The certificates that are refused.
    package var revocations: RevocationList?
    package var audit: AuditLog?
    /// Connections at once; more are closed as they come.
    package var connections: Int
    package var limits = NFSLimits()
    /// How long a client that has closed its side of a connection has the other one for its answers.
    package var halfClosedLimit = Duration.seconds(60)
    /// Bytes of replies of all connections on their way to clients, and for how long a client may take none of its own.
    package var replyBytes = 256 << 20
    package var stalledLimit = Duration.seconds(120)
    /// For how long its thread stays awake for a near client (`PollPolicy`); zero: never.
    package var pollWindow: Duration
    /// Where changes of volumes are kept until they are published, and how often that is.
    package var stagedDirectory: String
    package var commitEvery: Duration
    /// The node that it is part of.
    package var node: NodeID
    /// Who this server is to its clients: another for each node of a cluster.
    package var identity: String
    /// What all servers of a cluster have in common: they let each other's clients reclaim.
    package var scope: String

    /// `dataDirectory`: the node's. `certificate`: what the server shows to clients that want TLS.
    package init(
        host: String, settings: NFSSettings, node: NodeID, dataDirectory: String, identity: String, scope: String, certificate: TLSIdentity
    ) throws(TransportError) {
        self.host = host
        port = settings.port
        squash = NFSSquash(rawValue: settings.squash) ?? .root
        // They were checked as the configuration was read.
        let listed: [NFSRule] = settings.rules.compactMap { rule in
            guard let network = IPNetwork(rule.network) else { return nil }
            return NFSRule(
                network: network, access: NFSRule.Access(rawValue: rule.access) ?? .none, squash: rule.squash.flatMap(NFSSquash.init))
        }
        rules = listed + [NFSRule(network: nil, access: NFSRule.Access(rawValue: settings.defaultAccess) ?? .none)]
        requiresPrivilegedPort = settings.privilegedPorts
        requiresCertificate = settings.requireCertificate
        security = NFSTransportSecurity(rawValue: settings.tls) ?? .required
        tls =
            security == .off
            ? nil : try StreamTLS(certificate, applicationProtocol: "sunrpc", requiresCertificate: settings.requireCertificate)
        connections = settings.connections
        limits.delegations = settings.delegations
        // On a single processor it would keep those from running whom it waits for.
        pollWindow = .microseconds(ProcessInfo.processInfo.activeProcessorCount > 1 ? settings.pollMicroseconds : 0)
        stagedDirectory = DataDirectory.staged(dataDirectory)
        commitEvery = .seconds(Int64(settings.commitEvery))
        self.node = node
        self.identity = identity
        self.scope = scope
    }
}
