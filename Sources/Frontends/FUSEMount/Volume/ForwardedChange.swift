import FileAPI
import Primitives

/// Keeps a `SnapshotCache` correct around a change that the node makes.
struct ForwardedChange {
    private let operation: FileOperation
    /// What its paths named before.
    private let names: [SnapshotCache.Name]
    private let held: [InodeID]
    /// It may affect an object that the cache cannot identify.
    private let isOpaque: Bool

    init(_ operation: FileOperation, _ cache: inout SnapshotCache) {
        let paths = operation.paths
        let names = paths.map { $0.components.count <= 1 ? cache.resolve($0) : .unknown }
        var held = paths.map(\.base)
        for case .object(let inode) in names { held.append(inode) }
        (self.operation, self.names, self.held) = (operation, names, held)
        switch operation {
        case .make(let path, _): isOpaque = path.components.count != 1
        case .link(let existing, let new): isOpaque = existing.name != nil || new.components.count != 1
        case .remove(_, recursive: false), .rename, .exchange: isOpaque = names.contains(.unknown)
        default: isOpaque = paths.isEmpty || paths.contains { $0.name != nil }
        }
        for inode in held { cache.hold(inode) }
        for path in paths where path.components.count == 1 { cache.set(.unknown, at: path) }
        if isOpaque { cache.removeAll() }
    }

    /// `value` is nil if the change failed.
    func end(_ value: FileValue?, _ cache: inout SnapshotCache) {
        for inode in held { cache.release(inode) }
        guard !isOpaque else { return cache.removeAll() }
        switch (operation, value) {
        case (.make(let path, _), .attributes(let new)?), (.make(let path, _), .opened(_, let new)?):
            cache.set(.object(new.inode), at: path)
            // The change is still locking its parent in the kernel, so nothing can have been created in a new directory.
            cache.insert(new, at: path)
        case (.link(_, let new), _?): cache.set(names[0], at: new)
        case (.remove(let path, _), _?): cache.set(.missing, at: path)
        // Renaming a file to another of its names changes nothing.
        case (.rename(let from, let to, _), _?) where names[0] != names[1]:
            cache.set(.missing, at: from)
            cache.set(names[0], at: to)
        default: break
        }
    }
}
