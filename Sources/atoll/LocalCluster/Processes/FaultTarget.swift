import Foundation

/// A node of the local cluster by name or number.
struct FaultTarget {
    let file: ClusterFile
    let directory: ClusterDirectory
    let node: ClusterFile.Node
    let process: NodeProcess?

    init(_ name: String, _ options: ClusterOptions, _ operation: String) throws {
        directory = ClusterDirectory(options.dataDirectory)
        file = try ClusterFile.require(directory, operation)
        guard let found = file.node(name) else { throw file.unknownNode(name, operation) }
        node = found
        process = ReadyFile.read(directory.ready(found.name))?.process
    }

    func running(_ operation: String) throws -> NodeProcess {
        guard let process, process.state != .gone else {
            throw CommandFailure(operation, node.name, "it is not running", hint: "start it with `atoll fault restart \(node.name)`")
        }
        return process
    }
}
