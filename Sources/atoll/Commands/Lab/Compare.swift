import ArgumentParser
import Comparison
import Console
import Experiments
import Reports
import SettingsFiles
import Workloads

/// `atoll compare`: what a single-region file system costs, what a replicated volume costs, and
/// where they cross over; measured on a running cluster, simulated, or both.
struct Compare: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "compare",
        abstract: "Compare a network file system with a volume from every region.",
        discussion: """
            Runs the built-in workloads, a trace, or your own command. Workloads and commands run in a real mount of each kind from each \
            region. A command has the mount as its working directory, and its output goes to log files in the report directory.

            Workloads: \(BuiltinFile.workloads.map(\.name).joined(separator: ", ")), or the path of a file. \
            Maps: \(BuiltinFile.maps.map(\.name).joined(separator: ", ")), or the path of a file.

            Examples:
              atoll compare
              atoll compare --input ./project -- make
              atoll compare --simulated --map azure -w small-files
              atoll compare --writes us-east-1=20GB/day --reads eu-west-1=100/day
            """)

    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var scope: EnvironmentOptions

    @Flag(help: "Measure the running cluster (the default).")
    var live = false
    @Flag(help: "Simulate the same workloads in virtual time, on any map. Needs no cluster.")
    var simulated = false
    @Flag(help: "Measure the running cluster, simulate it, and report the prediction error.")
    var both = false
    @Option(
        name: [.customShort("w"), .long], help: "Workload name, file, or all; repeatable (default: all, or none with a command or --trace)."
    )
    var workload: [String] = []
    @Option(
        help: """
            Replay a recorded trace (JSON Lines; see docs/reference/workloads.md). A trace of one region runs from every region. Only \
            workloads named with --workload also run.
            """)
    var trace: String?
    @Option(
        name: .customLong("map-region"),
        help: """
            With --trace: REGION=REGION replays a region of the trace in one region of the cluster; repeatable. Other regions that \
            match map to themselves, and the rest take the remaining regions in order.
            """)
    var mapRegion: [String] = []
    @Option(help: "Record the clients' operations on the network file system to this trace file. Needs a running cluster.")
    var record: String?
    @Option(help: "Directory for report.html, report.md and report.json.")
    var report = ReportFolder.defaultPath
    @Option(
        help: """
            Directory of input files. A command starts in a copy of it (default: empty). Workloads take their files from it (default: \
            this machine's system directories; synthetic sizes when simulated).
            """)
    var input: String?
    @Option(help: "Primary region (default: the trace's home, the first region, or the region of --endpoint).")
    var primary: String?
    @Option(help: "Region map to simulate (default aws). On a running cluster it supplies only prices; `atoll up --map` changes links.")
    var map: String?
    @Option(
        help: """
            Time after which a live run applies each workload's limits, 10 to 86400 s (default 240). Every operation runs at least once per \
            repetition, so the run may take longer. Excludes a command, faults and the cost measurements of --both.
            """)
    var seconds: Int?
    @Option(name: .customLong("fault-seconds"), help: "Duration of each built-in fault, 1 to 86400 s (default 10).")
    var faultSeconds: Int?
    @Option(
        help: "Run these faults instead of the default workloads and faults: a scenario file, or some of cut-link,partition,primary-lost.")
    var faults: String?
    @Flag(help: "Before the other faults, cut only the link between the primary region and the farthest one. Needs three regions.")
    var cutLink = false
    @Flag(
        name: .customLong("no-faults"),
        help: """
            Skip fault injection. By default, after the measurements and with clients running, one region of the local cluster is \
            isolated temporarily, and then the primary region's nodes are killed and restarted. Faults are never injected through \
            --endpoint.
            """)
    var noFaults = false
    @Option(help: "Use this empty network file system instead of creating one. Written data is kept.", transform: NFS.name)
    var nfs: String?
    @Option(help: "Use this empty volume instead of creating one. Written data is kept.", transform: Volume.name)
    var volume: String?
    @Flag(help: "Keep the temporary file systems afterwards.")
    var keep = false
    @Flag(help: "Use a model of Linux's NFS client instead of real or modelled FUSE mounts.")
    var modelledClient = false
    @Option(help: "Runs of the command on each kind from each region, 1 to 20 (default 3).")
    var runs: Int?
    @Option(help: "nfs or volume, with an optional :FACTOR (default 1.1). Exit with 3 unless it is that much faster, summed over regions.")
    var expect: String?
    @OptionGroup(title: "Simulated") var planning: PlanningOptions
    @OptionGroup(title: "Monthly bill") var bill: BillOptions
    @Flag(help: "Print every table and progress message instead of the summary.")
    var verbose = false
    @OptionGroup var output: OutputOptions
    @Argument(parsing: .postTerminator, help: "Command to run on real mounts, after --.")
    var command: [String] = []

    func validate() throws {
        let values: [String: (any CustomStringConvertible)?] = [
            "--data-dir": cluster.dataDirectory, "--endpoint": cluster.endpoint, "--token-file": cluster.tokenFile,
            "--ca-file": cluster.caFile, "--env": scope.env, "--workspace": scope.workspace, "--workload": workload.first, "--trace": trace,
            "--map-region": mapRegion.first, "--record": record, "--input": input, "--primary": primary, "--map": map, "--seconds": seconds,
            "--faults": faults, "--fault-seconds": faultSeconds, "--nfs": nfs, "--volume": volume, "--runs": runs,
            CompareOptionRules.command: command.first,
            "--regions": planning.regions, "--nodes-per-region": planning.nodesPerRegion, "--seed": planning.seed,
            "--expect": expect, "--costs": planning.costs, "--clients": planning.clients.first, "--write-size": planning.writeSize,
            "--writes": bill.writes.first, "--keep-for": bill.keepFor, "--file-size": bill.fileSize, "--zones": bill.zones,
            "--reads": bill.reads.first, "--storage-price": bill.storagePrice, "--keep-versions": bill.keepVersions,
        ]
        let flags = [
            "--live": live, "--simulated": simulated, "--both": both, "--no-faults": noFaults, "--keep": keep,
            "--modelled-client": modelledClient, "--advise": planning.advise, "--cut-link": cutLink,
        ]
        if let mistake = CompareOptionRules(values: values, flags: flags, sweeps: planning.sweep).mistake { throw ValidationError(mistake) }
    }

    func run() async throws {
        if let job = try bill.applied(to: job, planning) { return try await job.run() }
        if simulated { try await planning.applied(to: job).run() } else { try await liveJob.run() }
    }

    private var job: ComparisonJob {
        let injected = FaultOptions(duration: faultSeconds.map { Duration.seconds($0) }, cutsLink: cutLink, selection: faults)
        let workloads = WorkloadSelection(
            names: workload, trace: trace, regionMoves: mapRegion, skipsDefaults: !command.isEmpty || faults != nil)
        let writer = ComparisonOutput(folder: report, printsJSON: output.json, verbose: verbose, expect: expect)
        var job = ComparisonJob(
            workloads: workloads, output: writer, input: input,
            primary: primary, map: map, faults: noFaults ? nil : injected)
        job.usesModelledClient = modelledClient
        return job
    }

    var liveJob: LiveComparisonJob {
        var live = LiveComparisonJob(job, cluster: cluster, environment: scope.name, budget: .seconds(seconds ?? 240))
        live.command = command
        live.runs = runs ?? live.runs
        live.predicts = both
        live.record = record
        live.nfs = nfs
        live.volume = volume
        live.keep = keep
        return live
    }
}
