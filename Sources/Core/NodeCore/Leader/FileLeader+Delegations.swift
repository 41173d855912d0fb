import FileAPI
import FileServer
import Primitives

// Granting and recalling delegations (RFC 8881 §10.4).
extension FileLeader {
    /// How long a compound waits for a recall before its client must retry. It is short, because clients that wait for each other's
    /// delegations need free session slots to return them.
    private static let recallTimeout = Duration.seconds(2)

    /// A client whose lease is still renewed is expired if it has not returned a delegation after this long. Its NFS server normally
    /// revokes the delegation earlier, after two lease periods.
    private static let recallLimit = Duration.seconds(240)

    /// The duration of a server's long poll for recalls. It is below the timeout after which calls are resent.
    private static let watchLimit = Duration.seconds(4)

    // MARK: Conflicting requests

    /// Waits for the delegations that conflict with a compound. It precedes all requests, so a timeout leaves nothing half done.
    mutating func awaitDelegations(
        for requests: [FileRequest], of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard !progress.compound.isClearOfDelegations else { return }
        // Every compound passes here, so this copies nothing, and stops early if there are no delegations.
        guard let machine = node.groups.with(group, { $0.boxedMachine }), machine.value.files?.delegations.isEmpty == false,
            let inode = machine.value.files?.delegated(inTheWayOf: requests)
        else {
            progress.compound.noteClearOfDelegations()
            return
        }
        try requireLeader(of: group, to: "recall", node)
        let limit = Step(.wait, in: .recall)
        guard !progress.hasEnded(limit) else { throw .failure(.delegated(inode)) }
        node.requests.startTimer(limit, until: node.now + Self.recallTimeout, &progress)
        recall(inode, of: group, &node)
        throw .waiting
    }

    /// Waits for a delegation that was granted after the compound's check, and made the log refuse its entry. The compound may have done
    /// steps that are not idempotent by then, so it waits until its deadline.
    mutating func awaitDelegations(for body: FilesCommand.Body, of group: GroupID, _ node: inout NodeServices) throws(Interrupt) {
        let found = node.groups.with(group) { $0.machine.files?.delegated(inTheWayOf: body) } ?? nil
        guard let inode = found else { return }
        try requireLeader(of: group, to: "recall", node)
        recall(inode, of: group, &node)
        throw .waiting
    }

    /// The failure makes the caller retry at the new leader.
    func requireLeader(of group: GroupID, to operation: String, _ node: NodeServices) throws(Interrupt) {
        guard !node.groups.leads(group) else { return }
        throw .failure(
            FileFailure(
                .unavailable, operation: operation, object: "group \(group)", cause: FileFailure.ReleasedText.leadershipMoved,
                reason: .writesLost))
    }

    /// Recalls a file's delegations for the running request.
    private mutating func recall(_ inode: InodeID, of group: GroupID, _ node: inout NodeServices) {
        let term = node.groups.with(group) { $0.term } ?? 0
        let began = recalls.recall(inode, in: group, term: term, now: node.now, &node.requests)
        endSilentHolders(of: inode, group, askedSince: began, &node)
    }

    /// Expires the holders whose lease has run out, now that their state conflicts (courtesy, RFC 8881 §8.4.3). The entry that ends a
    /// registration releases all its state, and resumes the waiting requests.
    private mutating func endSilentHolders(of inode: InodeID, _ group: GroupID, askedSince began: Instant, _ node: inout NodeServices) {
        let holders = node.groups.with(group) { Array($0.machine.files?.delegations.holders(of: inode) ?? []) } ?? []
        for holder in holders {
            let key = ServerSessionKey(group: group, node: holder.node, session: SessionID(holder.name.client))
            guard leaseLeft(key, node) == .zero || began + Self.recallLimit < node.now else { continue }
            // Its expiry is already in flight.
            if let revoked = leases.revokedAt(key), revoked + .seconds(30) > node.now { continue }
            leases.revoke(key, now: node.now)
            node.proposeInBackground(.endSession(holder.node, key.session), to: group, onlyAsLeader: true, within: .seconds(30))
        }
    }

    // MARK: Requests of NFS servers

    /// Grants a delegation to a server's client.
    mutating func serveDelegate(
        _ wanted: HeldDelegation, _ request: NFSClientRequest, _ number: Int, _ session: ServedSession, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        if !progress.hasBegun(Step(.propose, number)) {
            guard !recalls.isRecalled(wanted.inode, in: session.group) else {
                throw .failure(
                    FileFailure(.busy, operation: "delegate", object: "\(wanted.inode)", cause: "other clients accessed it recently"))
            }
            let refusal = node.groups.with(session.group) { $0.machine.files?.refuses(wanted, at: wanted.granted) } ?? nil
            if let refusal { throw .failure(refusal) }
        }
        return try proposeServed(.client(session.node, request), number, session, &node, &progress)
    }

    /// A server's long poll for the recalls of its clients' delegations.
    mutating func serveRecalls(after: UInt64, _ session: ServedSession, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileResult
    {
        try requireLeader(of: session.group, to: "recall", node)
        let found = recalledDelegations(after: after, by: session.node, in: session.group, node)
        let limit = Step(.wait, in: .recallPoll)
        if found.wanted.isEmpty, !progress.hasEnded(limit) {
            node.requests.startTimer(limit, until: node.now + Self.watchLimit, &progress)
            recalls.watch(session.group, by: node.requests.current.key)
            throw .waiting
        }
        return .client(.recalls(found))
    }

    private func recalledDelegations(after: UInt64, by peer: NodeID, in group: GroupID, _ node: NodeServices) -> NFSRecalls {
        var found = NFSRecalls(wanted: [], last: after)
        for (number, inode) in recalls.recalled(in: group, after: after) {
            // The holders of one more file still fit the size limit of a reply.
            guard found.wanted.count < 1_024 else { break }
            let holders = node.groups.with(group) { Array($0.machine.files?.delegations.holders(of: inode) ?? []) } ?? []
            found.wanted += holders.filter { $0.node == peer }.map { NFSRecalls.Wanted(inode: inode, name: $0.name) }
            found.last = number
        }
        return found
    }

    func delegations(of group: GroupID, _ node: NodeServices) -> [NFSDelegationStatus] {
        let all = node.groups.with(group) { $0.machine.files?.delegations.all ?? [] } ?? []
        return all.map { NFSDelegationStatus(held: $0, isWanted: recalls.isRecalled($0.inode, in: group)) }
    }
}
