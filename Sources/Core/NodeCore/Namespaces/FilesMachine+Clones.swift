import FileAPI
import Namespace
import Primitives

// Installing a clone's tree in a file system that is still empty.
extension FilesMachine {
    /// The chunks of an image that a replica looks for at once. A maintenance round finds the others.
    private static var adoptedImageChunks: Int { 65_536 }

    static func decodeTree(_ bytes: [UInt8]) throws(UndecodableEntry) -> NamespaceState {
        var decoder = SnapshotDecoder()
        do {
            var reader = XDRReader(bytes)
            while reader.remaining > 0 { try decoder.consume(Array(try reader.opaque(limit: SnapshotDecoder.pieceBytes))) }
            return try decoder.finish()
        } catch {
            throw UndecodableEntry(layer: "uploaded tree", cause: "\(error)")
        }
    }

    mutating func adopt(uploaded bytes: [UInt8], _ info: CommitInfo, adopting: inout [ChunkReference]) throws(UndecodableEntry)
        -> FilesResult
    {
        if let result = resultUnlessEmpty(for: info.session) { return result }
        install(try Self.decodeTree(bytes))
        var chunks: [ChunkReference] = []
        namespace.forEachReferencedChunk { chunks.append($0) }
        adopting = chunks
        return .done
    }

    mutating func adopt(_ name: CloneImageName, among images: [GroupMachine], adopting: inout [ChunkReference]) throws(UndecodableEntry)
        -> FilesResult
    {
        if let result = resultUnlessEmpty(for: name.request) { return result }
        guard let state = images.first(where: { $0.digest == name.digest })?.files?.namespace else {
            throw UndecodableEntry(layer: "clone", cause: "the file \(name.digest.hex).seed is missing")
        }
        install(state)
        var scan = ChunkScan(namespace.tree, besides: nil)
        while adopting.count < Self.adoptedImageChunks, let chunks = scan.next(limit: 4_096) { adopting += chunks }
        return .done
    }

    private func resultUnlessEmpty(for request: UInt64) -> FilesResult? {
        guard namespace.version > VersionID(0) || namespace.statistics.inodes > 1 else { return nil }
        if request != 0, namespace.history[VersionID(1)]?.info.session == request { return .done }
        return .failed(FileFailure(.exists, operation: "clone", object: filesystem.description, cause: "it is not empty"))
    }

    /// The clone keeps the settings that it was created with, except for the salt that the source's pages were built with.
    private mutating func install(_ tree: NamespaceState) {
        var (state, settings) = (tree, namespace.settings)
        settings.salt = state.settings.salt
        _ = state.apply(.configure(settings), context: CommandContext(time: state.history.latest.time))
        namespace = state
    }
}
