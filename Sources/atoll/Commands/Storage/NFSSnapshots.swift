import ArgumentParser
import FileCommands
import Primitives

struct NFSSnapshot: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "snapshot", abstract: "Manage read-only, point-in-time copies of a network file system.",
        discussion: """
            Examples:
              atoll nfs snapshot schedule share --every 1h --keep 48
              atoll nfs snapshot create share before-upgrade
              atoll nfs get share@before-upgrade /docs ./docs
            """, subcommands: [Create.self, List.self, Delete.self, Schedule.self])

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Take a snapshot. It stays until an admin deletes it.")
        @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
        @Argument(help: "Name of the snapshot (default: manual- and the time).") var snapshot: String?
        @OptionGroup var target: TargetOptions
        @OptionGroup var output: OutputOptions
        func run() async throws {
            try await target.subcommand(.nfs, "snapshot create").takeSnapshot(of: name, named: snapshot, json: output.json)
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "List the snapshots and show the schedule.")
        @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
        @OptionGroup var target: TargetOptions
        @OptionGroup var output: OutputOptions
        func run() async throws { try await target.subcommand(.nfs, "snapshot list").listSnapshots(of: name, json: output.json) }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Delete a snapshot. Needs an admin token.")
        @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
        @Argument(help: "Name of the snapshot.") var snapshot: String
        @OptionGroup var confirm: ConfirmOptions
        @OptionGroup var target: TargetOptions
        func run() async throws {
            try await target.subcommand(.nfs, "snapshot delete").deleteSnapshot(snapshot, of: name, yes: confirm.yes)
        }
    }

    struct Schedule: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Take snapshots regularly. Needs an admin token.")
        @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
        @Option(help: ArgumentHelp("Interval, such as 15m, 1h or 1d.", valueName: "duration")) var every: String?
        @Option(help: ArgumentHelp("Scheduled snapshots to keep, 1 to 500.", valueName: "count")) var keep: UInt32?
        @Flag(help: "End the schedule. Its snapshots stay.") var off = false
        @OptionGroup var target: TargetOptions
        func run() async throws {
            try await target.subcommand(.nfs, "snapshot schedule").scheduleSnapshots(of: name, every: every, keep: keep, off: off)
        }
    }
}
