import ArgumentParser
import AtollClient
import LocalCluster
import MountHost

/// `atoll run`: a program with file systems at the paths that it expects, seen by nobody else; in a cluster with network
/// namespaces, inside a region.
struct Run: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Run a program with private mounts, or inside a region's network.",
        discussion: """
            With --mount, only the program sees the mounts. When it exits, volume changes are committed and the mounts end. Locks on a \
            volume hold only within one mount.

            In a cluster created with `atoll up --network namespaces`, the program runs in the region's network namespace, and its \
            traffic uses that region's links. ATOLL_CLUSTER and ATOLL_APP identify the cluster and the app to the program.

            Example:
              atoll run --region eu-west-1 --mount volume/models:/mnt -- ls /mnt
            """)

    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var scope: EnvironmentOptions
    @Option(help: "Region to run in (default: the cluster's first region).")
    var region: String?
    @Option(
        help: ArgumentHelp(
            """
            File system and mount path. The source is KIND/NAME[@VERSION][/SUBDIRECTORY]. Add :ro for read-only, or :follow to also move \
            with the source's tag, or without one to each new version. The options for volumes below may follow too, for this mount \
            alone, as in :reload-every=5,refuse-locks. Give one for each file system.
            """, valueName: "source:path[:options]"), transform: RunMount.init)
    var mount: [RunMount] = []
    @OptionGroup var cache: CacheOptions
    @Flag(help: "For the read-only volumes: cache whole files, which the kernel reads directly, as with `atoll mount --passthrough`.")
    var passthrough = false
    @OptionGroup var volumes: VolumeMountFlags
    @Option(
        help: ArgumentHelp(
            "Record a mount to this trace file. With several mounts, give one for each network file system, in order.", valueName: "file"))
    var record: [String] = []
    @Option(
        help: ArgumentHelp(
            "Run as an app with this name. The app and its ephemeral file systems end when the program exits.", valueName: "name"))
    var app: String?
    @Argument(parsing: .postTerminator, help: "Program and its arguments, after --.")
    var command: [String] = []

    private var shared: MountSpec { volumes.spec(with: [.passthrough: passthrough]) }
    private var recorded: [RunMount] { mount.count == 1 ? mount : mount.filter { !$0.isVolume } }

    func validate() throws {
        if command.isEmpty, let file = CommandLine.arguments.first(where: { $0.hasSuffix(".py") || $0.contains(".py::") }) {
            throw ValidationError("to run an app of the Python SDK, use `python -m atoll run \(file)`; put any other program after --")
        }
        guard !command.isEmpty else { throw ValidationError("specify a command to run: atoll run [--region R] [--mount …] -- COMMAND…") }
        for mount in mount { if let obstacle = mount.obstacle { throw ValidationError("--mount: \(obstacle)") } }
        guard Set(mount.map(\.path)).count == mount.count else { throw ValidationError("--mount: two mounts have the same path") }
        for one in mount {
            for other in mount where other.path.hasPrefix(one.path + "/") {
                throw ValidationError("--mount: \(other.path) is below \(one.path)")
            }
        }
        guard Set(mount.map { $0.isVolume ? $0.name.name : $0.source }).count == mount.count else {
            throw ValidationError("--mount: a file system can be mounted only once")
        }
        for flag in shared.given where !mount.contains(where: { $0.takes(flag) }) {
            let which = flag == .passthrough ? "volumes that are mounted with :ro, :follow or @VERSION" : "volumes"
            throw ValidationError("--\(flag.rawValue) applies to \(flag.isForWriters ? "writable " : "")\(which), and no --mount names one")
        }
        for one in mount {
            let obstacle = one.spec(with: shared).obstacle(kind: one.kind, .fstab)
            if let obstacle { throw ValidationError("--mount \(one.source): \(obstacle)") }
        }
        guard record.isEmpty || record.count == recorded.count else {
            throw ValidationError("a trace covers one file system; give one --record for a single --mount, or one for each nfs/ mount")
        }
    }

    func run() async throws {
        let target = ClientTarget(cluster: cluster, environment: scope.name, region: region, limit: nil)
        let mounts = mount.map { mount in ProgramLauncher.Mount(path: mount.path) { try settings(for: mount, target) } }
        try await ProgramLauncher(command, target: target, app: app).run(with: mounts)
    }

    private func settings(for mount: RunMount, _ target: ClientTarget) throws -> MountSettings {
        let spec = mount.spec(with: shared)
        let storage = try cache.resolved(isRequired: spec.isOn(.passthrough))
        var settings = MountSettings(
            kind: mount.kind, name: mount.name.name, spec: spec, target: target, cache: storage, timeoutPolicy: .block)
        settings.record = zip(recorded, record).first(where: { $0.0.path == mount.path })?.1
        return settings
    }
}
