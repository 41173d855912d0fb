import APIClient
import APISchema
import ArgumentParser
import Console
import FileAPI
import LocalCluster

/// `atoll environment …`: what names of file systems and apps are unique in.
struct Environment: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "environment", abstract: "Manage environments: separate namespaces for file systems and apps.",
        discussion: """
            Examples:
              atoll environment create staging
              atoll volume create models --env staging
            """,
        subcommands: [EnvironmentCreate.self, EnvironmentList.self, EnvironmentDelete.self])
}

struct EnvironmentCreate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "create", abstract: "Create an environment.")
    @Argument(help: "Name: 1 to 64 characters from A-Z a-z 0-9 - _ .") var name: String
    @OptionGroup var workspace: WorkspaceOptions
    @OptionGroup var cluster: EndpointOptions
    func run() async throws {
        let name = workspace.qualified(name)
        try await Connection.run(cluster, .any, "environment create") { connection in
            do throws(FileFailure) {
                try await connection.client.createEnvironment(name)
            } catch {
                throw error.naming("'\(name)'")
            }
            Terminal.line("Created environment '\(name)'. Select it with `-e \(name)`.")
        }
    }
}

struct EnvironmentList: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "list", abstract: "List the environments of all workspaces.")
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        try await Connection.run(cluster, .any, "environment list") { connection in
            let environments = try await connection.client.environments()
            guard !output.json else { return Show.json("environments", environments) }
            var table = Table("Name", "Created at", "Created by")
            for environment in environments { table.add(environment.name, environment.created, environment.createdBy) }
            table.show()
        }
    }
}

struct EnvironmentDelete: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "delete", abstract: "Delete an empty environment.")
    @Argument(help: "Environment name.") var name: String
    @OptionGroup var workspace: WorkspaceOptions
    @OptionGroup var confirm: ConfirmOptions
    @OptionGroup var cluster: EndpointOptions
    func run() async throws {
        let name = workspace.qualified(name)
        try Terminal.confirm("Delete the environment '\(name)'?", yes: confirm.yes, operation: "environment delete", object: name)
        try await Connection.run(cluster, .any, "environment delete") { connection in
            do throws(FileFailure) {
                try await connection.client.deleteEnvironment(name)
            } catch {
                throw error.naming("'\(name)'")
            }
            Terminal.line("Deleted environment '\(name)'.")
        }
    }
}
