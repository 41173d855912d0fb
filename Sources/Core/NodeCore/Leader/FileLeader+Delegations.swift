import FileAPI
import FileServer
import Primitives

// Delegations of NFS clients at the leader of their file system (RFC 8881 §10.4). They are in the replicated state; here is what
// the leader knows of those that are wanted back. Another leader begins anew with the next request that they are in the way of.
extension FileLeader {
    /// How long a compound waits before it is answered that it may come again. Short: clients that wait for each other's
    /// delegations need free slots of their sessions to give them back.
    private static let recallTimeout = Duration.seconds(2)

    /// A client that its server calls alive, and whose delegation has not come back after so long, ends: the server itself takes it
    /// after twice a lease.
    private static let recallLimit = Duration.seconds(240)

    /// How long a server's question is kept when there is nothing to tell. Below the time after which calls are sent again.
    private static let watchLimit = Duration.seconds(4)

    // MARK: Whoever is in the way

    /// Before anything of a compound is done: what would break a delegation waits for it, and if that takes long nothing has happened.
    mutating func awaitDelegations(
        for requests: [FileRequest], of group: GroupID, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) {
        guard !progress.compound.isClearOfDelegations else { return }
        // For each compound, of all file systems: by one reference, and where nothing is delegated no more is looked at.
        guard let machine = node.groups.with(group, { $0.boxedMachine }), machine.value.files?.delegations.isEmpty == false,
            let inode = machine.value.files?.delegated(inTheWayOf: requests)
        else {
            progress.compound.noteClearOfDelegations()
            return
        }
        try requireLeader(of: group, node)
        let limit = Step(.wait, in: .recall)
        guard !progress.hasEnded(limit) else { throw .failure(.delegated(inode)) }
        node.requests.startTimer(limit, until: node.now + Self.recallTimeout, &progress)
        recall(inode, of: group, &node)
        throw .waiting
    }

    /// The same for an entry that the log has refused: a delegation was granted after the look for them. By then things may have been
    /// done that can not be done twice, so that it waits until its deadline.
    mutating func awaitDelegations(for body: FilesCommand.Body, of group: GroupID, _ node: inout NodeServices) throws(Interrupt) {
        let found = node.groups.with(group) { $0.machine.files?.delegated(inTheWayOf: body) } ?? nil
        guard let inode = found else { return }
        try requireLeader(of: group, node)
        recall(inode, of: group, &node)
        throw .waiting
    }

    /// Who leads now is asked by whoever asked here.
    private func requireLeader(of group: GroupID, _ node: NodeServices) throws(Interrupt) {
        guard node.groups.with(group, { $0.isLeader }) != true else { return }
        throw .failure(FileFailure(.unavailable, operation: "recall", object: "group \(group)", cause: FileFailure.Wording.leadershipMoved))
    }

    /// Wants a file back for the request that is being run.
    private mutating func recall(_ inode: InodeID, of group: GroupID, _ node: inout NodeServices) {
        let term = node.groups.with(group) { $0.term } ?? 0
        let began = recalls.recall(inode, in: group, term: term, now: node.now, &node.requests)
        endSilentHolders(of: inode, group, askedSince: began, &node)
    }

    /// Clients whose lease is over have nothing that others want (courtesy, RFC 8881 §8.4.3). Their registrations end with all that they
    /// have, and whoever waits is run again with that entry.
    private mutating func endSilentHolders(of inode: InodeID, _ group: GroupID, askedSince began: Instant, _ node: inout NodeServices) {
        let holders = node.groups.with(group) { Array($0.machine.files?.delegations.holders(of: inode) ?? []) } ?? []
        for holder in holders {
            let key = ServerSessionKey(group: group, node: holder.node, session: SessionID(holder.name.client))
            guard leaseLeft(key, node) == .zero || began + Self.recallLimit < node.now else { continue }
            // Under way already.
            if let revoked = leases.revokedAt(key), revoked + .seconds(30) > node.now { continue }
            leases.revoke(key, now: node.now)
            node.proposeInBackground(.endSession(holder.node, key.session), to: group, onlyAsLeader: true, within: .seconds(30))
        }
    }

    // MARK: Servers

    /// A server asks for a delegation for its client.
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

    /// A server waits to be told which delegations of its clients are wanted back.
    mutating func serveRecalls(after: UInt64, _ session: ServedSession, _ node: inout NodeServices, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileResult
    {
        try requireLeader(of: session.group, node)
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
            // With the holders of one file more it is below what an answer may have.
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
