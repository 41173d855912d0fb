package import FileAPI
package import FileService
internal import Primitives

/// Detects that a file of a network file system was changed in place while it was read.
///
/// Each read is atomic, and a change id only grows. If it is the same after a read as before, the bytes belong to that version.
package struct VersionGuard: Sendable {
    static let changed = FileFailure(
        .conflict, operation: "read", object: "file", cause: "it changed during the read", hint: "read it again")

    private let session: ServerSession
    private let file: FileAttributes
    /// Set if a change that leaves this range alone is accepted.
    private var kept: (range: Range<UInt64>, layout: Int)?

    package init(_ file: FileAttributes, in session: ServerSession) { (self.file, self.session) = (file, session) }

    /// Accepts changes after which `range` consists of the same chunks, so that a growing log can be read. Call it before reading.
    package mutating func acceptChanges(outside range: Range<UInt64>) async throws { kept = (range, try await layout(of: range)) }

    /// The same for the whole file as it is now, whose size it returns.
    mutating func acceptAppends() async throws -> UInt64 {
        let first = try await extents(from: 0, limit: FileExtents.limit)
        kept = (0..<first.size, try await layout(of: 0..<first.size, from: first))
        return first.size
    }

    /// Throws `conflict` unless all bytes read so far belong to one version.
    package func verify() async throws {
        // Unlike stat, this also answers for an open file that was replaced or removed.
        guard try await extents(from: 0, limit: 1).change != file.changeID else { return }
        if let kept, try await layout(of: kept.range) == kept.layout { return }
        throw Self.changed
    }

    /// A hash of the extents that start before the end of the range.
    private func layout(of range: Range<UInt64>, from first: FileExtents? = nil) async throws -> Int {
        var hasher = Hasher()
        var offset = range.lowerBound
        while offset < range.upperBound {
            let page = if let first, offset == 0 { first } else { try await extents(from: offset, limit: FileExtents.limit) }
            for extent in page.extents where extent.offset < range.upperBound { hasher.combine(extent) }
            guard page.end > offset else { break }
            offset = page.end
        }
        return hasher.finalize()
    }

    private func extents(from offset: UInt64, limit: UInt32) async throws -> FileExtents {
        let path = FilePath(base: file.inode, components: [])
        guard case .extents(let found) = try await session.perform(.extents(path: path, offset: offset, limit: limit)).value else {
            throw FileFailure(.ioError, operation: "read", object: "file", cause: "unexpected response from the node")
        }
        return found
    }
}
