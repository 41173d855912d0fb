import APIClient
import ArgumentParser
import Console
import FileAPI
import FileCommands
import Primitives
import Workloads

/// The quota options of `create` and `configure`.
struct QuotaOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Limit on the size of the current content, such as 10GiB, or none.", valueName: "size"))
    var quotaBytes: String?
    @Option(help: ArgumentHelp("Limit on the number of files, directories and symbolic links, or none.", valueName: "n"))
    var quotaFiles: String?

    func change(_ operation: String) throws -> QuotaChange {
        func limit(_ text: String?, _ flag: String, _ expected: String, _ parse: (String) -> UInt64?) throws -> UInt64? {
            guard let text else { return nil }
            if text == "none" { return 0 }
            if let value = parse(text), value > 0 { return value }
            throw CommandFailure.usage(operation, "\(flag) \(text)", "expected \(expected)", hint: "use `\(flag) none` for no limit")
        }
        return QuotaChange(
            bytes: try limit(quotaBytes, "--quota-bytes", "a size above 0, such as 500MiB or 10GiB") { ByteSize.parse($0) },
            files: try limit(quotaFiles, "--quota-files", "a whole number above 0") { UInt64($0) })
    }

    func apply(to new: inout NewFilesystem, _ operation: String) throws {
        let wanted = try change(operation)
        new.quotaBytes = wanted.bytes == 0 ? nil : wanted.bytes
        new.quotaFiles = wanted.files == 0 ? nil : wanted.files
    }
}

struct NFSConfigure: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "configure", abstract: "Change the quota of a network file system.")
    @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
    @OptionGroup var quota: QuotaOptions
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let verb = target.subcommand(.nfs, "configure")
        try await verb.configure(name, quota: try quota.change(verb.operation), retention: RetentionChange(), json: output.json)
    }
}

struct DiskUsage: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "du", abstract: "Show the space that file systems use, and their quotas.",
        discussion: """
            Live is the current content, which a quota counts. History is what only older versions refer to. Deduplicated is the \
            current content with each chunk counted once. All sizes are before compression and replication.
            """)
    @Argument(help: "File system, as NAME or KIND/NAME (default: all in the environment).", transform: FilesystemName.unversioned)
    var name: FilesystemName?
    @Flag(help: "Include all environments.") var allEnvironments = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        try await SpaceListing(target: target.resolved, allEnvironments: allEnvironments).show(name, json: output.json)
    }
}
