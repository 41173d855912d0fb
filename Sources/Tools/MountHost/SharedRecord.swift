import AtollClient
import Console
import FUSEMount
import FileAPI
import FileService
import Foundation
import Primitives
import Synchronization

/// A mount's record, which changes while it is served.
final class SharedRecord: Sendable {
    private let record: Mutex<MountRecord>
    private let point: MountPoint
    private let journal: JournalFile?
    /// A late change must not write it again.
    private let isRemoved = Atomic(false)

    init(_ record: MountRecord, at point: MountPoint, journal: JournalFile?) {
        self.journal = journal
        self.record = Mutex(record)
        self.point = point
    }

    /// After a lazy unmount another mount may have taken the place, and its record is not this one's to change.
    private var isOwn: Bool { MountRecord.read(point).map { $0.owner.pid == getpid() } ?? true }

    func write() throws { try record.withLock { $0 }.write(point) }

    /// Gives the journal its copy, by which a later mount or unmount finds it.
    func describeJournal() throws { try record.withLock { try journal?.describe(try $0.encoded(), as: MountJournals.recordName) } }

    func moved(to link: SessionEndpoint.Link) {
        change { ($0.address, $0.session, $0.node) = (link.node.address, String(link.session.rawValue), link.nodeID.rawValue) }
        try? describeJournal()
    }

    func setLoss(_ cause: String?) {
        guard record.withLock({ $0.loss }) != cause else { return }
        change { $0.loss = cause }
        try? describeJournal()
    }

    /// Keeps the record's loss equal to the mount's, so that a kill cannot hide one.
    func trackLosses(of endpoint: SessionEndpoint, _ commits: Commits) async {
        while (try? await Task.sleep(for: .milliseconds(100))) != nil {
            // A failover records its loss before the session has it.
            let isRecovering = endpoint.snapshot.isRecovering
            let cause = endpoint.loss?.cause ?? commits.unreportedLoss
            if cause != nil || !isRecovering { setLoss(cause) }
        }
    }

    /// Keeps the addresses of the region's nodes current. A recovery must find a node after those of the mount's start are gone.
    func trackNeighbours(_ nodes: RegionNodes) async {
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            let addresses = nodes.candidates.map(\.address)
            guard record.withLock({ $0.neighbours }) != addresses else { continue }
            change { $0.neighbours = addresses }
            try? describeJournal()
        }
    }

    func finishes() { change { $0.state = "finishing" } }

    func warn(_ text: String) { change { $0.warning = text } }

    func failed(_ cause: String, as ending: MountRecord.Ending) {
        change { ($0.state, $0.failure, $0.ending, $0.isFinal) = ("failed", cause, ending, ending == .lost || ending == .setAside) }
    }

    private func change(_ body: (inout MountRecord) -> Void) {
        record.withLock { record in
            guard !isRemoved.load(ordering: .relaxed) else { return }
            body(&record)
            if LocalFiles.exists(record.displacedFile(point)) {
                try? LocalFiles.write(record.encoded(), to: record.displacedFile(point), secret: true)
            } else if isOwn {
                try? record.write(point)
            }
        }
    }

    func remove() {
        record.withLock { record in
            isRemoved.store(true, ordering: .relaxed)
            if isOwn { MountRecord.remove(point) }
            unlink(record.displacedFile(point))
        }
    }
}
