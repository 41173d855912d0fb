import Console

/// Which directory is meant: people name a node's, or their cluster's.
enum CheckedDirectory {
    /// `path` itself where it holds `marker`; else `part` of the node's data below it.
    static func find(_ path: String, part: String, _ operation: String, holds marker: (String) -> Bool) throws -> String {
        let candidates = [path, "\(path)/\(part)", "\(path)/data/\(part)"]
        if let found = candidates.first(where: marker) { return found }
        guard LocalFiles.exists(path) else { throw CommandFailure(operation, path, "no such directory") }
        let nodes = nodes(path).filter { marker("\($0)/data/\(part)") }
        if nodes.count == 1 { return "\(nodes[0])/data/\(part)" }
        guard nodes.isEmpty else {
            throw CommandFailure(
                operation, path, "it is a cluster directory, but this command checks one node",
                hint: "specify one of \(nodes.joined(separator: ", "))")
        }
        throw CommandFailure(
            operation, path, "nothing to check in this directory",
            hint: "specify a node directory, such as atoll-data/nodes/NAME, or its data/\(part)")
    }

    /// The directories of a local cluster's nodes, by name; none where it is no cluster's.
    static func nodes(_ path: String) -> [String] {
        guard LocalFiles.exists("\(path)/nodes") else { return [] }
        return ((try? LocalFiles.names("\(path)/nodes", "check")) ?? []).sorted().prefix(1_000).map { "\(path)/nodes/\($0)" }
    }
}
