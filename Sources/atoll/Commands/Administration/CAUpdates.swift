import ArgumentParser
import Console
import NodeServer

struct CARenew: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "renew", abstract: "Renew all nodes' certificates over the API, or one in place. Keys, identities and hosts stay.",
        discussion: """
            With --all, the CA directory's ca.pem and admin-token are the defaults for connecting, and the exit code is 1 if a node was \
            missed. A running node also reloads its tls_dir within seconds. To renew the CA's own certificate, name the CA directory twice.
            """)
    @Argument(help: "CA directory.") var authority: String
    @Argument(help: "Directory that contains node.pem or client.pem. The private key is not needed.") var directory: String?
    @Flag(help: "Renew every node of the cluster, and give it the current ca.pem.") var all = false
    @Option(help: "Days from now until the certificate expires, 1 to 3650. (default: 365; for the CA, 3650)") var days: Int?
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard all == (directory == nil) else { throw ValidationError("specify either a directory or --all") }
        guard all || !output.json && cluster.endpoint == nil else { throw ValidationError("--endpoint and --json need --all") }
    }

    func run() async throws {
        guard let directory else {
            return try await CertificateRollout("ca renew", authority: authority, cluster: cluster, json: output.json).renew(days: days)
        }
        let renewed = try Certificates.renew(in: directory, days: days, from: authority)
        Terminal.line("Renewed the certificate of \(renewed.holder) until \(renewed.expires).")
        Terminal.line("  \(renewed.path): copy it to each host that uses it")
    }
}

struct CARevoke: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "revoke", abstract: "Make all nodes refuse a certificate, and every other one for the same key. This is permanent.")
    @Argument(help: "CA directory.") var authority: String
    @Argument(help: "The node.pem or client.pem to revoke.") var certificate: String?
    @Option(help: ArgumentHelp("Instead, revoke every certificate of this NFS client.", valueName: "name")) var client: String?
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (certificate == nil) != (client == nil) else { throw ValidationError("specify either a certificate or --client") }
    }

    func run() async throws {
        try await CertificateRollout("ca revoke", authority: authority, cluster: cluster, json: output.json)
            .revoke(client.map { .client($0) } ?? .certificate(file: certificate ?? ""))
    }
}

struct CARotate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rotate", abstract: "Replace the CA's key without downtime, in three steps.",
        discussion: "Each step needs every node, can be repeated, and prints what to do before the next.")
    @Argument(help: "CA directory.") var authority: String
    @Option(help: "add: trust a new key. use: renew the nodes' certificates with it. remove: distrust the old key.")
    var step: CertificateRollout.Step
    @Option(help: "With --step use: days until the certificates expire, 1 to 3650. (default: 365)") var days: Int?
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func validate() throws { guard days == nil || step == .use else { throw ValidationError("--days needs --step use") } }

    func run() async throws {
        try await CertificateRollout("ca rotate", authority: authority, cluster: cluster, json: output.json).rotate(step, days: days)
    }
}

extension CertificateRollout.Step: ExpressibleByArgument {}
