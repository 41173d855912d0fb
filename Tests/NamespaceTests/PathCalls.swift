import Namespace
import Primitives

/// Draws the system calls of one commit.
///
/// A commit publishes net changes, so a call that a later one undoes leaves no trace. Unless `undoes` is set, no such call is drawn. The
/// exception is the rename of a new directory, which a commit records.
struct PathCalls {
    private struct Name: Hashable {
        let directory: Int?
        let name: Substring
    }

    private(set) var calls: [PathCall] = []
    private(set) var view: PlainTree
    /// Positions of the calls that made a directory which was renamed later.
    private(set) var renamedMkdirs: Set<Int> = []
    private let undoes: Bool
    private var original: [Name: Int] = [:]
    private var filled: Set<Name> = []
    private var edited: Set<Int> = []
    /// New directories that have not been renamed, with the positions of their calls.
    private var made: [Int: Int] = [:]

    init(on view: PlainTree, undoes: Bool) {
        (self.view, self.undoes) = (view, undoes)
        for (path, node) in view.paths { original[name(path)] = node }
    }

    private func name(_ path: String) -> Name {
        let parent = PlainTree.parent(path)
        return Name(directory: view.paths[parent], name: path.dropFirst(parent.count))
    }

    /// `serial` must differ in each call.
    mutating func draw(_ generator: inout SeededGenerator, serial: Int) {
        let all = view.subtree("")
        func existing() -> String { all[generator.below(all.count)] }
        func any() -> String {
            let directories = all.filter { view.isDirectory($0) && $0.count < 6 }
            return directories[generator.below(directories.count)] + "/" + ["a", "b", "c"][generator.below(3)]
        }
        let content = generator.below(5) == 0 ? "common" : "t\(serial)."
        switch generator.below(16) {
        case 0..<3: add(.mkdir(any()))
        case 3..<6: add(.put(any(), content))
        case 6, 7: add(.write(existing(), content))
        case 8: add(.chmod(existing(), UInt32(serial)))
        case 9:
            for path in view.subtree(existing()).reversed() where path != "" { add(view.isDirectory(path) ? .rmdir(path) : .unlink(path)) }
        case 10..<13: add(.rename(existing(), to: any()))
        case 13:
            let temporary = any()
            for call in [PathCall.mkdir(temporary), .put(temporary + "/a", content), .rename(temporary, to: any())] { add(call) }
        case 14: add(.exchange(existing(), existing()))
        default: add(.link(existing(), to: any()))
        }
    }

    private mutating func add(_ call: PathCall) {
        var next = view
        guard !call.paths.contains(""), next.apply(call) else { return }
        var (emptied, given, destroyed): ([String], [(path: String, node: Int?)], [String]) = ([], [], [])
        switch call {
        case .mkdir(let path):
            guard view[path] == nil else { return }
            given = [(path, nil)]
        case .put(let path, _): (given, destroyed) = ([(path, nil)], [path])
        case .write, .chmod: break
        case .unlink(let path), .rmdir(let path): destroyed = [path]
        case .rename(let from, let to): (emptied, given, destroyed) = ([from], [(to, view.paths[from])], [to])
        case .exchange(let first, let second):
            (emptied, given) = ([first, second], [(first, view.paths[second]), (second, view.paths[first])])
        case .link(let from, let to):
            guard view[to] == nil else { return }
            given = [(to, view.paths[from])]
        }
        // POSIX leaves both names of one file alone.
        if !emptied.isEmpty, view.paths[call.paths[0]] == view.paths[call.paths[1]] { return }
        let isUndone =
            emptied.contains { filled.contains(name($0)) && made[view.paths[$0]!] == nil }
            || destroyed.contains { path in view.paths[path].map { filled.contains(name(path)) || edited.contains($0) } ?? false }
            || given.contains { $0.node != nil && original[name($0.path)] == $0.node }
        guard undoes || !isUndone else { return }
        for path in emptied {
            filled.remove(name(path))
            for inner in view.subtree(path) { if let position = made[view.paths[inner]!] { renamedMkdirs.insert(position) } }
            made[view.paths[path]!] = nil
        }
        filled.formUnion(given.map { name($0.path) })
        if case .mkdir(let path) = call { made[next.paths[path]!] = calls.count }
        if given.isEmpty, destroyed.isEmpty { edited.insert(view.paths[call.paths[0]]!) }
        calls.append(call)
        view = next
    }
}

extension PlainTree {
    init(_ tree: NamespaceTree) throws {
        self.init(paths: [:], nodes: [])
        var numbers: [InodeID: Int] = [:]
        var open: [(InodeID, String)] = [(.root, "")]
        while let (id, path) = open.popLast() {
            let inode = try tree.attributes(of: id)
            if numbers[id] == nil {
                numbers[id] = nodes.count
                let content = inode.isDirectory ? nil : String(decoding: try tree.inlineContent(of: id), as: UTF8.self)
                nodes.append(Node(content: content, mode: inode.mode))
            }
            paths[path] = numbers[id]
            guard inode.isDirectory else { continue }
            for entry in try tree.readDirectory(id, limit: .max).entries {
                open.append((entry.inode, path + "/" + String(decoding: entry.name, as: UTF8.self)))
            }
        }
    }
}

extension NamespaceState {
    mutating func perform(_ call: PathCall, at time: Int64) throws {
        let names = try call.paths.map { path in
            let place = try tree.walkToParent(Array(path.utf8))
            return EntryName(directory: place.directory, name: place.name)
        }
        let (first, last) = (names[0], names[names.count - 1])
        let id = tree.entry(first.directory, first.name)?.inode ?? .root
        let operation: NamespaceOperation =
            switch call {
            case .mkdir: .makeDirectory(parent: first.directory, name: first.name, mode: 0o755)
            case .put(let path, let text): .putFile(PutFile(path: Array(path.utf8), content: .inline(Array(text.utf8))))
            case .write(_, let text): .writeInline(inode: id, write: InlineWrite(Array(text.utf8), truncate: true))
            case .chmod(_, let mode): .setAttributes(inode: id, patch: AttributePatch(mode: mode))
            case .unlink: .unlink(parent: first.directory, name: first.name)
            case .rmdir: .removeDirectory(parent: first.directory, name: first.name)
            case .rename: .rename(from: first, to: last, how: .replace)
            case .exchange: .rename(from: first, to: last, how: .exchange)
            case .link: .link(inode: id, parent: last.directory, name: last.name)
            }
        _ = try apply(operation, context: CommandContext(time: WallTime(nanoseconds: time))).get()
    }
}
