import APIClient
import APISchema
import ArgumentParser
import Console
import FileAPI
import LocalCluster

/// Which cluster.
struct ClusterOptions: ParsableArguments {
    static var help: ArgumentHelp {
        "Local cluster directory (default: ATOLL_CLUSTER, else ./atoll-data, else the cluster that the Python SDK started)."
    }

    @Option(name: .customLong("data-dir"), help: ClusterOptions.help) var dataDirectory: String?
}

/// Which cluster, local or not: what every verb takes that asks nodes by their API.
struct EndpointOptions: ParsableArguments, ClusterSelection {
    // Not a nested group: a debug build validates the options at each start, in time that is exponential in the depth of the groups.
    @Option(name: .customLong("data-dir"), help: ClusterOptions.help) var dataDirectory: String?

    @Option(
        help: ArgumentHelp(
            "Connect to this node of any cluster instead of the local cluster (or set ATOLL_ENDPOINT). For TLS, begin with https://. "
                + "Of several nodes, separated by commas, the first that is ready is used.",
            valueName: "host:port"))
    var endpoint: String?

    @Option(
        help: ArgumentHelp(
            "File containing the API token. With --endpoint, you can instead set ATOLL_TOKEN_FILE (a path) or ATOLL_TOKEN (a token).",
            valueName: "file"))
    var tokenFile: String?

    @Option(help: ArgumentHelp("CA certificates to trust for https://, besides the system's (or set ATOLL_CA_FILE).", valueName: "file"))
    var caFile: String?

    func validate() throws {
        guard endpoint == nil || dataDirectory == nil else {
            throw ValidationError("--endpoint and --data-dir are mutually exclusive; specify only one")
        }
        if let caFile { ClientTrust.setDefaultFile(caFile) }
    }
}

/// Which cluster, environment and region: what every verb on file systems takes.
struct TargetOptions: ParsableArguments {
    @OptionGroup var cluster: EndpointOptions

    @OptionGroup var scope: EnvironmentOptions

    @Option(help: "Client region; requests go to a node in this region.")
    var region: String?

    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Timeout for the whole command (default: 30 per request, 120 per commit, 600 per clone).",
            valueName: "seconds"))
    var timeout: Double?

    func validate() throws {
        guard let timeout else { return }
        guard (0.1...600).contains(timeout) else { throw ValidationError("--timeout takes 0.1 to 600 seconds") }
    }

    var environment: String { scope.name }

    var limit: Duration? { timeout.map { .milliseconds(Int64($0 * 1_000)) } }

    var resolved: ClientTarget { ClientTarget(cluster: cluster, environment: environment, region: region, limit: limit) }
}

/// What to do about a network file system that lives in another region.
struct DistanceOptions: ParsableArguments {
    @Flag(help: "Fail instead of warning if the primary region is not the client's region.")
    var requireLocal = false
}

struct OutputOptions: ParsableArguments {
    @Flag(help: "Print JSON.")
    var json = false
}

/// For programs that need to tell one failure from another.
struct FailureOptions: ParsableArguments {
    @Flag(help: "If a node refuses, also print the HTTP API's error object on standard output.")
    var jsonErrors = false

    func reportingFailure(_ body: () async throws -> Void) async throws {
        do {
            try await body()
        } catch let failure as CommandFailure {
            if jsonErrors, let code = failure.code {
                let report = FileFailure(
                    code, operation: failure.operation, object: failure.object, cause: failure.cause, hint: failure.hint)
                Show.json { report.write(to: &$0) }
            }
            throw failure
        }
    }
}

struct ConfirmOptions: ParsableArguments {
    @Flag(name: [.customShort("y"), .long], help: "Do not prompt for confirmation.")
    var yes = false
}
