import FileAPI
import NIOCore
import Primitives

/// What a volume's session has acknowledged since its last checkpoint, in an order that gives the same state again.
/// `JournalFile` keeps a copy that outlives the process.
/// It keeps a bounded amount of content in memory, and spills the rest to a `JournalSpool`, which verifies it by checksum.
struct SessionJournal: Sendable {
    /// Bytes of content that are kept in memory; the rest goes to the spool.
    static let memoryLimit = 128 << 20
    /// Beyond these, and beyond what the spool takes, the journal is torn until the next checkpoint.
    static let (entryLimit, writeLimit) = (400_000, 1_000_000)

    struct Entry: Sendable {
        /// With the client's handles.
        var operation: FileOperation
        var time: WallTime
        /// The writes that a flush, sync or close has stored, or the payload of a batch.
        var content: [KeptWrite] = []
        /// The handles that it returned.
        var opened: [HandleID] = []
        /// The object that it opened or created. A replay must return the same.
        var object: InodeID?
        /// A recursive removal that stopped at the node's limit, and failed with `tooLarge`.
        var isPartial = false
        /// Its position among all entries that the journal has had, from 1.
        var serial: UInt64 = 0

        var isChange: Bool {
            switch operation {
            case .open, .resume: false
            default: true
            }
        }

        var isAttempt: Bool { if case .resume(.attempt) = operation { true } else { false } }
    }

    private(set) var entries: [Entry] = []
    /// Why the journal lacks changes; nil if it is complete.
    private(set) var tear: String?
    /// The commit since the checkpoint that is, or may be, published.
    private(set) var attempt: UInt64?
    /// The files whose content differs from the checkpoint's, or may; nil if there are too many to list.
    private(set) var touched: Set<InodeID>? = []
    private var (bytes, writeCount, changeCount) = (0, 0, 0)
    private var lastSerial: UInt64 = 0
    /// Writes beyond `memoryLimit` that are not in the spool yet.
    private var surplus: [KeptWrite] = []

    /// Whether it holds more than the opens of files.
    var hasChanges: Bool { tear != nil || changeCount > 0 }

    mutating func append(_ entry: Entry, touching objects: [InodeID] = []) {
        touched?.formUnion(objects)
        if touched?.count ?? 0 > Self.entryLimit { touched = nil }
        guard tear == nil else { return }
        if case .batch(let batch) = entry.operation { changeCount += batch.changes.count } else if entry.isChange { changeCount += 1 }
        writeCount += entry.content.count
        for write in entry.content where write.isInMemory {
            if bytes + write.length <= Self.memoryLimit { bytes += write.length } else { surplus.append(write) }
        }
        guard max(changeCount, entries.count) < Self.entryLimit, writeCount <= Self.writeLimit else {
            return tear("they exceeded the journal's \(Self.entryLimit) changes or \(Self.writeLimit) writes")
        }
        lastSerial += 1
        entries.append(entry)
        entries[entries.count - 1].serial = lastSerial
    }

    func entries(after serial: UInt64) -> [Entry] {
        Array(entries[(entries.lastIndex { $0.serial <= serial }.map { $0 + 1 } ?? 0)...])
    }

    mutating func beginAttempt(_ number: UInt64, at time: WallTime) {
        attempt = number
        append(Entry(operation: .resume(.attempt(commit: number)), time: time))
    }

    /// The attempt is known not to be published.
    mutating func dropAttempt() {
        guard let number = attempt.take(), let index = entries.lastIndex(where: { $0.operation == .resume(.attempt(commit: number)) })
        else { return }
        entries.remove(at: index)
    }

    mutating func takeSurplus() -> [KeptWrite] { exchange(&surplus, with: []) }

    mutating func tear(_ cause: String) { (entries, surplus, tear) = ([], [], tear ?? cause) }
}
