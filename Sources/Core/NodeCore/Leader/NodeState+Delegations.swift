import Catalog
import FileAPI
import FileServer
import Membership
import Primitives

// Delegations of NFS clients at the leader of their file system (RFC 8881 §10.4). They are in the replicated state; here is what
// the leader knows of those that are wanted back. Another leader begins anew with the next request that they are in the way of.

extension NodeState {
    /// How long a compound waits before it is answered that it may come again. Short: clients that wait for each other's
    /// delegations need free slots of their sessions to give them back.
    private static let recallPatience = Duration.seconds(2)
    /// A client that its server calls alive, and whose delegation has not come back after so long, ends: the server itself takes it
    /// after twice a lease.
    private static let recallLimit = Duration.seconds(240)
    /// How long a server's question is kept when there is nothing to tell. Below the time after which calls are sent again.
    private static let watchLimit = Duration.seconds(4)

    // MARK: Whoever is in the way

    /// Before anything of a compound is done: what would break a delegation waits for it, and if that takes long nothing has happened.
    mutating func awaitDelegations(for requests: [FileRequest], of group: GroupID, _ progress: inout RequestProgress) throws(Interrupt) {
        guard !progress.compound.isClearOfDelegations else { return }
        // For each compound, of all file systems: by one reference, and where nothing is delegated no more is looked at.
        guard let machine = groups.with(group, { $0.boxedMachine }), machine.value.files?.delegations.isEmpty == false,
            let inode = machine.value.files?.delegated(inTheWayOf: requests)
        else {
            progress.compound.noteClearOfDelegations()
            return
        }
        try requireLeader(of: group)
        let limit = Step(.wait, in: .recall)
        guard !progress.hasEnded(limit) else { throw .failure(.delegated(inode)) }
        self.requests.startTimer(limit, until: now + Self.recallPatience, &progress)
        recall(inode, of: group)
        throw .waiting
    }

    /// The same for an entry that the log has refused: a delegation was granted after the look for them. By then things may have been
    /// done that can not be done twice, so that it waits until its deadline.
    mutating func awaitDelegations(for body: FilesCommand.Body, of group: GroupID) throws(Interrupt) {
        let found = groups.with(group) { $0.machine.files?.delegated(inTheWayOf: body) } ?? nil
        guard let inode = found else { return }
        try requireLeader(of: group)
        recall(inode, of: group)
        throw .waiting
    }

    /// Who leads now is asked by whoever asked here.
    private func requireLeader(of group: GroupID) throws(Interrupt) {
        guard groups.with(group, { $0.isLeader }) != true else { return }
        throw .failure(FileFailure(.unavailable, operation: "recall", object: "group \(group)", cause: FileFailure.Wording.leadershipMoved))
    }

    /// Wants a file back for the request that is being run.
    private mutating func recall(_ inode: InodeID, of group: GroupID) {
        let term = groups.with(group) { $0.term } ?? 0
        let began = server.recalls.recall(inode, in: group, term: term, now: now, &requests)
        endSilentHolders(of: inode, group, askedSince: began)
    }

    /// Clients whose lease is over have nothing that others want (courtesy, RFC 8881 §8.4.3). Their registrations end with all that they
    /// have, and whoever waits is run again with that entry.
    private mutating func endSilentHolders(of inode: InodeID, _ group: GroupID, askedSince began: Instant) {
        let holders = groups.with(group) { Array($0.machine.files?.delegations.holders(of: inode) ?? []) } ?? []
        for holder in holders {
            let key = ServerSessionKey(group: group, node: holder.node, session: SessionID(holder.name.client))
            guard leaseLeft(key) == .zero || began + Self.recallLimit < now else { continue }
            // Under way already.
            if let revoked = server.leases.revokedAt(key), revoked + .seconds(30) > now { continue }
            server.leases.revoke(key, now: now)
            var refused: [Effect] = []
            begin(.background(.expireSession(group, holder.node, key.session)), deadline: now + .seconds(30), into: &refused)
            for effect in refused { deferred.append(effect) }
        }
    }

    // MARK: Servers

    /// Whether write delegations, and changes on behalf of an NFS client, may be proposed to the group.
    func knowsWriteDelegations(_ group: GroupID) -> Bool { supports(.writeDelegations) }

    /// What is asked for a client of this node's server, such that they can read it.
    func readable(_ request: NFSClientRequest, in group: GroupID) throws(Interrupt) -> NFSClientRequest {
        switch request {
        case .delegate(let inode, _, writes: true) where !knowsWriteDelegations(group):
            throw .failure(unsupported(.writeDelegations, operation: "delegate", object: "\(inode)"))
        case .register(var identity) where identity.former != 0 && !knowsWriteDelegations(group):
            identity.former = 0
            return .register(identity)
        case .share, .forfeit:
            // Any node may serve clients of the file system, and one that does not tell their opens would be waited for in vain.
            if supports(.shareReservations) { return request }
            throw .failure(unsupported(.shareReservations, operation: "open", object: "NFS client"))
        default: return request
        }
    }

    /// A server asks for a delegation for its client.
    mutating func serveDelegate(
        _ wanted: HeldDelegation, _ request: NFSClientRequest, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        if !progress.hasBegun(Step(.propose, number)) {
            guard !server.recalls.isRecalled(wanted.inode, in: session.group) else {
                throw .failure(
                    FileFailure(.busy, operation: "delegate", object: "\(wanted.inode)", cause: "other clients accessed it recently"))
            }
            let refusal = groups.with(session.group) { $0.machine.files?.refuses(wanted, at: wanted.granted) } ?? nil
            if let refusal { throw .failure(refusal) }
        }
        return try proposeServed(.client(session.node, request), number, session, &progress)
    }

    /// A server waits to be told which delegations of its clients are wanted back.
    mutating func serveRecalls(after: UInt64, _ session: ServedSession, _ progress: inout RequestProgress) throws(Interrupt) -> FileResult {
        try requireLeader(of: session.group)
        let found = wantedBack(after: after, by: session.node, in: session.group)
        let limit = Step(.wait, in: .recallPoll)
        if found.wanted.isEmpty, !progress.hasEnded(limit) {
            requests.startTimer(limit, until: now + Self.watchLimit, &progress)
            server.recalls.watch(session.group, by: requests.current.key)
            throw .waiting
        }
        return .client(.recalls(found))
    }

    private func wantedBack(after: UInt64, by node: NodeID, in group: GroupID) -> NFSRecalls {
        var found = NFSRecalls(wanted: [], last: after)
        for (number, inode) in server.recalls.recalled(in: group, after: after) {
            // With the holders of one file more it is below what an answer may have.
            guard found.wanted.count < 1_024 else { break }
            let holders = groups.with(group) { Array($0.machine.files?.delegations.holders(of: inode) ?? []) } ?? []
            found.wanted += holders.filter { $0.node == node }.map { NFSRecalls.Wanted(inode: inode, name: $0.name) }
            found.last = number
        }
        return found
    }

    func delegations(of group: GroupID) -> [NFSDelegationStatus] {
        let all = groups.with(group) { $0.machine.files?.delegations.all ?? [] } ?? []
        return all.map { NFSDelegationStatus(held: $0, isWanted: server.recalls.isRecalled($0.inode, in: group)) }
    }
}
