import ArgumentParser
import AtollClient
import Console
import Foundation
import LocalCluster
import MountHost
import Primitives

/// `atoll mount`: a file system as a directory of this machine.
struct MountVerb: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mount", abstract: "Mount a file system on a directory.",
        discussion: """
            The mount runs in the background until `atoll unmount`. In /etc/fstab, use the type fuse.atoll, and these options without \
            their dashes.

            A volume mount shows the version that was newest when it started, plus its own writes. Writes are staged, then \
            committed every few seconds, on `sync MOUNTPOINT` and on unmount. No commit changes what the mount sees: \
            run `atoll volume reload`, or pass \
            --reload-every, to see other clients' commits. Locks on a volume hold only within one mount.

            Examples:
              atoll mount volume/models ./mnt --region ap-northeast-1
              atoll mount volume/models ./live --follow production
              atoll mount nfs/share ./share --read-only
            """)

    enum Unreachable: String, ExpressibleByArgument, Sendable { case block, fail }

    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var scope: EnvironmentOptions
    @Option(help: "Client region; requests go to a node in this region.")
    var region: String?
    @Flag(help: "Mount read-only.")
    var readOnly = false
    @Option(help: ArgumentHelp("Mount this version, tag or snapshot, read-only.", valueName: "version"))
    var at: String?
    @Option(
        help: ArgumentHelp(
            "For volumes: mount read-only, and move with this tag. Omit the tag to move to each new version.", valueName: "tag"))
    var follow: String?
    @Option(help: ArgumentHelp("Show files as belonging to this group, with their owner's permissions until a chmod.", valueName: "gid"))
    var group: UInt32?
    @Option(help: ArgumentHelp("Mount only this subdirectory.", valueName: "path"))
    var subPath: String?
    @Option(help: ArgumentHelp("For volumes: the mount's name in commits, tag histories and lists of followers.", valueName: "name"))
    var clientName: String?
    @Option(help: ArgumentHelp("Behavior while the file system is unreachable: block (default) or fail.", valueName: "block|fail"))
    var onUnreachable = Unreachable.block
    @Option(help: ArgumentHelp("With --on-unreachable fail: timeout for each operation (default 30).", valueName: "seconds"))
    var timeout: Double?
    @Option(help: ArgumentHelp("How long to cache names and attributes (default 3; for volumes, until a reload).", valueName: "seconds"))
    var attributeCache: Double?
    @OptionGroup var volume: VolumeMountFlags
    @Option(help: ArgumentHelp("Log each request to this file, one per line.", valueName: "file"))
    var accessLog: String?
    @Option(help: ArgumentHelp("Record operations to this trace file, for `atoll compare --trace`.", valueName: "file"))
    var record: String?
    @OptionGroup var cache: CacheOptions
    @Flag(help: "For read-only volumes: cache whole files, which the kernel reads directly. They are verified once, not on every read.")
    var passthrough = false
    @Flag(help: "With --follow: copy each version's large files into the disk cache before moving to it.")
    var warm = false
    @OptionGroup var distance: DistanceOptions
    @Flag(help: "Stay in the foreground until Ctrl-C or `atoll unmount`.")
    var foreground = false
    @Flag(help: "With --foreground: unmount immediately, without committing, when standard input closes.")
    var endWithInput = false
    @Option(help: .private) var fuseOption: [String] = []
    @Argument(
        help: ArgumentHelp("File system to mount: volume/NAME[@VERSION] or nfs/NAME. An id can replace the name.", valueName: "source"))
    var source: String
    @Argument(help: ArgumentHelp("Empty directory to mount on.", valueName: "mountpoint"))
    var mountPoint: String

    func validate() throws {
        if let timeout {
            guard onUnreachable == .fail else { throw ValidationError("--timeout requires --on-unreachable fail") }
            guard (0.1...600).contains(timeout) else { throw ValidationError("--timeout takes 0.1 to 600 seconds") }
        }
        if let attributeCache, !(0...3_600).contains(attributeCache) { throw ValidationError("--attribute-cache takes 0 to 3600 seconds") }
        guard foreground || !endWithInput else { throw ValidationError("--end-with-input requires --foreground") }
        if let clientName, !(1...400).contains(clientName.utf8.count) { throw ValidationError("--client-name takes 1 to 400 bytes") }
        let (kind, _, spec) = try parts()
        if let obstacle = spec.obstacle(kind: kind, syntax) { throw ValidationError(obstacle) }
    }

    private var syntax: OptionSyntax { fuseOption.isEmpty ? .ofCaller : .fstab }

    /// The value of a `--follow` without a tag.
    static let everyVersion = "*"

    /// Gives a bare `--follow` a value. The word after it is its tag unless it is an option or a path.
    static func completingFollow(_ words: [String]) -> [String] {
        guard let index = words.prefix(while: { $0 != "--" }).firstIndex(of: "--follow") else { return words }
        if index + 1 < words.count, !words[index + 1].hasPrefix("-"), !words[index + 1].contains("/") { return words }
        return Array(words[...index]) + [everyVersion] + words[(index + 1)...]
    }

    static func parse(source: String, following: Bool) throws -> FilesystemName {
        let parsed = try FilesystemName.versioned(source)
        guard parsed.kind != nil else { throw ValidationError("the source must be volume/NAME or nfs/NAME, not \"\(source)\"") }
        guard let version = parsed.version else { return parsed }
        guard VersionReference(version) != nil else { throw ValidationError("@\(version) is neither a version number nor a tag") }
        guard !following || VersionTag.isValid(name: version) else { throw ValidationError("only a tag can be followed, not @\(version)") }
        return parsed
    }

    /// A version in the source stands for `--at`, or for the tag of a bare `--follow`.
    private func parts() throws -> (kind: FilesystemKind, name: String, spec: MountSpec) {
        let parsed = try Self.parse(source: source, following: follow != nil)
        var spec = volume.spec(with: [.readOnly: readOnly, .passthrough: passthrough, .warm: warm])
        spec[.at] = at.map { .text($0) }
        spec[.follow] = follow.map { $0 == Self.everyVersion ? .on : .text($0) }
        spec[.subPath] = subPath.map { .text($0) }
        spec[.group] = group.map { .number(UInt64($0)) }
        if let version = parsed.version {
            guard at == nil, spec.text(.follow) == nil else {
                throw ValidationError("the source gives a version; omit it, or omit --at and the tag after --follow")
            }
            spec[follow == nil ? .at : .follow] = .text(version)
        }
        return (parsed.kind == .nfs ? .nfs : .volume, parsed.name, spec)
    }

    func run() async throws {
        try MountPoint.requireFUSE()
        let point = MountPoint(mountPoint)
        try point.prepare()
        try MountRecord.makeFolder()
        if foreground { return try await MountRun(settings(), point).run() }
        try await MountDaemon(point).start(arguments: CommandLine.arguments)
    }

    /// The parser's message if it refuses these arguments.
    static func refusal(of arguments: [String]) -> String? {
        do { _ = try parse(arguments) } catch { return message(for: error) }
        return nil
    }

    func settings() throws -> MountSettings {
        let (kind, name, spec) = try parts()
        let target = ClientTarget(cluster: cluster, environment: scope.name, region: region, limit: nil)
        let storage = try cache.resolved(isRequired: passthrough || warm)
        var settings = MountSettings(kind: kind, name: name, spec: spec, target: target, cache: storage, timeoutPolicy: timeoutPolicy)
        (settings.syntax, settings.attributeCache) = (syntax, attributeCache)
        (settings.accessLog, settings.record, settings.clientName) = (accessLog, record, clientName)
        (settings.requireLocal, settings.endWithInput, settings.fuseOptions) = (distance.requireLocal, endWithInput, fuseOption)
        return settings
    }

    var timeoutPolicy: SessionEndpoint.TimeoutPolicy {
        switch onUnreachable {
        case .block: .block
        case .fail: .fail(.milliseconds(Int64((timeout ?? 30) * 1_000)))
        }
    }
}
