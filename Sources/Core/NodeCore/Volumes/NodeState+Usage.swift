package import Catalog
package import FileAPI
package import Namespace
package import Primitives

// What the runtime reads to measure the space that file systems use.

extension NodeState {
    /// The file systems that have a replica on this node. The copies are cheap, and may be read off the node's loop.
    package var localNamespaces: [(id: FilesystemID, state: NamespaceState)] {
        var replicas: [(id: FilesystemID, state: NamespaceState)] = []
        for group in groups.keys {
            guard let files = groups.with(group, { $0.machine.files }) ?? nil else { continue }
            replicas.append((id: files.filesystem, state: files.namespace))
        }
        return replicas
    }

    /// The file system of an open session.
    package func catalogRecord(ofSession session: SessionID) -> FilesystemRecord? {
        guard let id = sessions[session]?.filesystem else { return nil }
        return catalogRecord(id)
    }
}
