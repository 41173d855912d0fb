import FileAPI
import FileService
import HTTPAPI
import NIOCore
import Primitives

/// Reads a range of one version of a file. No window is emitted before it is known to belong to that version.
struct ObjectReader: Sendable {
    private let tree: Tree
    private let handle: HandleID
    private var version: VersionGuard
    private var first = ByteBuffer()
    private let rest: Range<UInt64>

    /// Reads the first window, so that unavailable content is an error and not a short body. Throws `Tree.changed` unless `file` is current.
    init(_ file: FileAttributes, _ range: Range<UInt64>, in tree: Tree) async throws {
        guard case .opened(let handle, _)? = try await tree.ifPresent(.open(path: file.path, mode: .read)) else { throw Tree.changed }
        (self.tree, self.handle, version) = (tree, handle, VersionGuard(file, in: tree.session))
        rest = min(range.lowerBound + UInt64(Tree.windowBytes), range.upperBound)..<range.upperBound
        // Once the first window has confirmed the version, an append or a change of attributes does no harm.
        var tolerant = version
        if tree.bucket.kind == .nfs, !rest.isEmpty { try await tolerant.acceptChanges(outside: range) }
        first = try await read(range.lowerBound..<rest.lowerBound)
        version = tolerant
    }

    func stream(_ emit: Emit) async throws {
        try await emit(first)
        // A window of a network file system takes two round trips.
        let windowsInFlight = tree.bucket.kind == .nfs ? 8 : 4
        var reading: [Task<ByteBuffer, any Error>] = []
        defer { for task in reading { task.cancel() } }
        for start in stride(from: rest.lowerBound, to: rest.upperBound, by: Tree.windowBytes) {
            reading.append(Task { try await read(start..<min(start + UInt64(Tree.windowBytes), rest.upperBound)) })
            if reading.count == windowsInFlight { try await emit(reading.removeFirst().value) }
        }
        while !reading.isEmpty { try await emit(reading.removeFirst().value) }
    }

    private func read(_ window: Range<UInt64>) async throws -> ByteBuffer {
        let data = try await tree.session.read(handle, offset: window.lowerBound, length: window.count).data
        guard data.readableBytes == window.count else { throw Tree.changed }
        try await tree.verify(version)
        return data
    }
}
