import AtollClient
import Console
import FileAPI
import Foundation
import Primitives
import Synchronization

/// A mount's record, which changes while it is served.
final class SharedRecord: Sendable {
    private let record: Mutex<MountRecord>
    private let point: MountPoint
    private let journal: JournalFile?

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

    func finishes() { change { $0.state = "finishing" } }

    func warn(_ text: String) { change { $0.warning = text } }

    func failed(_ words: String, isFinal: Bool) { change { ($0.state, $0.failure, $0.isFinal) = ("failed", words, isFinal) } }

    private func change(_ body: (inout MountRecord) -> Void) {
        let now = record.withLock { record in
            body(&record)
            return record
        }
        if LocalFiles.exists(now.displacedFile(point)) {
            try? LocalFiles.write(now.encoded(), to: now.displacedFile(point), secret: true)
        } else if isOwn {
            try? now.write(point)
        }
    }

    func remove() {
        if isOwn { MountRecord.remove(point) }
        unlink(record.withLock { $0.displacedFile(point) })
    }
}
