import Catalog
package import FileAPI
import FileServer
import Membership
import Placement
package import Primitives

/// Describes what requests wait for, for status queries and for the error at a deadline. The text is bounded, and the same for the same state.
enum WaitReport {
    /// The limit on reported waits. The oldest come first.
    static var waitsShown: Int { 100 }

    /// Requests of front ends that have waited for longer than this.
    static func waits(longerThan limit: Duration, now: Instant, _ node: NodeServices, _ mover: ContentMover) -> [RequestWait] {
        var out: [RequestWait] = []
        for key in node.requests.order {
            guard out.count < waitsShown else { break }
            guard let record = node.requests.peek(key), now - record.began > limit else { continue }
            var session: SessionID?
            switch record.kind {
            // A long poll, which is answered when there is a recall.
            case .operation(_, _, .client(.recalls), _): continue
            case .operation(_, let id, _, _): session = id
            case .open, .catalog: break
            case .compound, .background, .clone: continue
            }
            out.append(
                RequestWait(
                    operation: record.kind.name, object: short(object(of: record.kind, node)),
                    filesystem: filesystem(of: record.kind, node), session: session, waitsFor: waitingFor(record, node, mover),
                    waited: now - record.began, left: max(.zero, record.deadline - now)))
        }
        return out
    }

    private static func short(_ text: String) -> String { text.utf8.count > 300 ? String(text.prefix(60)) + "…" : text }

    // MARK: The request's object

    private static func filesystem(of kind: RequestKind, _ node: NodeServices) -> FilesystemID? {
        switch kind {
        case .open(_, let filesystem, _): filesystem
        case .operation(_, let session, _, _): node.sessions[session]?.filesystem
        case .compound(_, _, let compound, _, _): compound.filesystem
        case .clone(_, _, let order): order.source
        case .catalog, .background: nil
        }
    }

    /// The object of a request, with the name of its file system.
    static func object(of kind: RequestKind, _ node: NodeServices) -> String {
        guard let filesystem = Self.filesystem(of: kind, node) else { return kind.object }
        switch kind {
        case .operation(_, _, let operation, _) where operation.object != "session":
            return "\(operation.object) in \(node.label(filesystem))"
        case .compound(let from, _, _, _, _): return "\(node.label(filesystem)) from \(from)"
        default: return node.label(filesystem)
        }
    }

    // MARK: The reason for the wait

    /// What a request waits for, and the faults that may be why.
    static func waitingFor(_ record: RequestRecord, _ node: NodeServices, _ mover: ContentMover) -> String {
        let faults = node.partialFaults(for: filesystem(of: record.kind, node).flatMap { node.group(of: $0) })
        return ([firstWait(of: record, node, mover)] + faults.prefix(3).map(\.condition)).joined(separator: "; ")
    }

    /// The first of a request's steps that have begun and not ended.
    private static func firstWait(of record: RequestRecord, _ node: NodeServices, _ mover: ContentMover) -> String {
        if record.progress.remote.waitsForRecall { return "an NFS client to return its delegation (`atoll nfs delegations` shows which)" }
        if case .open(_, let filesystem, _) = record.kind, filesystem.kind == .volume,
            node.group(of: filesystem).map(node.groups.isLoading) == true
        {
            return "this node to load the volume from its disk"
        }
        let open = record.progress.pendingSteps
        guard let first = open.first else { return "an earlier operation of the same session" }
        let place = first.key.place
        switch place {
        case .lookup, .call, .write, .readIndex, .propose, .window: return "\(place.words): \(describeLeader(record.kind, node))"
        case .wait:
            if case .operation(_, _, .lock, _) = record.kind { return "a lock held by another owner" }
            if let version = record.progress.commit.published { return "regions to fully replicate \(version)" }
            return "\(Step.Place.readIndex.words): \(describeLeader(record.kind, node))"
        case .place: return "\(place.words): \(describePlacement(first.value, node, mover))"
        case .fetch: return "\(place.words)\(describeFetch(first.value, node, mover))"
        case .applied:
            let tokens: [WaitToken] = open.filter { $0.key.place == .applied }.map(\.value).sorted()
            let asked: [String] = tokens.compactMap { token in fixedDestination(token, node).map { placed($0, node) } }
            if !asked.isEmpty { return "\(place.words): \(list(asked)) \(asked.count == 1 ? "is" : "are") behind" }
            return "this node's replica to catch up: \(describeLeader(record.kind, node))"
        case .store, .read, .buffer, .compute: return place.words
        }
    }

    /// The destination of the call that ends this wait, if the call is to a fixed node.
    private static func fixedDestination(_ token: WaitToken, _ node: NodeServices) -> NodeID? {
        node.calls.pending.first { $0.value.token == token }?.value.fixed
    }

    /// The outage of a request's file system, if that is lost.
    static func loss(of kind: RequestKind, _ node: NodeServices) -> Outage? {
        guard let record = filesystem(of: kind, node).flatMap({ node.catalogRecord($0) }), let outage = node.outage(of: record) else {
            return nil
        }
        return outage.state == .lost ? outage : nil
    }

    /// Describes the leader of the group that a request needs, and which of its voters are alive.
    private static func describeLeader(_ kind: RequestKind, _ node: NodeServices) -> String {
        if let loss = Self.loss(of: kind, node) { return "\(loss.subject) is \(loss.condition)" }
        var id = GroupID.catalog
        var name = "the catalog"
        // For a file system that is unknown here, the request waits for the catalog.
        if let filesystem = Self.filesystem(of: kind, node), let own = node.group(of: filesystem) {
            (id, name) = (own, node.label(filesystem))
        }
        let leader: String
        if node.groups.leads(id) {
            leader = "this node is the leader of \(name)"
        } else if let known = node.groups[id]?.leader ?? node.calls.leaderHint(id) {
            leader = "the leader of \(name) is \(placed(known, node))" + (isAlive(known, node) ? "" : ", which is unreachable")
        } else {
            leader = "\(name) has no known leader"
        }
        return "\(leader); \(describeVoters(node.knownVoters(of: id), node))"
    }

    /// For example `of its voters' regions (a, b, c), only a is alive`. If all voters are in one region, it names the nodes.
    private static func describeVoters(_ voters: [NodeID], _ node: NodeServices) -> String {
        guard !voters.isEmpty else { return "its voters are unknown to this node" }
        var regions: [RegionID] = []
        for region in voters.compactMap({ node.region(of: $0) }).sorted() where regions.last != region { regions.append(region) }
        guard regions.count > 1 else {
            let names = voters.sorted()
            let alive = names.filter { isAlive($0, node) }
            let place = regions.first.map { " in \($0)" } ?? ""
            let words = list(names.map { name($0, node) })
            if names.count == 1 { return "its only voter, \(words)\(place), is \(alive.isEmpty ? "not " : "")alive" }
            return "of its voters\(place) (\(words)), \(share(alive.map { name($0, node) }, of: names.count))"
        }
        let alive = regions.compactMap { place -> String? in
            let there = voters.filter { node.region(of: $0) == place }
            let count = there.count { isAlive($0, node) }
            return count == 0 ? nil : count == there.count ? place.name : "\(place) (\(count) of \(there.count))"
        }
        return "of its voters' regions (\(list(regions.map(\.name)))), \(share(alive, of: regions.count))"
    }

    private static func share(_ alive: [String], of all: Int) -> String {
        switch alive.count {
        case 0: "none is alive"
        case all: "all are alive"
        case 1: "only \(alive[0]) is alive"
        default: "only \(list(alive)) are alive"
        }
    }

    /// Describes which regions hold a commit's chunks, and which are unreachable.
    private static func describePlacement(_ token: WaitToken, _ node: NodeServices, _ mover: ContentMover) -> String {
        guard let entry = mover.placement(by: token) else { return "transfers are in flight" }
        // A prefix bounds the work. An unreachable region lacks the first chunk already.
        let copies = entry.copies.prefix(16_384)
        let regions = entry.rule.commit.regions.map(\.id)
        let holding = regions.filter { region in copies.allSatisfy { entry.rule.holding(copiesIn: $0).contains(region) } }
        let missing = regions.filter { !holding.contains($0) }
        let away = missing.filter { region in !node.directory.contains { $0.value.region == region && isAlive($0.key, node) } }
        var words =
            holding.isEmpty ? "no region holds all of it" : "\(list(holding.map(\.name))) hold\(holding.count == 1 ? "s" : "") it"
        if missing.isEmpty { words += ", but not yet on a second node" }
        if !missing.isEmpty { words += ", not yet \(list(missing.map(\.name)))" }
        if !away.isEmpty { words += "; \(list(away.map(\.name))) \(away.count == 1 ? "is" : "are") unreachable" }
        return words
    }

    private static func describeFetch(_ token: WaitToken, _ node: NodeServices, _ mover: ContentMover) -> String {
        guard let progress = mover.fetchProgress(of: token) else { return "" }
        var words = ": \(progress.missing) \(progress.missing == 1 ? "is" : "are") missing"
        if !progress.asked.isEmpty { words += "; requested from \(list(progress.asked.map { placed($0, node) }))" }
        if !progress.failed.isEmpty {
            words += "; unsuccessfully requested from \(list(progress.failed.map { "\(placed($0.node, node)): \($0.reason)" }))"
        }
        return words
    }

    // MARK: Names

    private static func isAlive(_ peer: NodeID, _ node: NodeServices) -> Bool { node.swim.member(peer)?.status == .alive }

    private static func name(_ peer: NodeID, _ node: NodeServices) -> String { node.directory[peer]?.name ?? peer.description }

    private static func placed(_ peer: NodeID, _ node: NodeServices) -> String {
        "\(name(peer, node)) in \(node.region(of: peer)?.name ?? "an unknown region")"
    }

    /// Joins at most twelve names.
    private static func list(_ names: [String]) -> String {
        names.prefix(12).joined(separator: ", ") + (names.count > 12 ? " and \(names.count - 12) more" : "")
    }
}

/// A request of this node's front ends that has not been answered yet.
package struct RequestWait: Sendable, Hashable {
    package let operation: String
    /// A path or an open file, and the file system by its name.
    package let object: String
    /// Nil for a change of the catalog.
    package let filesystem: FilesystemID?
    /// Nil while it is being opened.
    package let session: SessionID?
    /// A description of what it waits for.
    package let waitsFor: String
    package let waited: Duration
    /// Until the deadline.
    package let left: Duration
}
