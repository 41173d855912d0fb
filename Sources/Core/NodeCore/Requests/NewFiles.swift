import FileAPI
import FileServer
import Namespace
import Primitives

/// Counts the objects that a change would add to a tree. A name that exists counts as none, because the change then replaces the
/// object, fails, or is a retry. Parents that a path operation creates on its way are not counted.
struct NewFiles {
    /// No single change adds more to `tree`: the largest is a copy of all of it, or a batch.
    static func most(in tree: NamespaceTree) -> UInt64 { max(tree.statistics.inodes, UInt64(NamespaceLimits.treeObjects)) }

    private let tree: NamespaceTree
    private let enough: UInt64
    private let currentNumber: (InodeID) -> InodeID

    /// The walk over a copy's source stops at `enough` objects. `currentNumber` maps a session's inode numbers to those of `tree`.
    init(in tree: NamespaceTree, enough: UInt64, currentNumber: @escaping (InodeID) -> InodeID) {
        self.tree = tree
        self.enough = enough
        self.currentNumber = currentNumber
    }

    func count(_ operation: FileOperation) -> UInt64 {
        switch operation {
        case .make(let path, _), .makeDirectory(let path, _, _), .makeNode(let path, _, _, _), .symlink(_, let path),
            .open(let path, .create), .open(let path, .replace):
            return count(path)
        case .copy: return (try? tree.change(for: operation.rebased(currentNumber))).map { count($0) } ?? 0
        case .checked(let change, _, _): return count(change)
        case .batch(let batch): return batch.changes.reduce(0) { $0 + count($1.action) }
        default: return 0
        }
    }

    func count(_ change: NamespaceOperation) -> UInt64 {
        switch change {
        case .makeDirectory(let parent, let name, _, _), .createFile(let parent, let name, _, _), .makeSymlink(let parent, let name, _),
            .makeNode(let parent, let name, _, _, _):
            return tree.entry(parent, name) == nil ? 1 : 0
        case .putFile(let put): return (try? tree.walk(put.path, from: put.base, followLast: false)) == nil ? 1 : 0
        case .copyTree(let source, let parent, let name, _): return tree.entry(parent, name) == nil ? objects(from: source) : 0
        case .batch(let changes): return changes.reduce(0) { $0 + count($1) }
        default: return 0
        }
    }

    private func count(_ action: ChangeBatch.Action) -> UInt64 {
        switch action {
        case .make(let path, _, _, _), .put(let path, _, _, _, _): count(path)
        case .operation(let operation): count(operation)
        case .fill: 0
        }
    }

    private func count(_ path: FilePath) -> UInt64 {
        let current = FilePath(base: currentNumber(path.base), components: path.components)
        return (try? tree.walk(current, followLast: false)) == nil ? 1 : 0
    }

    /// `top` and all names below it.
    func objects(from top: InodeID) -> UInt64 {
        var total: UInt64 = 1
        var directories: [(id: InodeID, cookie: UInt64)] = [(top, 0)]
        while total < enough, let directory = directories.popLast() {
            if directory.cookie == 0, let inode = tree.inode(directory.id), inode.type == .directory, inode.links == 2 {
                // It has no subdirectory, and its size is the number of its entries.
                total += inode.size
                continue
            }
            guard let (entries, isEnd) = try? tree.readDirectory(directory.id, after: directory.cookie, limit: 1_024) else { continue }
            total += UInt64(entries.count)
            if !isEnd, let last = entries.last { directories.append((directory.id, last.cookie)) }
            for entry in entries where entry.type == .directory { directories.append((entry.inode, 0)) }
        }
        return total
    }
}

extension NamespaceTree {
    /// Whether `change` copies or removes a tree of `objects` or more. Visits at most about that many.
    func isLargeTreeChange(_ change: NamespaceOperation, objects: Int) -> Bool {
        let files = NewFiles(in: self, enough: UInt64(objects), currentNumber: { $0 })
        switch change {
        case .copyTree: return files.count(change) >= objects
        case .removeTree(let parent, let name, _): return entry(parent, name).map { files.objects(from: $0.inode) >= objects } ?? false
        default: return false
        }
    }
}
