import Namespace
import Primitives

/// A file system that changes at random, with every kind of record and with versions.
struct RandomNamespace {
    private(set) var state: NamespaceState
    private var time: Int64 = 1

    init(salt: UInt64) {
        var settings = NamespaceSettings(salt: salt)
        settings.versionsKept = 4
        state = NamespaceState(settings: settings, time: WallTime(nanoseconds: 0))
    }

    /// A clone, which has version 1.
    func cloned() -> RandomNamespace {
        var copy = self
        if let clone = try? state.clone(info: CommitInfo(), time: WallTime(nanoseconds: time)) { copy.state = clone }
        return copy
    }

    /// Commands that fail change nothing.
    mutating func change(times: Int, _ chance: inout SeededGenerator) {
        for _ in 0..<times {
            time += 1
            _ = state.apply(operation(&chance), context: CommandContext(time: WallTime(nanoseconds: time)))
        }
    }

    /// Makes changes in a session, and commits them as a version.
    mutating func commit(_ chance: inout SeededGenerator) {
        var session = self
        session.state = state.session()
        session.change(times: 3, &chance)
        let changes = VolumeChanges.between(base: state.tree, staged: session.state.tree, version: state.version)
        _ = state.apply(.commitChanges(changes, CommitInfo()), context: CommandContext(time: WallTime(nanoseconds: time)))
    }

    private func operation(_ chance: inout SeededGenerator) -> NamespaceOperation {
        let directory = Array("d\(chance.below(5))".utf8)
        let path = directory + Array("/f\(chance.below(40))".utf8)
        switch chance.below(40) {
        case 0: return .removeTree(parent: .root, name: directory, limit: 0)
        case 1:
            let source = state.tree.entry(.root, directory)?.inode ?? .root
            return .copyTree(source: source, parent: .root, name: Array("d\(chance.below(5))".utf8), limit: 0)
        case 2..<20:
            let bytes = [UInt8](repeating: UInt8(chance.below(256)), count: [3, 64, 65, 300][chance.below(4)])
            let xattrs = chance.below(4) == 0 ? [Xattr(name: Array("user.x".utf8), value: bytes)] : []
            return .putFile(
                PutFile(path: path, content: FileContent(inline: bytes, size: UInt64(bytes.count)), xattrs: xattrs, createParents: true))
        default:
            let chunk = ChunkReference(id: ChunkID(words: (chance.next(), 0, 0, 0)), length: 5_000)
            let content = FileContent(extents: [Extent(offset: 0, length: 5_000, chunk: chunk, chunkOffset: 0)], size: 5_000)
            return .putFile(PutFile(path: path, content: content, createParents: true))
        }
    }
}
