import ArgumentParser
import Console
import NodeServer

/// `atoll ca …`: the cluster's authority, for nodes on real machines.
struct CA: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ca", abstract: "Create a cluster's certificate authority (CA) and issue, renew and revoke certificates.",
        subcommands: [CAInit.self, CAIssue.self, CARenew.self, CARevoke.self, CARotate.self])
}

struct CAInit: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "init", abstract: "Create a cluster identity: CA, gossip key and admin token.")
    @Argument(help: "New directory for the CA. Keep it off the nodes: anyone with ca-key.pem can add nodes.") var directory: String
    func run() async throws {
        let id = try Certificates.createAuthority(in: directory)
        Terminal.line(
            """
            Created cluster \(id) in \(directory):
              ca.pem, ca-key.pem   the certificate authority; keep ca-key.pem here
              gossip-keys          copy to every node
              admin-token          copy to every node and to cluster administrators
            Next: atoll ca issue \(directory) OUTPUT-DIRECTORY --node 1 --founder NAME,REGION,HOST --founder …
            """)
    }
}

struct CAIssue: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "issue", abstract: "Issue a key and certificate for a node or an NFS client, and write a node's configuration.",
        discussion: """
            For a founder's node.yaml, list all founders with --founder. For a node that joins later, give --name, --region, --host and \
            --seed.

            Example:
              atoll ca issue authority out --node 1 --founder fra-1,eu,10.0.1.10
            """)
    @Argument(help: "CA directory.") var authority: String
    @Argument(help: "Output directory; for a node, its tls_dir.") var output: String
    @Option(help: "Node id, 1 or higher.") var node: UInt64?
    @Option(help: "Name of an NFS client host outside the cluster.") var client: String?
    @Option(help: "Host name or address of the node; repeatable. Put the one that other nodes use first.") var host: [String] = []
    @Option(help: "Node name. With --region, --host and --seed, also writes node.yaml for a joining node.") var name: String?
    @Option(help: "Node region.") var region: String?
    @Option(help: "Peer address (host:port) of an existing node; repeatable.") var seed: [String] = []
    @Option(
        help: ArgumentHelp(
            "A founding node; repeat it for each, in the order of their ids. Also writes node.yaml for founder --node.",
            valueName: "name,region,host"))
    var founder: [String] = []
    @Option(help: "In node.yaml, the node's share of its region's data, such as its disk size in GiB. (default: 100)") var weight: Int?
    @Flag(help: "With --seed: the node is the first of its region.") var newRegion = false
    @Option(help: "Directory where these files will be installed on the node.") var directory = "/etc/atoll"
    @Option(help: "Days until the certificate expires, 1 to 3650.") var days = 365
    @Flag(help: "In node.yaml, serve plain HTTP on 127.0.0.1 only. This is the default.") var httpsOnly = false
    @Flag(name: .customLong("plain-http"), help: "In node.yaml, serve plain HTTP to other machines too.") var plainHTTP = false

    func run() async throws {
        guard !(httpsOnly && plainHTTP) else { throw ValidationError("--https-only and --plain-http are mutually exclusive") }
        guard !(httpsOnly || plainHTTP || weight != nil) || !(seed + founder).isEmpty else {
            throw CommandFailure.usage(
                "ca issue", output, "\(httpsOnly ? "--https-only" : plainHTTP ? "--plain-http" : "--weight") applies only to node.yaml",
                hint: "add --name, --region, --host and --seed, or --founder")
        }
        guard !newRegion || !seed.isEmpty else { throw CommandFailure.usage("ca issue", output, "--new-region needs --seed") }
        if let client { return try issue(client: client) }
        guard let node else {
            throw CommandFailure.usage("ca issue", output, "no node or client specified", hint: "specify --node N or --client NAME")
        }
        guard node > 0 else { throw CommandFailure.usage("ca issue", "--node 0", "node ids start at 1") }
        var template = try template(node)
        template?.directory = directory
        template?.aliases = host
        template?.opensPlainHTTP = plainHTTP
        template?.beginsRegion = newRegion
        if let weight { template?.weight = weight }
        try template?.check()
        let hosts = template.map { known in [known.member.host] + host.filter { $0 != known.member.host } } ?? host
        let cluster = try Certificates.issue(node: node, hosts: hosts, days: days, from: authority, to: output)
        try template?.write(to: "\(output)/node.yaml", cluster: cluster)
        Terminal.line("Created the identity of node \(node) of cluster \(cluster) in \(output).")
        Terminal.line(
            "  node.pem, node-key.pem, ca.pem, gossip-keys, admin-token\(template == nil ? "" : ", node.yaml"): copy all to the node")
    }

    private func issue(client: String) throws {
        guard node == nil, host.isEmpty, name == nil, region == nil, seed.isEmpty, founder.isEmpty else {
            throw CommandFailure.usage(
                "ca issue", output, "--client cannot be combined with --node, --host, --name, --region, --seed or --founder",
                hint: "these options apply only to nodes")
        }
        try Certificates.issue(client: client, days: days, from: authority, to: output)
        Terminal.line("Created the identity of client \(client) in \(output): copy client.pem, client-key.pem and ca.pem to its host.")
    }

    /// Nil if the options ask for a certificate alone.
    private func template(_ node: UInt64) throws -> NodeTemplate? {
        let joins = name != nil || region != nil || !seed.isEmpty
        guard founder.isEmpty else {
            guard !joins else {
                throw CommandFailure.usage("ca issue", output, "--founder cannot be combined with --name, --region or --seed")
            }
            return try NodeTemplate(founder: node, of: founder.map { try NodeTemplate.Member(founder: $0) })
        }
        guard joins else { return nil }
        guard let name, let region, let address = host.first, !seed.isEmpty else {
            throw CommandFailure.usage("ca issue", output, "node.yaml needs --name, --region, --host and --seed")
        }
        return NodeTemplate(joining: node, .init(name: name, region: region, host: address), seeds: seed)
    }
}
