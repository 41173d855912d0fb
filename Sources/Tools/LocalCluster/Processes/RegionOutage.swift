import Console
import Foundation

/// Kills and restarts the nodes of a local cluster by region. A node of that cluster may call it.
package enum RegionOutage {
    /// The regions in which no node is running.
    package static func stoppedRegions(_ directory: ClusterDirectory) throws -> [String] {
        let file = try ClusterFile.require(directory, "list faults")
        return file.regions.filter { region in file.nodes.allSatisfy { $0.region != region || directory.state(of: $0) == .gone } }
    }

    /// Sends SIGKILL to the region's nodes, and waits until they have exited.
    package static func kill(_ region: String, _ directory: ClusterDirectory, _ operation: String) async throws {
        let file = try ClusterFile.require(directory, operation)
        guard file.regions.contains(region) else { throw file.unknownRegion(region, operation) }
        let processes = file.nodes.filter { $0.region == region }.compactMap(directory.process)
        for process in processes { process.signal(SIGKILL) }
        for process in processes where !(await process.waitUntilGone(.seconds(5))) {
            throw CommandFailure(operation, region, "a node is still running after 5 s")
        }
    }

    /// Starts the stopped nodes, and waits until they are ready. Tries all of them, then throws the first failure.
    package static func restartStopped(_ directory: ClusterDirectory, _ operation: String) async throws {
        var failure: (any Error)?
        for node in try ClusterFile.require(directory, operation).nodes where directory.state(of: node) == .gone {
            do { try await restart(node, directory, operation) } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
    }

    /// Runs `atoll fault restart`, which then exits. A node is thus never the child of another node, which would not reap it.
    private static func restart(_ node: ClusterFile.Node, _ directory: ClusterDirectory, _ operation: String) async throws {
        let log = "\(directory.path)/restart.log"
        unlink(log)
        NodeLauncher.keepDescriptors()
        let pid = try DetachedProcess.spawn(["fault", "restart", "\(node.id)", "--data-dir", directory.path], log: log)
        // The command ends by itself within its own timeout. The task is unstructured, so that it is reaped after a cancellation too.
        let status = await Task {
            var status: Int32 = 0
            while waitpid(pid, &status, WNOHANG) == 0 { try? await Task.sleep(for: .milliseconds(50)) }
            return status
        }.value
        guard status == 0 else {
            let cause = NodeLauncher.lastLines(log, 1).first?.trimmingPrefix("atoll: ")
            throw CommandFailure(operation, node.name, cause.map(String.init) ?? "its restart \(NodeLauncher.words(status))")
        }
    }
}
