import ArgumentParser
import CSIDriver
import Console

struct CSI: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "csi", abstract: "Run the Kubernetes CSI driver, which lets pods mount file systems.",
        discussion: "The chart atoll-csi runs the driver and the mounter on every machine, and one controller.",
        subcommands: [CSIDriverCommand.self, CSIMounter.self, CSIController.self, CSIProbe.self], defaultSubcommand: CSIDriverCommand.self)
}

struct CSIDriverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "driver", abstract: "Serve the kubelet's calls. This is the default subcommand.")

    @Option(help: ArgumentHelp("Socket to listen on, in the kubelet's plugins_registry.", valueName: "path")) var socket: String
    @Option(help: ArgumentHelp("That socket as the kubelet sees it (default: the same).", valueName: "path")) var kubeletSocket: String?
    @Option(help: ArgumentHelp("Socket of `atoll csi mounter`.", valueName: "path")) var mounterSocket: String
    @Option(help: ArgumentHelp("Name of this Kubernetes node.", valueName: "name")) var nodeId: String
    @Option(help: ArgumentHelp("Comma-separated addresses of this region's Atoll nodes.", valueName: "address")) var endpoint: String
    @Option(help: ArgumentHelp("CA certificate for an HTTPS endpoint.", valueName: "file")) var caFile: String?
    @Option(help: ArgumentHelp("Name of the CSIDriver object.", valueName: "name")) var driverName = "csi.atoll.storage"
    @Flag(help: "Report problems of mounts as events of their pods. Needs a service account that may create events.") var events = false

    func run() async throws {
        let plugin = try NodePlugin(
            name: driverName, version: BuildVersion.text, nodeID: nodeId, endpoint: endpoint, caFile: caFile, mounterSocket: mounterSocket,
            events: events)
        try await plugin.run(socket: socket, kubeletSocket: kubeletSocket ?? LocalFiles.absolute(socket))
    }
}

struct CSIMounter: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mounter", abstract: "Run the pods' mounts, so that they outlast a restart of the driver.")

    @Option(help: ArgumentHelp("Socket on which to serve the driver.", valueName: "path")) var socket: String
    @Option(help: ArgumentHelp("Directory for the mounts' state and tokens. It must outlast this process.", valueName: "dir"))
    var stateDir: String
    @OptionGroup var cache: CacheOptions
    @Flag(help: "On SIGTERM, leave the mounts running for the next mounter instead of committing and ending them.") var keepMounts = false
    @Option(
        help: ArgumentHelp("The machine's /sys/fs/cgroup. Mounts run in its cgroup atoll-csi, and outlast the container.", valueName: "dir")
    )
    var cgroups: String?

    func run() async throws {
        try await Mounter.run(
            socket: socket, stateDirectory: stateDir, cacheArguments: cache.words, keepsMounts: keepMounts, cgroups: cgroups)
    }
}

struct CSIController: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "controller", abstract: "Create, expand and delete the file systems of claims.")

    @Option(help: ArgumentHelp("Socket on which to serve the provisioner and the resizer.", valueName: "path")) var socket: String
    @Option(help: ArgumentHelp("Comma-separated addresses of this region's Atoll nodes.", valueName: "address")) var endpoint: String
    @Option(help: ArgumentHelp("CA certificate for an HTTPS endpoint.", valueName: "file")) var caFile: String?
    @Option(help: ArgumentHelp("Name of the CSIDriver object.", valueName: "name")) var driverName = "csi.atoll.storage"

    func run() async throws {
        try await ControllerPlugin(name: driverName, version: BuildVersion.text, endpoint: endpoint, caFile: caFile).run(socket: socket)
    }
}

struct CSIProbe: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "probe", abstract: "Check that a driver, controller or mounter answers.")

    @Option(help: ArgumentHelp("Its socket.", valueName: "path")) var socket: String
    @Flag(help: "The socket is a mounter's.") var mounter = false

    func run() async throws { try await SocketProbe.run(socket: socket, isMounter: mounter) }
}
