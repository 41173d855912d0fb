import Catalog
import FileAPI
import Namespace
import Primitives

// Dropping undo history when a disk is low (`LowDisk`). The low node asks the leader of each volume that it stores, because it may have
// no replica. The leader refuses if there is nothing to drop, so a disk that stays low adds no entries to idle logs.
extension Expiry {
    private static var dropsInFlight: Int { 256 }
    /// A node that has never had free space counts for an older volume only this many seconds after it joined.
    private static var probationSeconds: Int64 { 86_400 }

    mutating func noteDisk(capacity: UInt64, free: UInt64, at time: WallTime) { lowDisk.measured = (capacity, free, time) }

    mutating func endCollection(now: Instant) {
        if case .collecting = lowDisk.phase { lowDisk.phase = .exhausted(until: LowDisk.deadline(from: now)) }
    }

    /// Runs every second. Returns true if the disk is low although no undo history is left to free.
    mutating func freeUndoHistory(isLow: Bool, _ node: inout NodeServices) -> Bool {
        let now: Instant = node.now
        switch lowDisk.phase {
        case .idle: if isLow { beginDrops(node) }
        case .dropping(let until): if !isLow || until <= now { lowDisk.queue = [] }
        case .collecting(let until): if until <= now { endCollection(now: now) }
        case .exhausted(let until):
            if !isLow {
                lowDisk.phase = .idle
                lowDisk.isInTimeline = false
            } else if until <= now {
                beginDrops(node)
            }
        }
        if case .dropping = lowDisk.phase { continueDrops(&node) }
        guard case .exhausted = lowDisk.phase else { return false }
        return isLow
    }

    private mutating func beginDrops(_ node: NodeServices) {
        var groups: [GroupID] = []
        for record in node.catalog.filesystems.values where record.isStored && record.kind == .volume {
            if historyTakesSpace(of: record, node) { groups.append(record.group) }
        }
        lowDisk.queue = groups
        lowDisk.phase = .dropping(until: LowDisk.deadline(from: node.now))
    }

    /// A disk that has been low since the node started may have refused all content, and adding a node must destroy nothing.
    private func historyTakesSpace(of record: FilesystemRecord, _ node: NodeServices) -> Bool {
        guard Self.storesContent(of: record, node) else { return false }
        guard !lowDisk.hasHadFreeSpace else { return true }
        guard let joined = node.directory[node.settings.id]?.joined, !node.catalog.isUnsettled(record) else { return false }
        return joined <= record.created || node.wallTime.seconds - joined.seconds >= Self.probationSeconds
    }

    private mutating func continueDrops(_ node: inout NodeServices) {
        while lowDisk.inFlight < Self.dropsInFlight, !node.requests.isFull, let group = lowDisk.queue.popLast() {
            if node.startTask(.dropUndo(group), within: .seconds(10)) == nil { lowDisk.inFlight += 1 }
        }
        guard lowDisk.queue.isEmpty, lowDisk.inFlight == 0 else { return }
        reportDrops(&node)
        let deadline: Instant = LowDisk.deadline(from: node.now)
        if exchange(&lowDisk.hasGarbage, with: false) {
            lowDisk.phase = .collecting(until: deadline)
            node.emit(.publish(.spaceNeeded))
        } else {
            lowDisk.phase = .exhausted(until: deadline)
        }
    }

    private mutating func reportDrops(_ node: inout NodeServices) {
        let dropped: [GroupID] = exchange(&lowDisk.dropped, with: [])
        guard !dropped.isEmpty else { return }
        var names: [String] = []
        for group in dropped.prefix(20) {
            if let record = node.catalog.filesystem(of: group) { names.append(node.subject(of: record)) }
        }
        node.emit(.publish(.droppedUndoHistory(names: names, count: dropped.count)))
        guard !exchange(&lowDisk.isInTimeline, with: true) else { return }
        // Every token may read a fault, so it names no volume.
        let (name, time) = (node.nodeName(node.settings.id), node.wallTime)
        node.timeline.add(.fault, "The disk of ", name, " ran low, so undo history was dropped", at: time)
    }

    static func performUndoDrop(of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) {
        let command = NamespaceCommand(.pruneVersions(.withoutUndo), context: CommandContext(time: node.wallTime))
        try node.proposeUnstamped(.namespace(command), to: group, &progress)
    }

    mutating func finishUndoDrop(of group: GroupID, _ failure: FileFailure?) {
        lowDisk.inFlight -= 1
        if failure == nil { lowDisk.dropped.append(group) }
        if failure == nil || failure?.code == .exists { lowDisk.hasGarbage = true }
    }

    /// The leader's refusal of a drop that would change nothing. The code `exists` reports a recent drop: disks tend to run low together,
    /// and each node must collect garbage before it empties the trash.
    static func refusalOfUndoDrop(in group: GroupID, _ node: NodeServices) -> FileFailure? {
        guard let files = node.groups.files(of: group), files.namespace.undo.entries.isEmpty else { return nil }
        let seconds: Int64 = node.wallTime.seconds
        let isRecent: Bool = files.namespace.undo.droppedAt.map { seconds - $0.seconds < LowDisk.phaseSeconds } ?? false
        return FileFailure(isRecent ? .exists : .notFound, operation: "prune", object: "group \(group)", cause: "it has no undo history")
    }
}
