package import Console
import Foundation
import LocalCluster
package import Storage

/// Verifies and repairs the chunk store and the write-ahead log of a stopped node.
package enum StorageChecks {
    /// Finds the chunk store at or below `path` and verifies every chunk.
    package static func store(_ path: String, repair: Bool) throws -> (directory: String, result: StoreCheckResult) {
        let directory = try CheckedDirectory.find(path, part: "chunks", "check store") { LocalFiles.exists("\($0)/store.json") }
        let progress = ProgressLine("check store", total: nil)
        var last: UInt64 = 0
        let result: StoreCheckResult
        do {
            result = try StoreCheck.run(directory, repair: repair) { done, _ in
                progress.add(Int(done - min(last, done)))
                last = done
            }
        } catch {
            throw CommandFailure("check store", directory, "\(error)")
        }
        progress.end()
        return (directory, result)
    }

    /// Finds the log at or below `path` and verifies it. `repairs` describes each change made.
    package static func log(_ path: String, repair: Bool) throws -> (directory: String, result: LogCheckResult, repairs: [String]) {
        let directory = try CheckedDirectory.find(path, part: "log", "check log") { path in
            ((try? LocalFiles.names(path, "check log")) ?? []).contains { $0.hasSuffix(".wal") }
        }
        var done: [String] = []
        let result: LogCheckResult
        do {
            if repair {
                (done, result) = try LogCheck.repair(
                    directory, identity: try DataDirectory.readIdentity((directory as NSString).deletingLastPathComponent))
            } else {
                result = try LogCheck.run(directory)
            }
        } catch {
            throw CommandFailure("check log", directory, "\(error)")
        }
        return (directory, result, done)
    }

    /// What is destroyed is not dropped: the node may have promised it.
    package static func logFailure(_ directory: String, _ result: LogCheckResult, afterRepair: Bool) -> CommandFailure {
        guard afterRepair else {
            return CommandFailure(
                "check log", directory, "\(result.findings.count) findings",
                hint: "run with --repair to fix the damage or get recovery instructions")
        }
        let finding = result.findings.first.map { "\($0)" } ?? ""
        var hint = """
            the log was left unchanged because it may hold this node's votes and acknowledgements; \
            while the other nodes are running, \
            run `atoll node remove NODE --force`, then join a node with a new id, which replicates from the others
            """
        if let cluster = ClusterDirectory(around: directory), let file = try? ClusterFile.read(cluster, "check log"),
            let node = file.nodes.first(where: { directory.contains("/nodes/\($0.name)/") })
        {
            let number = file.regions.map { region in file.nodes.count { $0.region == region } }.max() ?? 1
            hint = """
                the log was left unchanged because it may hold this node's votes and acknowledgements; \
                while the other nodes are running, \
                run `atoll node remove \(node.name) --force`, then `atoll up --regions \(file.regions.joined(separator: ",")) \
                --nodes-per-region \(number)` to add a replacement node, which replicates from the others
                """
        }
        return CommandFailure("check log", directory, "the log cannot be repaired: \(finding)", hint: hint)
    }
}
