import APISchema
import ArgumentParser
import BucketImport
import Console
import FileAPI
import FileCommands
import LocalCluster
import MountHost

struct RegionOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Keep the volume only in these regions, separated by commas, or in all.", valueName: "regions|all"))
    var replicateTo: String?
    @Option(help: ArgumentHelp("Give these regions the metadata, and cache content there when it is read.", valueName: "regions|none"))
    var onDemand: String?

    var stored: [String]? { Self.list(replicateTo, empty: "all") }
    var cached: [String]? { Self.list(onDemand, empty: "none") }

    /// An empty name stays, and is refused as an unknown region.
    private static func list(_ text: String?, empty: String) -> [String]? {
        text.map { $0 == empty ? [] : $0.split(separator: ",", omittingEmptySubsequences: false).map(String.init) }
    }
}

struct VolumeRegions: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "regions", abstract: "Show or change the regions of a volume.",
        discussion: """
            A region that is removed keeps its copies until the others have them. Commit its mounts first: their sessions end.

            Examples:
              atoll volume regions records
              atoll volume regions records --replicate-to eu-west-1,us-east-1 --wait
            """)
    @Argument(help: Volume.nameHelp, transform: Volume.name) var name: String
    @OptionGroup var regions: RegionOptions
    @Option(help: "New home region (default: the present one, or the nearest that remains).") var home: String?
    @Flag(help: "Add a region even if it seems too small for the volume.") var force = false
    @Flag(help: "Wait until the content has moved.") var wait = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        try await target.subcommand(.volume, "regions")
            .regions(name, replicateTo: regions.stored, onDemand: regions.cached, home: home, force: force, waits: wait, json: output.json)
    }
}

struct VolumeWarm: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "warm", abstract: "Fill the caches of a region, of its nodes with buckets, or of a mount, ahead of a job.",
        discussion: """
            Examples:
              atoll volume warm datasets /imagenet --region ap-northeast-1 --at production
              atoll volume warm ./mnt /weights
            """)
    @Argument(help: Volume.versionedMountHelp, transform: Volume.versionedOrMount) var name: FilesystemName
    @Argument(help: "File or directory.") var path = "/"
    @Option(help: "Warm this version or tag.") var at: String?
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        if at != nil, name.name.contains("/") { throw ValidationError("--at needs a volume's name, not a mount point") }
    }

    func run() async throws {
        guard !name.name.contains("/") else {
            return try FilesystemVerb.show(
                await MountWarming.run(name.name, below: path, within: target.limit), of: path, json: output.json)
        }
        let verb = target.subcommand(.volume, "warm")
        try await verb.warm(name.name, path, version: try name.reference(or: at, verb.operation), json: output.json)
    }
}

struct VolumeImport: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import", abstract: "Copy the objects of an S3 bucket into a volume, as one version.",
        discussion: """
            Run it again to resume, or to copy what has changed. It removes no files. It reads the usual AWS variables and profiles.
            Without AWS keys it sends unsigned requests, which a public bucket accepts.

            Example:
              atoll volume import datasets s3://public-data/imagenet /imagenet
            """)
    @Argument(help: Volume.nameHelp, transform: Volume.name) var name: String
    @Argument(help: "s3://BUCKET, s3://BUCKET/PREFIX or s3://BUCKET/KEY.") var source: String
    @Argument(help: "Directory in the volume.") var path = "/"
    @Option(name: [.customShort("m"), .long], help: "Message for the history.") var message: String?
    @Flag(help: "Read a public bucket without your AWS keys.") var noSignRequest = false
    @Flag(help: "Omit archived objects instead of failing.") var skipArchived = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let verb = target.subcommand(.volume, "import")
        guard let directory = FilePath(path) else { throw CommandFailure.usage(verb.operation, path, "a path cannot contain \"..\"") }
        let options = ImportJob.Options(message: message, isAnonymous: noSignRequest, skipsArchived: skipArchived, json: output.json)
        try await verb.run(whenStalled: StallRule.resuming()) { connection in
            let volume = try await verb.find(name, connection)
            try await FailureNames(volume, verb.operation).run {
                try await ImportJob.run(source, into: volume.id, at: directory, connection, options)
            }
        }
    }
}
