import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

// Snapshots of network file systems. A session on one is an ordinary client whose compounds name the snapshot.

extension NodeState {
    // MARK: Client

    mutating func nfsSnapshots(_ change: SnapshotChange?, _ session: SessionContext, _ progress: inout RequestProgress) throws(Interrupt)
        -> [FileSnapshot]
    {
        let operation = FileOperation.versions(.snapshots(change))
        guard supports(.snapshots) else {
            if change == nil { return [] }
            throw .failure(unsupported(.snapshots, operation: operation.name, object: operation.object))
        }
        switch change {
        // Replicas cannot decode a name that is too long.
        case .take(let name, _)?, .delete(let name)?: if !VersionTag.isValid(name: name) { throw .failure(.invalidSnapshot(name)) }
        case .scheduled?, nil: break
        }
        let requests: [FileRequest] = (change.map { [.changeSnapshots($0)] } ?? []) + [.snapshots]
        let answer = try compoundOrFail(Step(.call), requests, session, operation, change: change != nil, &progress)
        guard case .bytes(let bytes)? = answer.results.last else { throw .failure(unexpected(operation)) }
        var reader = XDRReader(bytes)
        do { return try reader.array(limit: VersionTag.limit) } catch { throw .failure(unexpected(operation)) }
    }

    mutating func requireSnapshot(_ version: VersionID, of filesystem: FilesystemID, _ progress: inout RequestProgress) throws(Interrupt) {
        guard let record = catalogRecord(filesystem), record.isActive else { return }
        let session = SessionContext(id: SessionID(0), filesystem: filesystem, group: record.group, options: SessionOptions())
        guard try nfsSnapshots(nil, session, &progress).contains(where: { $0.version == version }) else {
            throw .failure(
                FileFailure(
                    .invalid, operation: FileFailure.Wording.openSession, object: filesystem.description,
                    cause: "it has no snapshot with version \(version.rawValue)",
                    hint: "see `atoll nfs snapshot list`"))
        }
    }

    /// Nobody writes to a snapshot, so its shared locks are always granted. They must not reach the live file's lock table.
    func lockInSnapshot(_ operation: FileOperation) -> FileValue? {
        switch operation {
        case .lock, .unlock, .mount(.reclaimLock): .done
        case .testLock: .lock(nil)
        default: nil
        }
    }

    // MARK: Leader

    func serveSnapshots(_ session: ServedSession) -> FileResult {
        var writer = XDRWriter()
        writer.write(groups.with(session.group) { $0.machine.files?.namespace.snapshots ?? [] } ?? [])
        return .bytes(writer.bytes)
    }

    /// Runs every second.
    mutating func takeScheduledSnapshots(into effects: inout [Effect]) {
        guard now.nanoseconds / 1_000_000_000 % 5 == 0 else { return }
        let time = civil
        for group in groups.keys(where: { $0.isLeader && $0.filesystem?.kind == .nfs }) {
            guard let plan = withRecord(of: group, { $0.isActive ? $0.options.snapshots : nil }) ?? nil,
                groups.with(group, { $0.machine.files?.namespace.isSnapshotDue(plan, at: time) }) == true,
                catalog.filesystem(of: group).map(isUnfinishedClone) == false
            else { continue }
            let command = NamespaceCommand(.changeSnapshots(.scheduled(plan)), context: CommandContext(time: time))
            propose(group, FilesCommand(stamp: nil, at: time, body: .namespace(command)).xdrBytes, answering: .nobody, into: &effects)
        }
    }
}
