import Console
import FileAPI
import Primitives
import Transfers

/// Maps the directories and hard-linked files of a saved tree to their inodes in a restored one.
struct InodeMap: Sendable {
    private var inodes: [UInt64: InodeID] = [:]

    subscript(saved: UInt64) -> InodeID? { inodes[saved] }

    /// Handles one entry, given its path and, for a further hard link, the inode that it must name. Returns the entry's inode.
    typealias Visitor = @Sendable (_ entry: Entry, _ path: FilePath, _ linked: InodeID?) async throws -> InodeID

    /// Visits entries concurrently, each after its directory and after the first name of its inode.
    mutating func visit(_ entries: [Entry], _ body: @escaping Visitor) async throws {
        var rest = entries
        while !rest.isEmpty {
            var ready: [(entry: Entry, path: FilePath, linked: InodeID?)] = []
            var blocked: [Entry] = []
            for entry in rest {
                let path = entry.parent == 0 ? FilePath.root : inodes[entry.parent].map { FilePath(base: $0, components: [entry.name]) }
                let linked = entry.isLink ? inodes[entry.inode] : nil
                if let path, !entry.isLink || linked != nil { ready.append((entry, path, linked)) } else { blocked.append(entry) }
            }
            guard !ready.isEmpty else { throw Damage(cause: "an entry refers to an unknown inode") }
            let found = try await ready.concurrentMap { try await body($0.entry, $0.path, $0.linked) }
            for (item, inode) in zip(ready, found) where item.entry.isReferenced { inodes[item.entry.inode] = inode }
            rest = blocked
        }
    }

    /// Looks entries up again. A volume's commit renumbers the objects that it creates.
    mutating func refresh(_ entries: [Entry], in session: TreeSession) async throws {
        for entry in entries { inodes[entry.inode] = nil }
        try await visit(entries) { _, path, _ in try await session.stat(path, followLinks: false).inode }
    }
}
