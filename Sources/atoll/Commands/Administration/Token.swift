import APISchema
import ArgumentParser
import Console
import FileCommands
import LocalCluster
import NodeServer

struct Token: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token",
        abstract: "Create, list and revoke API tokens, and replace the admin token.",
        discussion: """
            Examples:
              atoll token create ci --volume data --write --expires 30d
              atoll token revoke ci
            """,
        subcommands: [TokenCreate.self, TokenListCommand.self, TokenRevoke.self, TokenRotateAdmin.self])
}

struct TokenCreate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a token and print its secret, which is shown only once.",
        discussion: "Without --volume, --nfs, --environment or --admin, the token covers the current environment.")
    @Argument(help: "Name: 1 to 64 characters from A-Z a-z 0-9 - _ .") var name: String
    @Option(help: ArgumentHelp("Grant access to this volume (repeatable).", valueName: "name"), transform: Volume.name)
    var volume: [String] = []
    @Option(help: ArgumentHelp("Grant access to this network file system (repeatable).", valueName: "name"), transform: NFS.name)
    var nfs: [String] = []
    @Option(help: ArgumentHelp("Grant access to everything in this environment (repeatable).", valueName: "name"))
    var environment: [String] = []
    @Flag(help: "Grant write access as well as read access.") var write = false
    @Flag(help: "Grant full access to the cluster, including nodes and tokens.") var admin = false
    @Flag(name: .customLong("s3"), help: "Create an access key and a secret key for the S3 API instead of a bearer token.") var s3 = false
    @Option(help: ArgumentHelp("Expire after this time, such as 12h or 30d (default: never).", valueName: "duration"))
    var expires: String?
    @OptionGroup var current: EnvironmentOptions
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard !admin || (volume + nfs + environment).isEmpty else {
            throw ValidationError("--admin covers the whole cluster; omit it, or omit --volume, --nfs and --environment")
        }
    }

    func run() async throws {
        var token = try NewToken(name: name, expires: expires)
        (token.volumes, token.shares, token.write, token.admin, token.s3) = (volume, nfs, write, admin, s3)
        token.environments = environment.map(current.qualified)
        let target = ClientTarget(cluster: cluster, environment: current.name, region: nil, limit: nil)
        let created = try await Connection.run(cluster, .any, "token create") { try await token.create(target, $0) }
        let expiry = expires.map { "It expires in \($0)." } ?? "It does not expire."
        Terminal.error("Created token '\(name)' (id \(created.id)) with \(created.access). \(expiry) The secret is shown only once.")
        guard output.json else {
            guard let key = created.accessKeyID else { return Terminal.line(created.secret) }
            return Terminal.line("AWS_ACCESS_KEY_ID=\(key)\nAWS_SECRET_ACCESS_KEY=\(created.secret)")
        }
        Show.json { writer in
            writer.object {
                $0.field("id", created.id)
                $0.field("name", name)
                guard let key = created.accessKeyID else { return $0.field("token", created.secret) }
                $0.field("access_key_id", key)
                $0.field("secret_access_key", created.secret)
            }
        }
    }
}

struct TokenListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "list", abstract: "List the valid tokens, without their secrets.")
    @Flag(help: "Include expired and revoked tokens.") var all = false
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        try await Connection.run(cluster, .any, "token list") { try await TokenList.show($0.client, all: all, json: output.json) }
    }
}

struct TokenRevoke: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "revoke", abstract: "Revoke a token.")
    @Argument(help: "Token name or id.") var token: String
    @OptionGroup var cluster: EndpointOptions

    func run() async throws {
        Terminal.line(try await Connection.run(cluster, .any, "token revoke") { try await TokenList.revoke(token, $0.client) })
    }
}

struct TokenRotateAdmin: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rotate-admin",
        abstract: "Replace a local cluster's admin token; with --authority, advance a remote cluster's token file by one rotation step.",
        discussion: "Mounts and programs that use the old token lose access when it is removed, and all dashboard logins end.")
    @OptionGroup var cluster: ClusterOptions
    @Option(help: ArgumentHelp("CA directory of a remote cluster, created by `atoll ca init`.", valueName: "dir"))
    var authority: String?

    func validate() throws {
        guard authority == nil || cluster.dataDirectory == nil else {
            throw ValidationError("--authority and --data-dir are mutually exclusive; specify only one")
        }
        guard authority != nil || cluster.dataDirectory != nil || WorkspaceOptions.variable("ATOLL_ENDPOINT") == nil else {
            throw ValidationError("ATOLL_ENDPOINT is set; give --authority for that cluster, or --data-dir for a local one")
        }
    }

    func run() async throws {
        guard let authority else {
            let directory = ClusterDirectory(cluster.dataDirectory)
            try await AdminTokenRotation.rotate(directory)
            return Terminal.line("Replaced the admin token in \(directory.tokenFile). Restart mounts and programs that use the old one.")
        }
        let path = "\(authority)/admin-token"
        let step = try AdminTokenRotation.advance(path)
        let (done, next) =
            switch step {
            case .added: ("a new token is added as the last line", "Only then repeat this command.")
            case .used:
                ("the new token is now the first line, which clients use", "Give it to all administrators, then repeat this command.")
            case .removed: ("the old token is removed", "Then the rotation is complete.")
            }
        Terminal.line("Step \(step.rawValue) of 3: \(done).")
        Terminal.line("Next: copy \(path) to every node, and wait until each logs \"reloaded the admin token file\".")
        Terminal.line(next)
    }
}
