import Console
package import NodeAPI

/// The `node.yaml` of a node that joins an existing cluster.
package enum JoinConfiguration {
    /// Writes the file and validates it. `directory` is where the certificates and secrets will be installed on the node.
    /// `httpsOnly` confines plain HTTP to loopback.
    package static func write(
        to path: String, node: NodeConfig.Identity, cluster: String, address: String, seeds: [String], directory: String, httpsOnly: Bool
    ) throws {
        let list = seeds.map { "\"\($0)\"" }.joined(separator: ", ")
        try LocalFiles.write(
            """
            # A node that joins the cluster: docs/reference/configuration.md has every setting.
            node: {id: \(node.id), name: \(node.name), region: \(node.region)}
            cluster: {id: \(cluster), name: production}
            data_dir: /var/lib/atoll
            tls_dir: \(directory)
            gossip_key_file: \(directory)/gossip-keys
            admin_token_file: \(directory)/admin-token
            listen: {host: 0.0.0.0, peer: 7400, gossip: 7400, https: 7443, http: 7480\(httpsOnly ? ", http_host: 127.0.0.1" : "")}
            advertise_host: \(address)
            seeds: [\(list)]
            limits: {weight: 100}

            """, to: path)
        _ = try ReadConfig.read(path)
    }
}
