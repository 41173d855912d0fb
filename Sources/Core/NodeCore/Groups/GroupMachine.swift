package import Catalog
import FileAPI
import FileServer
package import Namespace
package import Primitives

/// The state machine of a group: the catalog's, or a file system's.
package struct GroupMachine: Sendable {
    package internal(set) var catalog = CatalogState()
    package internal(set) var files: FilesMachine?
    /// The size of the snapshot from which this machine was decoded; 0 if there was none. Not part of the replicated state.
    var loadedBytes: UInt64 = 0
    /// Whether the snapshot of this copy is a manifest, with its trees stored as pages. Not part of the replicated state.
    package var isPaged = false

    /// The catalog's.
    package init() {}
    package init(files record: FilesystemRecord) { files = FilesMachine(record) }

    init(files record: FilesystemRecord, settings: NodeSettings) {
        files = FilesMachine(record, allowsUndoVersions: settings.allowsUndoVersions)
    }

    /// A file system that has nothing but `namespace`, to be stored as pages.
    package init(_ namespace: NamespaceState, of filesystem: FilesystemID) {
        files = FilesMachine(
            filesystem: filesystem, namespace: namespace, locks: LockTable(), nfsClients: NFSClientTable(), delegations: DelegationTable(),
            shares: ShareTable(), clients: ClientTable(), uploads: CommitUploads())
        isPaged = true
    }

    /// The pages that its snapshot refers to.
    package var roots: [AddressedPage] { isPaged ? files?.namespace.roots ?? [] : [] }
    /// The records of the live tree in units of 1,024; nil unless `isPaged`.
    package var pagedSize: UInt32? { isPaged ? files.map { UInt32(clamping: $0.namespace.tree.records.count / 1_024) } : nil }
    /// Whether a later entry may still install an image (`CloneImages`). Once false, it stays false.
    package var acceptsImages: Bool { files?.namespace.version == VersionID(0) }

    package var filesystem: FilesystemID? { files?.filesystem }
    /// Parts of large commits are on their way.
    var hasUploads: Bool { files?.uploads.isEmpty == false }

    /// Equal on replicas that have applied the same entries.
    package var digest: Digest { files?.namespace.namespaceDigest.state ?? catalog.digest }

    /// Like `digest`, and also equal between replicas that different versions of the program have built.
    var comparableDigest: Digest { files?.namespace.namespaceDigest.state ?? catalog.recordsDigest }

    /// Applies a committed entry and returns the result for its proposer. After an error no later entry may be applied.
    mutating func apply(_ payload: [UInt8], index: UInt64, images: [GroupMachine] = [], adopting: inout [ChunkReference])
        throws(UndecodableEntry) -> [UInt8]
    {
        if files != nil { return try files!.apply(payload, index: index, images: images, adopting: &adopting) }
        switch try Self.decodeCatalogCommand(payload) {
        case .success(let command): return catalog.apply(command, index: index).xdrBytes
        case .failure(let excess):
            let error = CatalogError(.invalidArgument, "apply", "log entry \(index)", "a text or list is \(excess)", hint: "shorten it")
            return CatalogResult.failure(error).xdrBytes
        }
    }

    /// The distinctions between proposals that matter to a leader.
    enum ProposalKind {
        case heartbeat(AppID)
        case uploadPart
        /// It publishes an upload that lacks parts here, so the content could not be inspected.
        case incompleteUpload
        /// A node with a low disk asks to drop the undo history.
        case undoDrop
        case other
    }

    /// Decodes every layer of a proposal as `apply` would, without applying it.
    func inspect(_ payload: [UInt8]) throws(UndecodableEntry) -> ProposalKind {
        if let files { return try files.inspect(payload) }
        let decoded = try Self.decodeCatalogCommand(payload)
        if case .success(let command) = decoded, case .heartbeatApp(let app, _) = command.action { return .heartbeat(app) }
        return .other
    }

    private static func decodeCatalogCommand(_ payload: [UInt8]) throws(UndecodableEntry) -> Result<CatalogCommand, XDRError> {
        try UndecodableEntry.decode(CatalogCommand.self, from: payload, layer: "catalog command")
    }
}
