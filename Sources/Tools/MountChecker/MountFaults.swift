import Console
import Experiments
import Foundation
import LocalCluster
import MountHost

/// Breaks what is under a mount, again and again, and mends it: the node that serves it is killed, its region is cut off from the one where the
/// file system lives, and a node there is killed.
struct MountFaults: Sendable {
    /// The region where the file system lives; the mount is in another.
    static let home = "home"

    let cluster: BenchCluster
    let mount: MountPoint
    /// Between two faults. Each lasts half as long at least.
    let seconds: Double

    /// Until it is cancelled; how many there were. All nodes run and hear each other when it returns.
    func run() async throws -> Int {
        let far = cluster.file.nodes.filter { $0.region == Self.home }
        var count = 0
        while !Task.isCancelled {
            switch count % 3 {
            case 0: try await endAndStart(servingNode)
            case 1: try await cutOff()
            default: try await endAndStart(far[count / 3 % far.count])
            }
            count += 1
            try? await Task.sleep(for: .seconds(seconds))
        }
        return count
    }

    /// Kills and restarts only the node that serves the mount: once, and then until it is cancelled. Returns the number of kills.
    func killServingNodes() async throws -> Int {
        var count = 0
        try? await Task.sleep(for: .seconds(seconds / 2))
        repeat {
            try await endAndStart(servingNode)
            count += 1
            try? await Task.sleep(for: .seconds(seconds))
        } while !Task.isCancelled
        return count
    }

    private var servingNode: ClusterFile.Node {
        let near = cluster.file.nodes.filter { $0.region != Self.home }
        let address = MountRecord.read(mount)?.address
        return near.first { $0.http == address } ?? near[0]
    }

    private func endAndStart(_ node: ClusterFile.Node) async throws {
        try await require(["kill", node.name])
        try? await Task.sleep(for: .seconds(seconds / 2))
        try await require(["restart", node.name])
    }

    /// A node that has too much to do to be told at once may go on to hear the others for a while.
    private func cutOff() async throws {
        _ = try await fault(["partition", Self.home, BenchCluster.region])
        try? await Task.sleep(for: .seconds(seconds / 2))
        for _ in 0..<10 where try await fault(["heal"]) == 0 { return }
        throw CommandFailure("check mount", "the link", "`atoll fault heal` failed ten times")
    }

    private func require(_ words: [String]) async throws {
        guard try await fault(words) == 0 else {
            throw CommandFailure("check mount", words[1], "`atoll fault \(words[0])` failed")
        }
    }

    private func fault(_ words: [String]) async throws -> Int32? {
        let program = Executable.path
        let line = [program, "fault"] + words + ["--data-dir", cluster.directory.path]
        return try await Interruptible.thread { MountPoint.run(line) }
    }
}
