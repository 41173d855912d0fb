import Catalog
import Consensus
import FileAPI
import Namespace
import Primitives

/// Brings a clone's image to its replicas.
///
/// A replica that may need an image appends the entry that names it only once the image is durable on its own disk. Every replica with the
/// entry can therefore apply it, also after a restart, and Raft's guarantees cover the image. The leader requests it from the proposer, and
/// a follower from the leader; until then the proposal or the append is simply repeated.
enum CloneImageExchange {
    private static var requestPause: Duration { .seconds(1) }
    private static var savePause: Duration { .seconds(5) }

    private static func missingImage(for payload: [UInt8], in group: GroupID, _ node: NodeServices) -> CloneImageName? {
        guard group != .catalog, let name = CloneImageName(in: payload) else { return nil }
        return node.groups.with(group, { $0.machine.acceptsImages && $0.images[name.digest]?.storage != .durable }) == true ? name : nil
    }

    /// The leader's answer to a proposal that it cannot append yet; nil if it can.
    static func postpone(_ envelope: [UInt8], for group: GroupID, by who: ProposalTable.Proposer, _ node: inout NodeServices) -> Answer? {
        guard let name = missingImage(for: envelope, in: group, node) else { return nil }
        let (label, origin) = node.withRecord(of: group) { ($0.label, $0.options.origin) } ?? ("\(group)", nil)
        let here = node.nodeName(node.settings.id)
        func refusal(_ cause: String, _ hint: String) -> Answer {
            .failed(FileFailure(.noSpace, operation: "clone", object: label, cause: "node '\(here)' \(cause)", hint: hint))
        }
        let image = node.groups.with(group) { $0.images[name.digest] } ?? nil
        if case .failed(let reason, _)? = image?.storage { return refusal("cannot store its metadata (\(reason))", "check that node") }
        let hasSource = origin.flatMap(node.group(of:)).map(node.groups.contains) ?? false
        if image == nil, !hasSource, node.groups.with(group, { $0.images.lastRequest(for: name.digest) == nil }) == true,
            !node.memory.holds(files: name.files)
        {
            return refusal("has too little free memory for \(name.files) files", "add memory, or clone to the nodes of the source")
        }
        if case .call(let proposer, _, _) = who { obtain(name.digest, of: group, from: proposer, &node) }
        return .notLeader(nil)
    }

    /// Ends each append before the first entry whose seed is missing.
    static func withholdEntriesWithoutImage(in batch: inout RaftBatch, from leader: NodeID, _ node: inout NodeServices) {
        for position in batch.items.indices.reversed() {
            let group = batch.items[position].group
            guard case .append(var append) = batch.items[position].message,
                let first = append.entries.firstIndex(where: {
                    $0.kind == .command && missingImage(for: $0.payload, in: group, node) != nil
                }
                ),
                let name = CloneImageName(in: append.entries[first].payload)
            else { continue }
            obtain(name.digest, of: group, from: leader, &node)
            append.entries.removeSubrange(first...)
            // The answer to an empty append would have the leader resend the entry at once, instead of after its next heartbeat.
            if first == 0 { batch.items.remove(at: position) } else { batch.items[position].message = .append(append) }
        }
    }

    private static func obtain(_ digest: Digest, of group: GroupID, from peer: NodeID, _ node: inout NodeServices) {
        guard let images = node.groups.with(group, { $0.images }) else { return }
        if let image = images[digest] {
            if case .failed(_, let time) = image.storage, time + savePause <= node.now { save(image.machine, of: group, &node) }
            return
        }
        if let last = images.lastRequest(for: digest), node.now < last + requestPause { return }
        let now = node.now
        _ = node.groups.update(group) { $0.images.noteRequest(for: digest, now: now) }
        if peer != node.settings.id {
            node.send(.call(CallID(0), .image(group, digest)), to: peer, about: nil)
        } else if let image = find(digest, of: group, node) {
            save(image, of: group, &node)
        }
    }

    /// Looks in the replica, and in the clones that this node is making.
    private static func find(_ digest: Digest, of group: GroupID, _ node: NodeServices) -> GroupMachine? {
        var known: [GroupMachine] = node.groups.with(group) { $0.images.all } ?? []
        known += node.requests.order.compactMap { node.requests.peek($0)?.progress.clone?.image }
        let filesystem: FilesystemID? = node.withRecord(of: group) { $0.id }
        return known.first { $0.filesystem == filesystem && $0.digest == digest }
    }

    static func serve(_ digest: Digest, of group: GroupID, to peer: NodeID, _ node: inout NodeServices) {
        guard node.region(of: peer).map(node.scope(of: group).mayHold) == true, let image = find(digest, of: group, node) else { return }
        node.emit(.sendImage(group, to: peer, image))
    }

    static func receive(_ image: GroupMachine, for group: GroupID, _ node: inout NodeServices) {
        let digest = image.digest
        let isWanted = node.groups.with(group) {
            $0.machine.acceptsImages && $0.images.lastRequest(for: digest) != nil && $0.images[digest] == nil
        }
        if isWanted == true { save(image, of: group, &node) } else { node.discard(image) }
    }

    private static func save(_ image: GroupMachine, of group: GroupID, _ node: inout NodeServices) {
        let token = node.requests.makeToken()
        _ = node.groups.update(group) { $0.images.beginSaving(image, token: token) }
        node.emit(.saveImage(group, image, token))
    }

    static func saved(_ token: WaitToken, of group: GroupID, failure: String?, _ node: inout NodeServices) {
        let storage: CloneImages.Storage = failure.map { .failed($0, at: node.now) } ?? .durable
        _ = node.groups.update(group) { $0.images.endSaving(token, as: storage) }
    }

    /// Call after the log was compacted.
    static func dropUnneededImages(of group: GroupID, _ node: inout NodeServices) {
        guard node.groups.with(group, { !$0.images.isEmpty && !$0.machine.acceptsImages }) == true,
            let first = node.groups.raft.status(group)?.firstIndex
        else { return }
        let dropped = node.groups.update(group) { $0.images.drop(applied: $0.applied, firstIndex: first) } ?? []
        if !dropped.isEmpty { node.discard(dropped.map(\.machine)) }
    }
}
