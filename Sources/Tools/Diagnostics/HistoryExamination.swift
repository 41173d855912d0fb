import APIClient
import APISchema
import Console
import FileAPI
import Foundation
import LocalCluster
import Primitives

/// Warns when the version history of volumes takes much of a node's disk, holds changes that were set aside, or was cut by a low disk.
struct HistoryExamination {
    let cluster: ClusterNodes
    /// The nodes that answer.
    let nodes: [ClusterFile.Node]

    private struct Measured: Sendable {
        let volume: FilesystemReport
        let usage: VolumeUsage

        /// What selects the volume on a command line.
        var arguments: String { (volume.environment == "main" ? "" : "-e \(volume.environment) ") + volume.label }
    }

    private static let listedVolumes = 5
    private static let smallestHistory: UInt64 = 1 << 20

    func findings() async -> [Finding] {
        guard let first = nodes.first else { return [] }
        let members = await cluster.ask([first]) { client in try await client.members() }
        let lists = await cluster.ask([first]) { client in try await client.filesystems(kind: .volume) }
        guard let disks = members.first?.answer, let volumes = lists.first?.answer else { return [] }
        let measured = await measure(volumes)
        var out: [Finding] = measured.filter { $0.usage.setAside > 0 }.map(Self.setAside)
        out += Self.droppedUndo(measured)
        if measured.count < volumes.count {
            out.append(Finding(.note, "history", "not measured for \(volumes.count - measured.count) of \(volumes.count) volumes"))
        }
        var total: UInt64 = 0
        for entry in measured { total += entry.usage.historyBytes }
        guard let disk = disks.first(where: { Self.isMuch(total, for: $0, among: disks) }) else { return out }
        let node = cluster.nodes.first(where: { $0.id == disk.id.rawValue })?.name ?? "\(disk.id)"
        // Free space is left out: gossip reports it up to 30 s late.
        let space = "node \(node) has a disk of \(Show.bytes(disk.diskBytes ?? 0))"
        let largest = measured.sorted { $0.usage.historyBytes > $1.usage.historyBytes }
        for entry in largest.prefix(Self.listedVolumes) where entry.usage.historyBytes > total / 100 {
            out.append(Self.warning(entry, space))
        }
        return out
    }

    private static func setAside(_ entry: Measured) -> Finding {
        let count = entry.usage.setAside == 1 ? "1 set of changes is" : "\(entry.usage.setAside) sets of changes are"
        let advice = "read, apply or discard them with `atoll volume conflicts \(entry.arguments)`"
        return Finding(.doubtful, "volume \(entry.volume.label)", "\(count) set aside, and not in its current files; \(advice)")
    }

    /// A drop matters until the versions that it removed would have expired.
    private static func droppedUndo(_ measured: [Measured]) -> [Finding] {
        let now = Int64(Date().timeIntervalSince1970)
        var labels: [String] = []
        for entry in measured {
            guard let time = entry.usage.undoDroppedAt else { continue }
            let window = entry.usage.retention.undoSeconds
            if now - time.seconds < Int64(clamping: window) { labels.append(entry.volume.label) }
        }
        guard !labels.isEmpty else { return [] }
        let more: String = labels.count > listedVolumes ? " and \(labels.count - listedVolumes) more" : ""
        let names: String = labels.prefix(listedVolumes).joined(separator: ", ") + more
        let advice: String = "`atoll volume status` says when; free some space or enlarge the disk"
        return [Finding(.doubtful, "undo history", "a low disk has recently dropped that of \(names); \(advice)")]
    }

    private static func warning(_ entry: Measured, _ space: String) -> Finding {
        let sizes = "old versions use \(Show.bytes(entry.usage.historyBytes)) and live data \(Show.bytes(entry.usage.liveBytes))"
        let advice = "run `atoll volume prune \(entry.arguments) --keep N`, then `atoll gc`"
        return Finding(.doubtful, "history of volume \(entry.volume.label)", "\(sizes); \(space); \(advice)")
    }

    /// Whether the node's share of `history` is a fifth of its disk, or more than it has free. By default a region stores two copies.
    private static func isMuch(_ history: UInt64, for member: MemberReport, among members: [MemberReport]) -> Bool {
        guard history >= smallestHistory, let capacity = member.diskBytes, let free = member.freeBytes else { return false }
        let peers = UInt64(members.filter { $0.region == member.region }.count)
        let share: UInt64 = peers > 2 ? history / peers * 2 : history
        return share >= min(capacity / 5, free)
    }

    /// Measures each volume once, on a node that has a replica of it.
    private func measure(_ volumes: [FilesystemReport]) async -> [Measured] {
        var measured: [Measured] = []
        var remaining = volumes
        for node in nodes {
            let id = NodeID(node.id)
            let hosted = remaining.filter { $0.voters.contains(id) || $0.learners.contains(id) }
            guard !hosted.isEmpty else { continue }
            let answers = await cluster.ask([node], within: .seconds(10)) { client in try await Self.measure(hosted, with: client) }
            guard let found = answers.first?.answer else { continue }
            let done = Set(found.map { $0.volume.id })
            remaining.removeAll { done.contains($0.id) }
            measured += found
        }
        return measured
    }

    /// Stops early enough to return what it has before the caller's bound.
    private static func measure(_ volumes: [FilesystemReport], with client: APIClient) async throws -> [Measured] {
        let end = ContinuousClock.now + .seconds(4)
        var found: [Measured] = []
        for volume in volumes where ContinuousClock.now < end {
            if let usage = try? await client.usage(of: volume.id) { found.append(Measured(volume: volume, usage: usage)) }
        }
        return found
    }
}
