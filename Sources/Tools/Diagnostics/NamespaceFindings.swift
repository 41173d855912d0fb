import APISchema
import Catalog
import Console
import Namespace
package import NodeCore
import NodeRuntime
import Primitives

/// The result of rebuilding the file systems of stopped nodes from disk, and verifying their trees and chunks.
package struct NamespaceFindings {
    package static let operation = "check namespace"

    /// A file system on a node.
    package struct Row: JSONEncodable {
        package var node: String
        package var group: StoredMachines.Group
        package var check: NamespaceCheck

        package var id: String { group.machine.filesystem?.description ?? "" }
        package var name: String { group.record?.name ?? "-" }

        func write(to writer: inout JSONWriter) {
            writer.object { writer in
                writer.field("node", node)
                writer.field("filesystem", id)
                writer.field("kind", group.machine.filesystem?.kind.word)
                writer.field("name", group.record?.name)
                writer.field("applied", group.applied)
                writer.field("last_entry", group.last)
                writer.field("digest", group.machine.digest.hex)
                writer.field("files", check.statistics.files)
                writer.field("directories", check.statistics.directories)
                writer.field("versions", check.versions)
                writer.field("chunks", check.chunks)
                writer.field("absent", check.absentHere)
                writer.field("lost", check.lost)
                writer.field("faults", strings: check.faults)
                writer.key("absent_chunks")
                writer.array { writer in
                    for absent in check.absent {
                        writer.object {
                            $0.field("chunk", absent.chunk.hex)
                            $0.field("lost", absent.isLost)
                            $0.field("paths", strings: absent.paths)
                        }
                    }
                }
            }
        }
    }

    package private(set) var rows: [Row] = []
    /// One sentence for each problem.
    package private(set) var wrong: [String] = []
    package private(set) var nodes = 0
    private var soundChunks: Set<ChunkID> = []
    private var checkedNodes: Set<NodeID> = []
    private var members: Set<NodeID> = []

    package init(checking targets: [(name: String, path: String)]) throws {
        for (name, path) in targets { try check(name, path) }
        compare()
        if checkedNodes.isSuperset(of: members) { findChunksOnNoNode() }
    }

    /// Names and data directories.
    package static func targets(in directory: String) throws -> [(name: String, path: String)] {
        func isData(_ path: String) -> Bool { LocalFiles.exists("\(path)/atoll.json") }
        if isData(directory) { return [(directory, directory)] }
        if isData("\(directory)/data") {
            return [(directory.split(separator: "/").last.map(String.init) ?? directory, "\(directory)/data")]
        }
        guard LocalFiles.exists(directory) else { throw CommandFailure(Self.operation, directory, "no such directory") }
        let nodes = CheckedDirectory.nodes(directory).filter { isData("\($0)/data") }
        guard !nodes.isEmpty else {
            throw CommandFailure(
                Self.operation, directory, "nothing to check in this directory",
                hint: "specify a cluster directory or a node directory, such as atoll-data/nodes/NAME")
        }
        return nodes.map { (String($0.split(separator: "/").last ?? ""), "\($0)/data") }
    }

    private mutating func check(_ name: String, _ path: String) throws {
        // Every page segment stays open.
        OpenFileLimit.raise()
        let node = try reporting(path) { () throws(NodeStartError) in try StoppedNode(path) }
        defer { node.close() }
        let progress = ProgressLine("\(Self.operation) \(name)", total: nil)
        var last: UInt64 = 0
        let sound = try reporting(path) { () throws(NodeStartError) in
            try node.soundChunks { done, _ in
                progress.add(Int(done - min(last, done)))
                last = done
            }
        }
        progress.end()
        nodes += 1
        soundChunks.formUnion(sound.chunks)
        checkedNodes.insert(node.node)
        members.formUnion(node.machines.catalog.nodes.values.filter { $0.state != .removed }.map(\.id))
        wrong += sound.findings.map { "\(name): \($0)" }
        for group in node.machines.groups {
            guard let check = NamespaceCheck(group, of: node.machines, on: node.node, holds: { sound.chunks.contains($0) }) else {
                continue
            }
            add(Row(node: name, group: group, check: check))
        }
    }

    private func reporting<Result>(_ path: String, _ body: () throws(NodeStartError) -> Result) throws -> Result {
        do {
            return try body()
        } catch {
            throw CommandFailure(Self.operation, path, "\(error)")
        }
    }

    private mutating func add(_ row: Row) {
        rows.append(row)
        let what = "\(row.node): \(row.group.machine.filesystem?.kind.noun ?? "") \(row.name == "-" ? row.id : "'\(row.name)'")"
        wrong += row.check.faults.map { "\(what): \($0)" }
        for absent in row.check.absent where absent.isLost {
            let paths = absent.paths.isEmpty ? "earlier versions" : absent.paths.joined(separator: ", ")
            wrong.append("\(what): chunk \(absent.chunk.hex) is lost here; it belongs to \(paths)")
        }
        let more = row.check.lost - row.check.absent.count { $0.isLost }
        if more > 0 { wrong.append("\(what): \(more) more chunks are lost here") }
    }

    /// Covers the chunks whose holders have no replica. Only the newest replicas count: an older one may reference collected chunks.
    private mutating func findChunksOnNoNode() {
        for (id, replicas) in Dictionary(grouping: rows, by: \.id).sorted(by: { $0.key < $1.key }) {
            guard let newest = replicas.max(by: { $0.group.applied < $1.group.applied }),
                replicas.allSatisfy({ $0.group.record?.isActive == true })
            else { continue }
            let lost = newest.check.elsewhere.subtracting(soundChunks)
            guard let first = lost.map(\.hex).min() else { continue }
            wrong.append("\(id) ('\(newest.name)'): no node has \(lost.count) of its chunks, such as \(first)")
        }
    }

    /// Replicas that have applied the same must hold the same.
    private mutating func compare() {
        var seen: [String: Row] = [:]
        for row in rows {
            let key = "\(row.id)/\(row.group.applied)"
            guard let other = seen[key] else {
                seen[key] = row
                continue
            }
            guard other.group.machine.digest != row.group.machine.digest else { continue }
            wrong.append("\(row.id): \(other.node) and \(row.node) differ at entry \(row.group.applied)")
        }
    }
}
