package import FileAPI
import Namespace
package import NodeAPI
import NodeCore
package import Primitives

extension LiveNode: DirectoryService {
    private struct Names: DirectoryState {
        let names: DirectoryNames

        func changes(since earlier: (any DirectoryState)?) -> [(name: [UInt8], type: FileType?)] {
            names.changes(since: (earlier as? Names)?.names).map { ($0.name, $0.type.flatMap { FileType(rawValue: $0.rawValue) }) }
        }
    }

    package func state(of directory: FileAttributes, in filesystem: FilesystemID, at version: VersionID?) async -> (any DirectoryState)? {
        // A follower applies a change shortly after the leader has acknowledged it.
        for _ in 0..<10 {
            guard let state = await loop.read({ $0.namespace(of: filesystem) }),
                let tree = version == nil ? state.tree : version.flatMap({ state.history[$0]?.tree })
            else { return nil }
            if let found = tree.inode(directory.inode), found.changeID >= directory.changeID {
                return Names(names: tree.directoryNames(directory.inode))
            }
            try? await Task.sleep(for: .milliseconds(5))
        }
        return nil
    }
}
