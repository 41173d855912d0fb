package import APIClient
package import APISchema
import Console
import FileAPI
import Foundation
import Primitives

/// The client's steps in draining and removing a node.
package enum NodeRetirement {
    /// Polls the catalog until the node is drained. `node` is the name or id that the user gave.
    package static func waitUntilDrained(_ initial: CatalogNodeReport, named node: String, seconds wait: Int, _ client: APIClient)
        async throws
        -> CatalogNodeReport
    {
        var report = initial
        let end = ContinuousClock.now + .seconds(wait)
        while report.state != "drained" {
            guard ContinuousClock.now < end else {
                throw CommandFailure(
                    "node drain", node, "after \(wait) s it still holds \(report.holds ?? "something")",
                    hint:
                        "draining continues; see `atoll node list`; its region may need another node; "
                        + "`atoll node drain \(node) --undo` cancels it"
                )
            }
            try await Task.sleep(for: .milliseconds(300))
            if let now = try await client.nodes().first(where: { $0.id == report.id }) { report = now }
        }
        return report
    }

    /// Two voters tolerate no failure, where three tolerated one.
    package static func warnOfFewerVoters(draining node: CatalogNodeReport, _ client: APIClient) async throws {
        guard try await client.nodes().count(where: { $0.region == node.region && $0.state == "active" }) == 2 else { return }
        Terminal.error(
            "warning: \(node.region) is left with two active nodes; without a third, its network file systems cannot survive the loss of one"
        )
    }

    /// What is lost, or may be, with a node.
    package struct Losses {
        fileprivate var node: NodeID?
        fileprivate var filesystems: Set<FilesystemID> = []
        fileprivate var hasUncheckedChanges = false

        package var isEmpty: Bool { filesystems.isEmpty && !hasUncheckedChanges }

        package func covers(_ other: Losses) -> Bool {
            node == other.node && filesystems.isSuperset(of: other.filesystems) && (hasUncheckedChanges || !other.hasUncheckedChanges)
        }
    }

    /// Passes to `show` the file systems that lose their majority or some content with the node, and those that cannot be checked.
    /// Without `force` it fails if data would be lost: other nodes may have failed since the drain.
    package static func listLosses(withoutNode name: String, force: Bool, _ client: APIClient, show: (String) -> Void) async throws
        -> Losses
    {
        let nodes = try await client.nodes()
        let members = nodes.filter { $0.state != "removed" }
        let numbered = members.first { name == "\($0.id.rawValue)" || name == "\($0.id)" }
        // The removal itself reports an unknown node, and one that is not drained.
        guard let node = members.first(where: { $0.name == name }) ?? numbered, force || node.state == "drained" else { return Losses() }
        let remaining = Set(members.map(\.id)).subtracting([node.id])
        let (filesystems, present) = (try await client.filesystems(fresh: true), try await client.presentVoters())
        let lost = filesystems.filter { filesystem in
            let voters = present[filesystem.id] ?? filesystem.voters
            return voters.contains(node.id) && 2 * voters.count(where: remaining.contains) <= voters.count
        }
        list(lost.map { ($0, "") }, "Without \(node.name), these file systems have no majority of their voters and are lost:", show)
        var (endangered, unchecked): ([(FilesystemReport, String)], [(FilesystemReport, String)]) = ([], [])
        let others = filesystems.filter { filesystem in !lost.contains { $0.id == filesystem.id } }
        for (filesystem, outcome) in try await ContentChecks.run(others, client, within: .seconds(600)) {
            switch outcome {
            case .success(let health) where health.dependsOn(node.name):
                let isSole = health.soleHolders.contains(node.name)
                endangered.append((filesystem, ": " + (isSole ? "no other reachable node has some of its content" : health.condition)))
            case .success: break
            case .failure(let failure): unchecked.append((filesystem, ": \(failure.cause)"))
            }
        }
        list(endangered, "\(node.name) may have the last copies of content of these file systems:", show)
        list(unchecked, "The content of these file systems could not be checked:", show)
        var isUnchecked = false
        if node.endpoints.contains(where: { $0.name == "nfs" }) {
            isUnchecked = try await client.members().contains { $0.id == node.id && $0.status == "alive" } == false || force
        }
        if isUnchecked { show("Only \(node.name) has its unpublished changes over NFS, if any. They were not checked.") }
        guard force || endangered.isEmpty else {
            throw CommandFailure(
                "node remove", name, "it may have the last copies of some content",
                hint: "start the nodes that are down, or undo the drain; `--force` gives that content up")
        }
        let listed = lost + (endangered + unchecked).map(\.0)
        return Losses(node: node.id, filesystems: Set(listed.map(\.id)), hasUncheckedChanges: isUnchecked)
    }

    private static func list(_ filesystems: [(FilesystemReport, String)], _ title: String, _ show: (String) -> Void) {
        if !filesystems.isEmpty { show(title) }
        for (filesystem, note) in filesystems {
            let line = "  \(filesystem.id.kind.noun) '\(filesystem.label)' in \(filesystem.environment) (\(filesystem.id))\(note)"
            show(Terminal.escaped(line))
        }
    }

    /// Stops a removed node and deletes it from `cluster.json`, so that `atoll up` does not start it again.
    package static func forget(_ report: CatalogNodeReport, _ directory: ClusterDirectory) async throws {
        try await directory.locked("node remove") {
            var file = try ClusterFile.require(directory, "node remove")
            guard let gone = file.nodes.first(where: { $0.id == report.id.rawValue }) else { return }
            file.nodes.removeAll { $0.id == gone.id }
            file.regions.removeAll { region in !file.nodes.contains { $0.region == region } }
            try file.write(to: directory.clusterFile)
            guard let process = directory.process(of: gone), process.state != .gone else { return }
            process.signal(SIGTERM)
            process.signal(SIGCONT)
            if !(await process.waitUntilGone(.seconds(10))) { process.signal(SIGKILL) }
        }
        try await directory.locked("node remove") {
            // Those that stay have the links of the region among them.
            let file = try ClusterFile.require(directory, "node remove")
            try await LinkFaults.set(try LinkFaults.read(directory), file, directory, "node remove")
        }
    }
}
