internal import FileAPI
internal import FileService
internal import Primitives

/// A walk of a volume that follows symbolic links. An absolute target starts at the volume's root.
///
/// A link is passed over if its target is in a directory that the walk covers anyway. That ends every cycle, and needs no state
/// beyond the cursor.
struct LinkedTreeWalker {
    /// As Linux's limit for one path.
    private static let linkLimit = 40

    private let session: any FileSession
    private let root: FilePath
    private var walker: TreeWalker

    init(_ session: any FileSession, root: FilePath, after cursor: TreeCursor) {
        (self.session, self.root, walker) = (session, root, TreeWalker(session, root: root, depth: .max, after: cursor))
    }

    func cursor(version: UInt64) -> TreeCursor { walker.cursor(version: version) }

    enum Entry {
        case file(FileAttributes)
        case brokenLink
        case other
    }

    /// Nil at the end.
    mutating func next() async throws(FileFailure) -> Entry? {
        guard let (path, attributes) = try await walker.next() else { return nil }
        guard attributes.type == .symlink else { return attributes.type == .file ? .file(attributes) : .other }
        var trail: [FilePath] = [.root]
        let target: FileAttributes
        do throws(FileFailure) {
            target = try await stat(path, followLinks: true)
            // A walk of the whole volume covers every target.
            guard !root.isRoot else { return .other }
            for name in path.components {
                var links = 0
                trail.append(try await resolve(name, in: trail[trail.count - 1], links: &links))
            }
        } catch {
            guard [.notFound, .notDirectory, .tooManySymlinks, .nameTooLong].contains(error.code) else { throw error }
            return .brokenLink
        }
        let real = trail.removeLast()
        guard !trail[root.components.count...].contains(where: { real.components.starts(with: $0.components) }) else { return .other }
        if target.type == .directory { walker.enter(path) }
        return target.type == .file ? .file(target) : .other
    }

    /// The path without links of a name in a directory whose own path has none.
    private func resolve(_ name: [UInt8], in directory: FilePath, links: inout Int) async throws(FileFailure) -> FilePath {
        if name.elementsEqual(".".utf8) { return directory }
        if name.elementsEqual("..".utf8) { return directory.parent }
        let path = directory.appending(name)
        guard try await stat(path, followLinks: false).type == .symlink else { return path }
        links += 1
        guard links <= Self.linkLimit, case .link(let target) = try await session.perform(.readLink(path: path)).value else {
            throw FileFailure(.tooManySymlinks, operation: "follow", object: path.description, cause: "too many links")
        }
        var current = target.first == UInt8(ascii: "/") ? FilePath.root : directory
        for part in target.split(separator: UInt8(ascii: "/")) { current = try await resolve(Array(part), in: current, links: &links) }
        return current
    }

    private func stat(_ path: FilePath, followLinks: Bool) async throws(FileFailure) -> FileAttributes {
        guard case .attributes(let found) = try await session.perform(.stat(path: path, followLinks: followLinks)).value else {
            throw FileFailure(.ioError, operation: "stat", object: path.description, cause: "unexpected result")
        }
        return found
    }
}
