import Console
import NodeRuntime

/// The `node.yaml` that `ca issue` writes, for a founder or for a node that joins.
package struct NodeTemplate {
    package struct Member {
        let name: String
        let region: String
        package let host: String

        package init(name: String, region: String, host: String) { (self.name, self.region, self.host) = (name, region, host) }

        /// Parses `NAME,REGION,HOST`.
        package init(founder text: String) throws {
            let fields = text.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
            guard fields.count == 3, !fields.contains("") else {
                throw CommandFailure.usage(
                    "ca issue", "--founder \(text)", "expected NAME,REGION,HOST", hint: "for example, fra-1,eu-central-1,10.0.1.10")
            }
            let isHost = fields[2].allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.:".contains($0)) }
            guard isHost, fields[2].count(where: { $0 == ":" }) != 1 else {
                throw CommandFailure.usage("ca issue", "--founder \(text)", "HOST must be a host name or an address, without a port")
            }
            self.init(name: fields[0], region: fields[1], host: fields[2])
        }

        var peer: String { host.contains(":") ? "[\(host)]:7400" : "\(host):7400" }
    }

    private let id: UInt64
    package let member: Member
    private let founders: [Member]
    private let seeds: [String]
    /// Where the certificates and secrets will be installed on the node.
    package var directory = "/etc/atoll"
    /// Otherwise plain HTTP is confined to loopback.
    package var opensPlainHTTP = false
    package var weight = 100
    package var beginsRegion = false
    /// Further names and addresses of the node.
    package var aliases: [String] = []

    /// `::` serves both address families, but cannot be bound on a machine without IPv6. Gossip to an IPv6 peer needs it too.
    private var listenHost: String {
        let usesIPv6 = ([member.host] + aliases).contains { $0.contains(":") } || seeds.contains { $0.hasPrefix("[") }
        return usesIPv6 ? Self.quoted("::") : "0.0.0.0"
    }

    package init(joining id: UInt64, _ member: Member, seeds: [String]) {
        (self.id, self.member, founders, self.seeds) = (id, member, [], seeds)
    }

    /// A founder's id is its position in the list, from 1.
    package init(founder id: UInt64, of founders: [Member]) throws {
        guard (1...UInt64(max(founders.count, 1))).contains(id) else {
            throw CommandFailure.usage(
                "ca issue", "--node \(id)", "there are only \(founders.count) founders", hint: "a node that joins later takes --seed")
        }
        guard Set(founders.map(\.name)).count == founders.count, Set(founders.map(\.host)).count == founders.count else {
            throw CommandFailure.usage("ca issue", "--founder", "two founders have the same name or host")
        }
        let member = founders[Int(id) - 1]
        (self.id, self.member, self.founders) = (id, member, founders)
        seeds = founders.filter { $0.name != member.name }.prefix(64).map(\.peer)
    }

    /// Throws if a node would refuse the file.
    package func check() throws {
        do {
            _ = try ReadConfig.parse(text(cluster: String(repeating: "0", count: 22)), path: "node.yaml")
        } catch let error as ConfigError {
            throw CommandFailure.usage("ca issue", "node.yaml", "\(error.key): \(error.reason)")
        }
    }

    package func write(to path: String, cluster: String) throws { try LocalFiles.write(text(cluster: cluster), to: path) }

    private func text(cluster: String) -> String {
        let bootstrap = founders.enumerated().map { index, founder in
            "  - {id: \(index + 1), name: \(Self.scalar(founder.name)), region: \(Self.scalar(founder.region)), "
                + "peer: \(Self.quoted(founder.peer)), gossip: \(Self.quoted(founder.peer))}\n"
        }
        return """
            # \(founders.isEmpty ? "A node that joins" : "A founder of") the cluster: docs/reference/configuration.md has every setting.
            node: {id: \(id), name: \(Self.scalar(member.name)), region: \(Self.scalar(member.region))\(beginsRegion ? ", new_region: true" : "")}
            cluster: {id: \(cluster), name: production}
            data_dir: /var/lib/atoll
            tls_dir: \(Self.scalar(directory))
            gossip_key_file: \(Self.scalar(directory + "/gossip-keys"))
            admin_token_file: \(Self.scalar(directory + "/admin-token"))
            listen: {host: \(listenHost), peer: 7400, gossip: 7400, https: 7443, http: 7480\(opensPlainHTTP ? "" : ", http_host: 127.0.0.1")}
            advertise_host: \(Self.scalar(member.host))
            \(founders.isEmpty ? "" : "bootstrap:\n" + bootstrap.joined())seeds: [\(seeds.map(Self.quoted).joined(separator: ", "))]
            limits: {weight: \(weight)}

            """
    }

    /// Quotes the text unless YAML would read it as it is.
    private static func scalar(_ text: String) -> String {
        let isPlain = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_./".contains($0)) }
        return isPlain && !["", "-", "null"].contains(text.lowercased()) ? text : quoted(text)
    }

    private static func quoted(_ text: String) -> String {
        "\"" + text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"").replacing("\n", with: "\\n") + "\""
    }
}
