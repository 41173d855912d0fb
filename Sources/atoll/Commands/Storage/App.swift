import APIClient
import APISchema
import ArgumentParser
import Console
import FileAPI
import FileCommands
import LocalCluster
import Primitives

/// `atoll app …`: what is kept alive by heartbeats and owns ephemeral file systems.
struct App: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "app", abstract: "Manage apps and the resources they own.",
        discussion: """
            Examples:
              atoll app list
              atoll app stop my-app
            """,
        subcommands: [AppList.self, AppStop.self, AppHistory.self])
}

struct AppList: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List apps and network file systems, newest first.",
        discussion: """
            A named network file system is listed as a deployed app, and `atoll app stop` with its id deletes it. With --json, network \
            file systems are in the array network_file_systems, so that a script that stops all apps deletes no data.
            """)
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        try await Connection.run(target.cluster, .region(target.region), limit: target.limit, "app list") { connection in
            let shares = try await connection.client.filesystems(kind: .nfs, environment: target.environment, fresh: true)
                .filter { $0.name != nil }
            let apps = try await connection.client.apps(environment: target.environment)
            guard !output.json else {
                return Show.json { writer in
                    writer.object {
                        $0.field("apps", apps)
                        $0.field("network_file_systems", shares)
                    }
                }
            }
            let rows: [(created: WallTime, cells: [String])] =
                apps.map { ($0.created, Self.cells($0)) } + shares.map { ($0.created, Self.cells($0)) }
            var table = Table("App ID", "Name", "Description", "State", ">Tasks", "Created at", "Stopped at")
            for row in rows.sorted(by: { $0.created > $1.created }) { table.add(row: row.cells) }
            table.show()
        }
    }

    private static func cells(_ app: AppReport) -> [String] {
        [app.id.description, app.name, app.about, app.state, "\(app.tasks)", app.created.tableText, app.stopped?.tableText ?? ""]
    }

    private static func cells(_ share: FilesystemReport) -> [String] {
        [share.id.description, share.label, "network file system in \(share.location)", "deployed", "0", share.created.tableText, ""]
    }
}

struct AppStop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stop", abstract: "Stop an app, ending its mounts and ephemeral file systems, or delete a network file system.",
        discussion: "Specify a network file system by its id (sv-…). Stopping it deletes it and all its data.")
    @Argument(help: "App id, name of a running app, or network file system id.") var app: String
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var target: TargetOptions
    func run() async throws {
        try await Connection.run(target.cluster, .region(target.region), limit: target.limit, "app stop") { connection in
            if let filesystem = FilesystemID(app.hasPrefix("nfs/") ? String(app.dropFirst(4)) : app) {
                return try await stop(filesystem, connection)
            }
            func running() async throws -> Set<AppID> {
                Set(
                    try await connection.client.apps(environment: target.environment).filter { $0.name == app && $0.stopped == nil }.map(
                        \.id))
            }
            let named = confirm.yes ? [] : try await running()
            let question = "Stop the app '\(app)'? Its ephemeral file systems will be deleted."
            try await Terminal.confirm(question, yes: confirm.yes, operation: "app stop", object: app) {
                try await running().isSubset(of: named)
            }
            let ended: (apps: [String], filesystems: [String])
            do throws(FileFailure) { ended = try await connection.client.stopApp(app, environment: target.environment) } catch {
                guard error.code == .notFound,
                    let share = try? await connection.client.filesystem(kind: .nfs, environment: target.environment, name: app)
                else { throw error }
                throw CommandFailure(
                    "app stop", app, "it is a network file system, and stopping it deletes its data",
                    hint: "to do that, name it by its id: `atoll app stop \(share.id)`")
            }
            Terminal.line("Stopped \(ended.apps.joined(separator: ", ")).")
            for filesystem in ended.filesystems { Terminal.line("Deleted \(filesystem).") }
        }
    }

    /// As `nfs delete`; a volume is deleted by its own verb alone.
    private func stop(_ filesystem: FilesystemID, _ connection: Connection) async throws {
        guard filesystem.kind == .nfs else {
            throw CommandFailure(
                "app stop", app, "it is a volume, and volumes cannot be stopped", hint: "to delete it, run `atoll volume delete \(app)`")
        }
        let verb = FilesystemVerb(kind: .nfs, verb: "delete", target: target.resolved, says: "app stop")
        try await verb.delete(try await verb.find(filesystem.description, connection), yes: confirm.yes, connection)
    }
}

struct AppHistory: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "history", abstract: "Show the event history of an app and its resources.")
    @Argument(help: "App id or name.") var app: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        try await Connection.run(target.cluster, .region(target.region), limit: target.limit, "app history") { connection in
            let events = try await connection.client.history(ofApp: app, environment: target.environment)
            guard !output.json else { return Show.json("events", events) }
            var table = Table("Time", "By", "What", "Object", "Detail")
            for event in events { table.add(event.time.tableText, event.by, event.verb, event.object, event.detail) }
            table.show()
        }
    }
}
