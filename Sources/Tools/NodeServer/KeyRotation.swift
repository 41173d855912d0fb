import APIClient
import APISchema
import Console
package import LocalCluster
package import Transport

/// Replaces the gossip key in three steps: add, use, remove. All nodes take a step before any takes the next.
package enum KeyRotation {
    /// Takes all remaining steps on a local cluster. Returns the resulting keys.
    package static func rotate(_ directory: ClusterDirectory) async throws -> KeyRing {
        try await directory.locked("keys rotate") {
            let file = try ClusterFile.require(directory, "keys rotate")
            let nodes = ClusterNodes(file, directory)
            // An interrupted rotation may have written keys that some nodes have not loaded.
            try await reload(nodes, directory)
            var isOver: Bool
            repeat {
                isOver = try advance(directory.gossipKey).isOver
                try await reload(nodes, directory)
            } while !isOver
            return try load(directory.gossipKey)
        }
    }

    /// Takes one step in the key file at `path`.
    package static func advance(_ path: String) throws -> (step: KeyRing.Step, isOver: Bool) {
        var ring = try load(path)
        do throws(TransportError) {
            let step = try ring.advance()
            try ring.save(to: path)
            return (step, ring.isSettled(by: step))
        } catch { throw CommandFailure("keys rotate", path, error.description) }
    }

    private static func load(_ path: String) throws -> KeyRing {
        do { return try KeyRing.load(from: path) } catch { throw CommandFailure("keys rotate", path, error.description) }
    }

    /// Every node that runs reads the file again. One that is stopped reads it when it starts.
    private static func reload(_ nodes: ClusterNodes, _ directory: ClusterDirectory) async throws {
        let wanted = try load(directory.gossipKey).keys.map(\.id)
        let told = await nodes.ask { client in try await client.reloadGossipKeys() }
        let missed = nodes.nodes.filter { node in
            directory.state(of: node) != .gone
                && told.first { $0.node.id == node.id }?.answer.opens != wanted
        }
        guard missed.isEmpty else {
            throw CommandFailure(
                "keys rotate", missed.map(\.name).joined(separator: ", "),
                "the keys were not reloaded; all nodes can still communicate",
                hint: "resume or restart it, then repeat the command")
        }
    }
}
