import Catalog
import FileAPI
import FileServer
import Primitives

// Snapshots of network file systems. A session on one is an ordinary client whose compounds name the snapshot.
extension RemoteFileClient {
    mutating func snapshots(
        _ change: SnapshotChange?, _ session: SessionContext, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> [FileSnapshot] {
        let operation = FileOperation.versions(.snapshots(change))
        guard node.supports(.snapshots) else {
            if change == nil { return [] }
            throw .failure(node.unsupported(.snapshots, operation: operation.name, object: operation.object))
        }
        switch change {
        // Replicas cannot decode a name that is too long.
        case .take(let name, _)?, .delete(let name)?: if !VersionTag.isValid(name: name) { throw .failure(.invalidSnapshot(name)) }
        case .scheduled?, nil: break
        }
        let requests: [FileRequest] = (change.map { [.changeSnapshots($0)] } ?? []) + [.snapshots]
        let answer = try compoundOrFail(Step(.call), requests, session, operation, change: change != nil, &node, &progress)
        guard case .bytes(let bytes)? = answer.results.last else { throw .unexpected(operation) }
        var reader = XDRReader(bytes)
        do { return try reader.array(limit: VersionTag.limit) } catch { throw .unexpected(operation) }
    }

    mutating func requireSnapshot(
        _ version: VersionID, of filesystem: FilesystemID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard let record = node.catalogRecord(filesystem), record.isActive else { return }
        let session = SessionContext(id: SessionID(0), filesystem: filesystem, group: record.group, options: SessionOptions())
        guard try snapshots(nil, session, &node, &progress).contains(where: { $0.version == version }) else {
            throw .failure(
                FileFailure(
                    .invalid, operation: FileFailure.Wording.openSession, object: filesystem.description,
                    cause: "it has no snapshot with version \(version.rawValue)", hint: "see `atoll nfs snapshot list`"))
        }
    }

    /// A snapshot is immutable, so its shared locks are always granted. They must not reach the live file's lock table.
    func lockInSnapshot(_ operation: FileOperation) -> FileValue? {
        switch operation {
        case .lock, .unlock, .mount(.reclaimLock): .done
        case .testLock: .lock(nil)
        default: nil
        }
    }
}
