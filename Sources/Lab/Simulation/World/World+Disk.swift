import Consensus
import Namespace
import NodeCore
import Primitives

// The log and the snapshots on simulated disks.
extension World {
    /// How long one operation of a disk takes, beginning now.
    mutating func diskDelay(_ node: Int, bytes: Int64) -> Int64 {
        let range = options.disk.syncMicroseconds
        let latency = Int64(range.lowerBound + chance.below(range.count)) * 1_000 * Int64(hosts[node].disk.slowness)
        if hosts[node].disk.slowness > 1 { hosts[node].disk.slowUntil = max(hosts[node].disk.slowUntil, now + latency) }
        let start = max(now, hosts[node].disk.stalledUntil)
        // The product exceeds 64 bits for a write of 8.6 GiB or more.
        return start - now + latency + Int64(Int128(bytes) * 1_000_000_000 / Int128(options.disk.bytesPerSecond))
    }

    func readDelay(_ node: Int) -> Int64 { 50_000 * Int64(hosts[node].disk.slowness) + max(0, hosts[node].disk.stalledUntil - now) }

    // MARK: The log

    mutating func persist(_ token: UInt64, _ writes: [(GroupID, RaftPersist)], _ node: Int) {
        hosts[node].ledger.noteWrites(writes, token: token)
        if let storage = storage(node) {
            storage.append(writes, token: token)
            return beginSync(node, storage)
        }
        hosts[node].disk.pending.append(Disk.Write(token: token, parts: writes))
        if mutant == .ackBeforeSync { complete(.logDurable(token: token), node, after: 10_000) }
        if hosts[node].disk.syncing == 0 { beginSync(node) }
    }

    /// One sync covers all that waits for it (group commit). A full disk is tried again.
    mutating func beginSync(_ node: Int) {
        guard hosts[node].disk.syncing == 0 else { return }
        guard !hosts[node].disk.isFull else { return after(250_000_000, .logRetry(node: node, life: hosts[node].life)) }
        hosts[node].disk.syncing = min(hosts[node].disk.pending.count, options.limits.writeBatch)
        guard hosts[node].disk.syncing > 0 else { return }
        let bytes = hosts[node].disk.pending.prefix(options.limits.writeBatch).reduce(0) { sum, write in
            write.parts.reduce(sum) { $0 + $1.1.entries.reduce(64) { $0 + Int64($1.size) } }
        }
        after(diskDelay(node, bytes: bytes), .logSynced(node: node, life: hosts[node].life))
    }

    /// There may be room again.
    mutating func retryLog(_ node: Int) {
        guard let storage = storage(node) else { return beginSync(node) }
        hosts[node].disk.syncing = 0
        beginSync(node, storage)
    }

    mutating func logSynced(_ node: Int, _ life: UInt32) {
        guard hosts[node].isUp, hosts[node].life == life else { return }
        if let storage = storage(node) { return logSynced(node, storage) }
        let count = hosts[node].disk.syncing
        let tokens = hosts[node].disk.pending.prefix(count).map(\.token)
        hosts[node].disk.synced(count)
        hosts[node].disk.syncing = 0
        if mutant != .ackBeforeSync { for token in tokens { complete(.logDurable(token: token), node, after: 0) } }
        if !hosts[node].disk.pending.isEmpty { beginSync(node) }
    }

    // MARK: Snapshots

    mutating func saveSnapshot(_ group: GroupID, _ metadata: SnapshotMetadata, _ machine: GroupMachine, _ node: Int) {
        if options.limits.hasColdLeaves { complete(.coldLeaves(chance.below(4) > 0), node, after: 0) }
        storage(node)?.begin(.snapshot(group, metadata, machine, isReceived: false))
        guard hosts[node].disk.storage != nil || !hosts[node].disk.isFull else {
            return complete(.snapshotSaved(group, metadata, ok: false), node, after: 1_000_000)
        }
        let delay = diskDelay(node, bytes: machine.approximateBytes) * 2
        after(delay, .snapshotSaved(node: node, life: hosts[node].life, group, metadata, machine))
    }

    mutating func snapshotSaved(_ node: Int, _ life: UInt32, _ group: GroupID, _ metadata: SnapshotMetadata, _ machine: GroupMachine) {
        guard hosts[node].isUp, hosts[node].life == life else { return }
        if let storage = storage(node) {
            let result = storage.finish(.snapshot(group, metadata, machine, isReceived: false))
            return complete(.snapshotSaved(group, metadata, ok: result.isDone), node, after: 0)
        }
        var stored = metadata
        if mutant == .snapshotWithoutLastEntry,
            let next = hosts[node].disk.groups[group]?.entries.first(where: { $0.index == metadata.index + 1 })
        {
            stored.index += 1
            stored.term = next.term
        }
        save(stored, machine, of: group, on: node)
        complete(.snapshotSaved(group, metadata, ok: true), node, after: 0)
    }

    /// The newest one on the disk goes over the bulk lane.
    mutating func sendSnapshot(_ group: GroupID, _ metadata: SnapshotMetadata, _ from: Int, _ to: Int) {
        let stored = storage(from)?.snapshot(of: group).map { (metadata: $0.0, machine: $0.1) }
        let newest = hosts[from].disk.storage == nil ? hosts[from].disk.groups[group]?.snapshot : stored
        guard let saved = newest, saved.metadata.index >= metadata.index, hosts.indices.contains(to) else {
            return complete(.snapshotSent(group, to: NodeID(UInt64(to) + 1), ok: false), from, after: 1_000_000)
        }
        let epoch = connections[link(from, to)].epoch
        let isSent = transmit(
            from, to, bytes: saved.machine.approximateBytes, isBulk: true,
            .snapshotArrived(from: from, to: to, epoch: epoch, group, saved.metadata, saved.machine))
        let failure = Event.snapshotSent(group, to: hosts[to].id, ok: false)
        guard isSent else { return complete(failure, from, after: 1_000_000) }
        // No answer within a while counts as lost.
        complete(failure, from, after: 60_000_000_000)
    }

    mutating func snapshotArrived(
        _ from: Int, _ to: Int, _ epoch: UInt32, _ group: GroupID, _ metadata: SnapshotMetadata, _ machine: GroupMachine
    ) {
        guard hosts[to].isUp, connections[link(from, to)].epoch == epoch else { return }
        guard !hosts[to].ask({ $0.isLoading(group) }) else {
            let refused = Event.snapshotSent(group, to: hosts[to].id, ok: false)
            transmit(to, from, bytes: 80, isBulk: false, .event(node: from, life: hosts[from].life, refused))
            return
        }
        // The sender has heard from this machine's earlier disk. The live transport refuses to connect to another data directory.
        guard !hosts[to].isReplaced || hosts[to].ask({ !$0.recoveryReport.replicas.isEmpty }) else { return }
        storage(to)?.begin(.snapshot(group, metadata, machine, isReceived: true))
        guard hosts[to].disk.storage != nil || !hosts[to].disk.isFull else { return }
        let delay = diskDelay(to, bytes: machine.approximateBytes) * 2
        after(delay, .snapshotStored(from: from, to: to, life: hosts[to].life, group, metadata, machine))
    }

    mutating func snapshotStored(
        _ from: Int, _ to: Int, _ life: UInt32, _ group: GroupID, _ metadata: SnapshotMetadata, _ machine: GroupMachine
    ) {
        guard hosts[to].isUp, hosts[to].life == life else { return }
        var (received, isDone): (GroupMachine?, Bool) = (machine, true)
        if let result = storage(to)?.finish(.snapshot(group, metadata, machine, isReceived: true)) {
            (received, isDone) = (result.machine, result.isDone)
        } else {
            save(metadata, machine, of: group, on: to)
        }
        if let received { complete(.snapshotReceived(group, metadata, received), to, after: 0) }
        let sent = Event.snapshotSent(group, to: hosts[to].id, ok: isDone)
        transmit(to, from, bytes: 80, isBulk: false, .event(node: from, life: hosts[from].life, sent))
    }

    /// Entries after the snapshot stay, as in the live node. Raft truncates them if they belong to another history.
    private func save(_ metadata: SnapshotMetadata, _ machine: GroupMachine, of group: GroupID, on node: Int) {
        if hosts[node].disk.groups[group] == nil { hosts[node].disk.groups[group] = GroupLog() }
        _ = hosts[node].disk.groups.update(group) { log in
            if mutant == .snapshotCutsLog { log.entries.removeAll { $0.index > metadata.index } }
            log.save(metadata, machine)
        }
    }

    // MARK: Images

    mutating func saveImage(_ image: GroupMachine, of group: GroupID, _ token: WaitToken, _ node: Int) {
        storage(node)?.begin(.image(group, image))
        if mutant == .seedAcknowledgedEarly { complete(.imageSaved(group, token, failure: nil), node, after: 0) }
        let delay = mutant == .seedAcknowledgedEarly ? 60_000_000_000 : diskDelay(node, bytes: image.approximateBytes) * 2
        after(delay, .imageSaved(node: node, life: hosts[node].life, group, image, token))
    }

    mutating func imageSaved(_ image: GroupMachine, of group: GroupID, _ token: WaitToken, _ node: Int, _ life: UInt32) {
        guard hosts[node].isUp, hosts[node].life == life else { return }
        var failure: String?
        if let result = storage(node)?.finish(.image(group, image)) {
            if !result.isDone { failure = result.reason }
        } else if hosts[node].disk.isFull {
            failure = "the disk is full"
        } else {
            if hosts[node].disk.groups[group] == nil { hosts[node].disk.groups[group] = GroupLog() }
            _ = hosts[node].disk.groups.update(group) { $0.images.append(image) }
        }
        complete(.imageSaved(group, token, failure: failure), node, after: 0)
    }

    mutating func sendImage(_ image: GroupMachine, of group: GroupID, _ from: Int, _ to: Int) {
        guard hosts.indices.contains(to) else { return }
        let epoch = connections[link(from, to)].epoch
        transmit(from, to, bytes: image.approximateBytes, isBulk: true, .imageArrived(from: from, to: to, epoch: epoch, group, image))
    }

    mutating func imageArrived(_ image: GroupMachine, of group: GroupID, _ from: Int, _ to: Int, _ epoch: UInt32) {
        guard hosts[to].isUp, connections[link(from, to)].epoch == epoch else { return }
        complete(.imageReceived(group, storage(to)?.transfer(image, of: group) ?? image), to, after: 0)
    }

    // MARK: Starting

    /// Takes the replicas with stored pages out of what a node starts with, as a live node does with large ones, and returns them.
    static func postponeLargeReplicas(of restored: inout NodeState.Restored) -> [NodeState.Restored] {
        let large = restored.groups.filter { $0.2?.isPaged == true || !restored.images(of: $0.0).isEmpty }
        let later = large.map { group in
            var one = NodeState.Restored(groups: [group])
            one.images = restored.images.filter { $0.0 == group.0 }
            return one
        }
        let ids = large.map { $0.0 }
        restored.groups.removeAll { ids.contains($0.0) }
        (restored.images, restored.loading) = ([], ids)
        return later
    }
}

extension GroupMachine {
    /// Bytes of its snapshot, about.
    var approximateBytes: Int64 {
        guard let files else { return 20_000 }
        let statistics = files.namespace.tree.statistics
        return 4_096 + Int64(clamping: statistics.inodes) * 400
    }
}
