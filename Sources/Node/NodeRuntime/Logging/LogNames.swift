import Catalog
import NodeCore
import Primitives
import Synchronization

/// The names of nodes and file systems by the text of their ids, such as `n2` and `g16`. Any thread may read it.
package final class LogNames: Sendable {
    /// The name of a deleted file system stays, because its replica is removed after its record.
    private static let limit = 65_536

    private let names = Mutex<[String: String]>([:])

    package init() {}

    subscript(id: String) -> String? { id == GroupID.catalog.description ? "the catalog" : names.withLock { $0[id] } }

    func set(_ name: String, for id: String) {
        names.withLock { names in
            if names.count >= Self.limit, names[id] == nil { names = [:] }
            names[id] = name
        }
    }

    func learnNodes(from state: NodeState) {
        for (index, founder) in state.cluster.founders.enumerated() where self["n\(index + 1)"] == nil {
            set(founder.name, for: NodeID(UInt64(index) + 1).description)
        }
        for record in state.catalog.nodes.values { set(record.name, for: record.id.description) }
    }

    /// Call before the notice is logged.
    func learnSubject(of notice: NodeNotice, from state: NodeState) {
        switch notice {
        case .roleChanged(let group, _, _, _), .groupStarted(let group, _), .groupRemoved(let group):
            learn(state.catalog.filesystem(of: group))
        case .groupHalted(let halt): learn(state.catalog.filesystem(of: halt.group))
        case .contentLost(let filesystem, _, _, _): learn(state.catalogRecord(filesystem))
        default: break
        }
    }

    private func learn(_ record: FilesystemRecord?) {
        guard let record else { return }
        let name = "\(record.kind.word)/\(record.label)" + (record.environment == .main ? "" : " in \(record.environment)")
        set(name, for: record.group.description)
        set(name, for: record.id.description)
    }
}
