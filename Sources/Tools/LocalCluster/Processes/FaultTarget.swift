import APIClient
import Console
import Foundation

/// A node of the local cluster by name or number.
package struct FaultTarget {
    let file: ClusterFile
    let directory: ClusterDirectory
    package let node: ClusterFile.Node
    let process: NodeProcess?

    package init(_ name: String, _ directory: ClusterDirectory, _ operation: String) throws {
        self.directory = directory
        file = try ClusterFile.require(directory, operation)
        guard let found = file.node(name) else { throw file.unknownNode(name, operation) }
        node = found
        process = directory.process(of: found)
    }

    /// Nil unless `name` is a region and no node.
    package static func all(inRegion name: String, _ directory: ClusterDirectory, _ operation: String) throws -> [FaultTarget]? {
        let file = try ClusterFile.require(directory, operation)
        guard file.node(name) == nil, file.regions.contains(name) else { return nil }
        return try file.nodes.filter { $0.region == name }.map { try FaultTarget($0.name, directory, operation) }
    }

    package func running(_ operation: String) throws -> NodeProcess {
        guard let process, process.state != .gone else {
            throw CommandFailure(operation, node.name, "it is not running", hint: "start it with `atoll fault restart \(node.name)`")
        }
        return process
    }

    /// Sends SIGKILL, and waits until the process has exited.
    package func kill(_ operation: String) async throws {
        let process = try running(operation)
        try RegionOutage.markKilled(node, directory)
        process.signal(SIGKILL)
        guard await process.waitUntilGone(.seconds(5)) else {
            throw CommandFailure(operation, node.name, "the process is still running after 5 s")
        }
    }

    package var hasNeighbour: Bool { file.nodes.count { $0.region == node.region } > 1 }

    /// The stall lasts until `atoll fault heal`, or until the node stops.
    package func stallDisk(_ operation: String) async throws {
        _ = try running(operation)
        guard try await ClusterNodes(file, directory).ask(for: operation, [node], { try await $0.stallDisk(true) }).isEmpty else { return }
        throw CommandFailure(
            operation, node.name, "it did not confirm within 2 s; it may be paused",
            hint: "run `atoll fault restart \(node.name)`, then repeat the command")
    }

    /// Stops the node if it is running, starts it, and waits until it is ready.
    package func restart(_ operation: String) async throws {
        let network = try LiveNetwork.require(file, directory, operation)
        await process?.terminate(grace: .seconds(10))
        // A node reads its keys and rules as it starts: nothing changes them meanwhile.
        try await directory.locked(operation) {
            var launcher = try NodeLauncher(directory: directory, leash: .join)
            launcher.network = network
            let child = try launcher.start(node)
            try await launcher.wait(for: [child], bound: .seconds(60))
        }
    }
}
