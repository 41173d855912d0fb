internal import APISchema
internal import FileAPI
internal import FileService
internal import Primitives

/// Where a page of a recursive listing ended. It holds all the state of the walk, so any node can continue it.
struct TreeCursor: Sendable {
    /// An entry's place in its directory, which is ordered by cookie and then by name.
    struct Position: Sendable {
        var cookie: UInt64
        var name: [UInt8]
    }

    /// The version that every page of a volume shows; 0 if none is pinned.
    var version: UInt64 = 0
    /// The last entry returned and its ancestors, outermost first.
    var trail: [Position] = []
    /// The walk had yet to enter that last entry.
    var entersLast = false

    /// XDR in URL-safe base64 (RFC 4648 §5).
    var text: String {
        var writer = XDRWriter()
        writer.write(version)
        writer.write(entersLast)
        writer.write(UInt32(trail.count))
        for position in trail {
            writer.write(position.cookie)
            writer.write(opaque: position.name)
        }
        return Base64.encode(writer.bytes).replacing("+", with: "-").replacing("/", with: "_")
    }
}

extension TreeCursor {
    /// A page of a listing always has an entry. With `mayBeAtStart`, the walk need not have passed one.
    init(text: String, mayBeAtStart: Bool = false) throws(FileFailure) {
        let invalid = JSON.invalid("cursor", "must be the next_cursor of an earlier page")
        guard let bytes = Base64.decode(text.replacing("-", with: "+").replacing("_", with: "/")) else { throw invalid }
        var reader = XDRReader(bytes)
        do throws(XDRError) {
            version = try reader.uint64()
            entersLast = try reader.bool()
            for _ in 0..<(try reader.uint32()) {
                trail.append(Position(cookie: try reader.uint64(), name: Array(try reader.opaque(limit: 255))))
            }
            try reader.finish()
        } catch {
            throw invalid
        }
        guard mayBeAtStart || !trail.isEmpty, trail.allSatisfy({ FilePath($0.name)?.components == [$0.name] }) else { throw invalid }
    }
}

/// A depth-first walk that returns each directory before its content and follows a symbolic link only when asked to.
struct TreeWalker {
    private struct Frame {
        let directory: FilePath
        /// The entry that was returned last.
        var position: TreeCursor.Position?
        var buffered: ArraySlice<FileEntry> = []
        /// The cookie of the next page; nil after the last.
        var next: UInt64?
    }

    private static let pageEntries: UInt32 = 1_000

    private let session: any FileSession
    private let depth: Int
    private var frames: [Frame] = []
    private(set) var cost = OperationCost()

    /// `depth` is 1 for the entries of `root` alone.
    init(_ session: any FileSession, root: FilePath, depth: Int, after cursor: TreeCursor) {
        self.session = session
        self.depth = depth
        var directory = root
        for position in cursor.trail {
            // One before, because other names may share the cookie.
            frames.append(Frame(directory: directory, position: position, next: max(position.cookie, 1) - 1))
            directory = directory.appending(position.name)
        }
        if cursor.trail.isEmpty || cursor.entersLast { frames.append(Frame(directory: directory, next: 0)) }
    }

    /// Continues after the entry that `next` returned last. Valid only right after that call.
    func cursor(version: UInt64) -> TreeCursor {
        TreeCursor(version: version, trail: frames.compactMap(\.position), entersLast: frames.last?.position == nil)
    }

    /// Nil at the end.
    mutating func next() async throws(FileFailure) -> (path: FilePath, attributes: FileAttributes)? {
        while let top = frames.indices.last {
            if let entry = frames[top].buffered.popFirst() {
                if let last = frames[top].position, entry.cookie == last.cookie, !last.name.lexicographicallyPrecedes(entry.name) {
                    continue
                }
                frames[top].position = TreeCursor.Position(cookie: entry.cookie, name: entry.name)
                let path = frames[top].directory.appending(entry.name)
                if entry.attributes.type == .directory, frames.count < depth { frames.append(Frame(directory: path, next: 0)) }
                return (path, entry.attributes)
            }
            if let cookie = frames[top].next { try await fill(top, after: cookie) } else { frames.removeLast() }
        }
        return nil
    }

    /// Walks the directory behind the link that `next` has just returned.
    mutating func enter(_ link: FilePath) { frames.append(Frame(directory: link, next: 0)) }

    private mutating func fill(_ index: Int, after cookie: UInt64) async throws(FileFailure) {
        frames[index].next = nil
        do throws(FileFailure) {
            let outcome = try await session.perform(.list(path: frames[index].directory, cookie: cookie, limit: Self.pageEntries))
            cost = cost + outcome.cost
            guard case .entries(let entries, let next) = outcome.value else { return }
            (frames[index].buffered, frames[index].next) = (entries[...], next)
        } catch {
            // On a network file system, another client may remove or replace a subdirectory during the walk.
            guard index > 0, [.notFound, .notDirectory].contains(error.code) else { throw error }
        }
    }
}
