import ArgumentParser
import Console
import Foundation
import LocalCluster

struct FaultKill: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "kill", abstract: "Kill a node (SIGKILL).")
    @Argument(help: "Node name or id.") var node: String
    @OptionGroup var cluster: ClusterOptions
    func run() async throws {
        let target = try FaultTarget(node, ClusterDirectory(cluster.dataDirectory), "fault kill")
        let process = try target.running("fault kill")
        process.signal(SIGKILL)
        guard await process.waitUntilGone(.seconds(5)) else {
            throw CommandFailure("fault kill", node, "the process is still running after 5 s")
        }
        Terminal.line("\(target.node.name) was killed. `atoll fault restart \(target.node.name)` starts it again.")
    }
}

struct FaultRestart: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "restart", abstract: "Restart a node, stopping it first if it is running.")
    @Argument(help: "Node name or id.") var node: String
    @OptionGroup var cluster: ClusterOptions
    func run() async throws {
        let target = try FaultTarget(node, ClusterDirectory(cluster.dataDirectory), "fault restart")
        try await target.restart("fault restart")
        Terminal.line("\(target.node.name) is ready.")
    }
}

struct FaultPause: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "pause", abstract: "Pause a node (SIGSTOP).")
    @Argument(help: "Node name or id.") var node: String
    @OptionGroup var cluster: ClusterOptions
    func run() async throws {
        let target = try FaultTarget(node, ClusterDirectory(cluster.dataDirectory), "fault pause")
        try target.running("fault pause").signal(SIGSTOP)
        Terminal.line("\(target.node.name) is paused. Run `atoll fault resume \(target.node.name)` to resume it.")
    }
}

struct FaultResume: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "resume", abstract: "Resume a paused node.")
    @Argument(help: "Node name or id.") var node: String
    @OptionGroup var cluster: ClusterOptions
    func run() async throws {
        let target = try FaultTarget(node, ClusterDirectory(cluster.dataDirectory), "fault resume")
        try target.running("fault resume").signal(SIGCONT)
        Terminal.line("\(target.node.name) resumed.")
    }
}
