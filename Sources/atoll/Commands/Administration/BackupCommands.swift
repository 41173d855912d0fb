import ArgumentParser
import Backup
import Console

/// The arguments that `backup` and `restore` share.
struct BackupOptions: ParsableArguments {
    @Argument(
        help: ArgumentHelp("Backup directory, or s3://BUCKET/PREFIX with the endpoint and keys in the AWS_* variables.", valueName: "dir"))
    var directory: String

    @Argument(
        help: ArgumentHelp(
            "File systems, as NAME, KIND/NAME or [WORKSPACE/]ENVIRONMENT/NAME (default: all, or all of --env).", valueName: "name"))
    var names: [String] = []

    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var scope: EnvironmentOptions

    @Option(help: "Client region; requests go to a node in this region.")
    var region: String?

    @Option(help: ArgumentHelp("The key of an encrypted backup directory: 32 random bytes. It encrypts a new one.", valueName: "file"))
    var keyFile: String?

    @Flag(help: "Print the result as JSON.")
    var json = false

    func validate() throws {
        guard !directory.isEmpty else { throw ValidationError("the backup directory is an empty string") }
    }

    func selection() -> BackupSelection {
        if names.isEmpty, scope.env == nil, scope.workspace != nil {
            Terminal.error("note: without names or --env, --workspace has no effect, and all workspaces are covered")
        }
        return BackupSelection(names: names, environment: scope.name, workspace: scope.chosen, isOneEnvironment: scope.env != nil)
    }
}

struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Back up file systems to a directory or a bucket, or list, verify or delete backups.",
        discussion: """
            Each file system is saved at one point in time while clients keep writing. Only chunks that the directory lacks are \
            transferred. To resume an interrupted backup, run it again. If a file system cannot be saved, the others are, and the \
            exit code is 1.
            """)

    @OptionGroup var options: BackupOptions

    @Flag(help: "List the backups in the directory. Needs no cluster.")
    var list = false

    @Flag(help: "Check the backups in the directory against their SHA-256 digests. Needs no cluster.")
    var verify = false

    @Option(help: ArgumentHelp("With --verify: check only this backup.", valueName: "id"))
    var from: UInt64?

    @Flag(help: "Read network file systems in place instead of cloning them. Fails if one keeps changing.")
    var noClone = false

    @Option(
        help: ArgumentHelp(
            "Delete all but the newest N backups of each file system, and free their space. Needs no cluster.", valueName: "n"))
    var keep: Int?

    @Option(help: ArgumentHelp("Delete this backup and free its space; repeatable. Needs no cluster.", valueName: "id"))
    var forget: [UInt64] = []

    @Option(help: ArgumentHelp("Replace the key with this one; with --copy-to, the key of the copy. Needs no cluster.", valueName: "file"))
    var newKeyFile: String?

    @Option(help: ArgumentHelp("Copy all backups to this directory or bucket, encrypted with --new-key-file.", valueName: "dir"))
    var copyTo: String?

    @OptionGroup var confirm: ConfirmOptions

    private var deletes: Bool { keep != nil || !forget.isEmpty }

    func validate() throws {
        guard copyTo == nil || newKeyFile != nil && copyTo != "" else {
            throw ValidationError("--copy-to needs a place, and --new-key-file")
        }
        guard newKeyFile == nil || !(deletes || list || verify || noClone || !options.names.isEmpty || options.scope.env != nil) else {
            throw ValidationError("--new-key-file takes no names, --env, --list, --verify, --no-clone, --keep or --forget")
        }
        guard keep ?? 1 >= 1 else { throw ValidationError("--keep must be at least 1") }
        guard !deletes || !(list || verify || noClone || !options.names.isEmpty || options.scope.env != nil) else {
            throw ValidationError("--keep and --forget only delete backups; they take no names, --env, --list, --verify or --no-clone")
        }
        guard !noClone || !(list || verify) else { throw ValidationError("--no-clone does not apply to --list or --verify") }
        guard !(list && verify) else { throw ValidationError("--list and --verify are mutually exclusive; specify only one") }
        guard options.names.isEmpty || !(list || verify) else { throw ValidationError("--list and --verify take no file system names") }
        guard from == nil || verify else { throw ValidationError("--from needs --verify") }
    }

    func run() async throws {
        let place = try BackupPlace(options.directory, keyFile: options.keyFile, "backup")
        if let newKeyFile {
            let new = try BackupPlace(copyTo ?? options.directory, keyFile: newKeyFile, "backup")
            guard copyTo == nil else { return try await KeyJobs.copy(place, to: new, json: options.json) }
            return try await KeyJobs.replaceKey(of: place, with: new, json: options.json)
        }
        if deletes, options.scope.workspace != nil {
            Terminal.error("warning: --workspace does not limit --keep and --forget, which cover the backups of all workspaces")
        }
        if deletes { return try await ForgetJob(place, keep: keep, named: forget, isConfirmed: confirm.yes, json: options.json).run() }
        if list { return try await BackupInspection.list(place, json: options.json) }
        if verify { return try await BackupInspection.verify(place, backup: from, json: options.json) }
        try await BackupJob(place, selection: options.selection(), mayClone: !noClone, json: options.json)
            .run(on: options.cluster, region: options.region)
    }
}

struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Restore file systems from a backup, into this or another cluster.",
        discussion: """
            The backup is verified first. A file system gets its name only when it is complete and verified, and never replaces an \
            existing one. To resume an interrupted restore, run it again.
            """)

    @OptionGroup var options: BackupOptions

    @Option(help: ArgumentHelp("Backup to restore, from `atoll backup DIR --list` (default: the newest).", valueName: "id"))
    var from: UInt64?

    @Option(
        name: .customLong("as"), help: ArgumentHelp("Restore one file system as NAME or [WORKSPACE/]ENVIRONMENT/NAME.", valueName: "name"))
    var newName: String?

    @OptionGroup var regions: RegionOptions

    func run() async throws {
        let place = try BackupPlace(options.directory, keyFile: options.keyFile, "restore")
        var job = RestoreJob(place, selection: options.selection(), backup: from, newName: newName, json: options.json)
        (job.replicateTo, job.onDemand) = (regions.stored, regions.cached)
        try await job.run(on: options.cluster, region: options.region)
    }
}
