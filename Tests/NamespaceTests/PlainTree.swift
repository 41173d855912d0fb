/// A system call, by path.
enum PathCall: Equatable {
    /// Succeeds if the directory exists, as `mkdir -p` does.
    case mkdir(String)
    /// Saves a new file under the name, as a write to a private name and a rename do.
    case put(String, String)
    /// Overwrites an existing file in place.
    case write(String, String)
    case chmod(String, UInt32)
    case unlink(String)
    case rmdir(String)
    case rename(String, to: String)
    case exchange(String, String)
    case link(String, to: String)

    var paths: [String] {
        switch self {
        case .mkdir(let path), .put(let path, _), .write(let path, _), .chmod(let path, _), .unlink(let path), .rmdir(let path): [path]
        case .rename(let first, let second), .exchange(let first, let second), .link(let first, let second): [first, second]
        }
    }
}

/// A file system as a table of paths. It is the oracle of the merge rule, and uses nothing of the product.
struct PlainTree {
    struct Node {
        /// Nil for a directory.
        var content: String?
        var mode: UInt32
    }

    /// Positions in `nodes`. The root is the empty path, and others begin with a slash.
    var paths: [String: Int] = ["": 0]
    var nodes = [Node(mode: 0o755)]

    subscript(path: String) -> Node? { paths[path].map { nodes[$0] } }

    static func parent(_ path: String) -> String { String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)]) }
    static func isWithin(_ path: String, _ top: String) -> Bool { path == top || path.hasPrefix(top + "/") }

    func isDirectory(_ path: String) -> Bool { self[path].map { $0.content == nil } ?? false }
    func subtree(_ top: String) -> [String] { paths.keys.filter { Self.isWithin($0, top) }.sorted() }
    func links(_ path: String) -> [String] { paths.filter { $0.value == paths[path] }.keys.sorted() }
    var contents: Set<String> { Set(paths.keys.compactMap { self[$0]?.content }) }

    func listing(_ top: String = "") -> [String] {
        subtree(top).map { "\($0) \(self[$0]!.content ?? "/") \(String(self[$0]!.mode, radix: 8)) \(links($0))" }
    }

    /// Returns false, and changes nothing, where the system call fails.
    mutating func apply(_ call: PathCall) -> Bool {
        guard call.paths.allSatisfy({ isDirectory(Self.parent($0)) }) else { return false }
        switch call {
        case .mkdir(let path):
            if self[path] != nil { return isDirectory(path) }
            add(Node(mode: 0o755), at: path)
        case .put(let path, let content):
            guard !isDirectory(path) else { return false }
            add(Node(content: content, mode: 0o644), at: path)
        case .write(let path, let content):
            guard let node = paths[path], !isDirectory(path) else { return false }
            nodes[node].content = content
        case .chmod(let path, let mode):
            guard let node = paths[path] else { return false }
            nodes[node].mode = mode
        case .unlink(let path), .rmdir(let path):
            guard subtree(path).count == 1, isDirectory(path) == (call == .rmdir(path)) else { return false }
            paths[path] = nil
        case .rename(let from, let to):
            guard self[from] != nil, !Self.isWithin(to, from) else { return false }
            guard self[to] == nil || isDirectory(to) == isDirectory(from) && subtree(to).count == 1 else { return false }
            move([(from, to)])
        case .exchange(let first, let second):
            guard self[first] != nil, self[second] != nil, !Self.isWithin(first, second), !Self.isWithin(second, first) else {
                return false
            }
            move([(first, second), (second, first)])
        case .link(let from, let to):
            // Equal content is no conflict.
            guard let content = self[from]?.content, self[to] == nil || self[to]?.content == content else { return false }
            paths[to] = paths[from]
        }
        return true
    }

    private mutating func add(_ node: Node, at path: String) {
        paths[path] = nodes.count
        nodes.append(node)
    }

    private mutating func move(_ moves: [(from: String, to: String)]) {
        let moved = moves.flatMap { from, to in subtree(from).map { (old: $0, new: to + $0.dropFirst(from.count), node: paths[$0]) } }
        for entry in moved { paths[entry.old] = nil }
        for entry in moved { paths[entry.new] = entry.node }
    }
}
