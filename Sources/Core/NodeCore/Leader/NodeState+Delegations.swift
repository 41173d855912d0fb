import Catalog
import FileAPI
import Membership
import Primitives

// Delegations of NFS clients at the leader of their file system (RFC 8881 §10.4). They are in the replicated state; here is what
// the leader knows of those that are wanted back. Another leader begins anew with the next request that they are in the way of.

/// A file of a group.
struct DelegatedFile: Hashable, Comparable {
    let group: GroupID
    let inode: InodeID
    static func < (a: Self, b: Self) -> Bool { (a.group, a.inode) < (b.group, b.inode) }
}

/// A file that somebody waits for.
struct DelegationRecall {
    let began: Instant
    /// When the servers of its holders were told, and the number of that telling.
    var told: Instant
    var number: UInt64
    /// When somebody wanted it last.
    var wanted: Instant
}

struct DelegationRecalls {
    var files = OrderedTable<DelegatedFile, DelegationRecall>()
    /// How often servers were told.
    var count: UInt64 = 0
    /// Requests that wait for a delegation to end: run again after each entry of the group.
    var waiters = OrderedTable<GroupID, [RequestScheduler.Key]>()
    /// Servers that wait to be told.
    var watchers = OrderedTable<GroupID, [RequestScheduler.Key]>()
}

extension NodeState {
    /// How long a compound waits before it is answered that it may come again. Short: clients that wait for each other's
    /// delegations need free slots of their sessions to give them back.
    private static let recallPatience = Duration.seconds(2)
    /// Servers are told again so often: what they missed they learn then.
    private static let recallRepeat = Duration.seconds(1)
    /// A client that its server calls alive, and whose delegation has not come back after so long, ends: the server itself takes it
    /// after twice a lease.
    private static let recallLimit = Duration.seconds(240)
    /// A file that was wanted back is not delegated for so long after.
    private static let recallCoolness = Duration.seconds(30)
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
            progress.compound.isClearOfDelegations = true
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
        throw .failure(FileFailure(.unavailable, operation: "recall", object: "group \(group)", cause: "leadership has moved"))
    }

    /// Wants a file back for the request that is being run.
    private mutating func recall(_ inode: InodeID, of group: GroupID) {
        let file = DelegatedFile(group: group, inode: inode)
        let known = recalls.files[file]
        var recall = known ?? DelegationRecall(began: now, told: now, number: 0, wanted: now)
        recall.wanted = now
        if known == nil || recall.told + Self.recallRepeat <= now {
            recalls.count += 1
            recall.told = now
            // A later leader has a greater term.
            recall.number = (groups.with(group) { $0.term } ?? 0) << 32 | recalls.count & 0xffff_ffff
            requests.schedule(recalls.watchers.remove(group) ?? [])
        }
        recalls.files[file] = recall
        endSilentHolders(of: inode, group, askedSince: recall.began)
        Self.enlist(requests.current.key, for: group, in: &recalls.waiters)
    }

    private static func enlist(
        _ key: RequestScheduler.Key, for group: GroupID, in lists: inout OrderedTable<GroupID, [RequestScheduler.Key]>
    ) {
        var list = lists[group] ?? []
        if !list.contains(key) { list.append(key) }
        lists[group] = list
    }

    /// Clients whose lease is over have nothing that others want (courtesy, RFC 8881 §8.4.3). Their registrations end with all that they
    /// have, and whoever waits is run again with that entry.
    private mutating func endSilentHolders(of inode: InodeID, _ group: GroupID, askedSince began: Instant) {
        let holders = groups.with(group) { Array($0.machine.files?.delegations.holders(of: inode) ?? []) } ?? []
        for holder in holders {
            let key = ServerSessionKey(group: group, node: holder.node, session: SessionID(holder.name.client))
            guard leaseLeft(key) == .zero || began + Self.recallLimit < now else { continue }
            // Under way already.
            if let ending = endingClients[key], ending + .seconds(30) > now { continue }
            endingClients[key] = now
            _ = leases.remove(key)
            var refused: [Effect] = []
            begin(.background(.expireSession(group, holder.node, key.session)), deadline: now + .seconds(30), into: &refused)
            laterEffects += refused
        }
    }

    /// Entries were applied: a delegation may have ended.
    mutating func wakeDelegationWaiters(of group: GroupID) {
        guard !recalls.waiters.isEmpty else { return }
        requests.schedule(recalls.waiters.remove(group) ?? [])
    }

    /// Who waits here waits in vain.
    mutating func dropRecalls(of group: GroupID) {
        requests.schedule((recalls.waiters.remove(group) ?? []) + (recalls.watchers.remove(group) ?? []))
        for file in recalls.files.keys where file.group == group { _ = recalls.files.remove(file) }
    }

    /// Once a second. What nobody has wanted for a while is forgotten; who waits looks again whether a holder has fallen silent.
    mutating func tendRecalls() {
        guard !recalls.files.isEmpty || !recalls.watchers.isEmpty else { return }
        for file in recalls.files.keys(where: { $0.wanted + Self.recallCoolness < now }) { _ = recalls.files.remove(file) }
        for group in recalls.waiters.keys { wakeDelegationWaiters(of: group) }
        for group in recalls.watchers.keys {
            // Those that are over.
            let living = recalls.watchers[group]?.filter { requests.peek($0) != nil } ?? []
            recalls.watchers[group] = living.isEmpty ? nil : living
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
            guard recalls.files[DelegatedFile(group: session.group, inode: wanted.inode)] == nil else {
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
            Self.enlist(requests.current.key, for: session.group, in: &recalls.watchers)
            throw .waiting
        }
        return .client(.recalls(found))
    }

    private func wantedBack(after: UInt64, by node: NodeID, in group: GroupID) -> NFSRecalls {
        var found = NFSRecalls(wanted: [], last: after)
        guard !recalls.files.isEmpty else { return found }
        var asked: [(number: UInt64, inode: InodeID)] = []
        for (file, recall) in recalls.files.entries(from: DelegatedFile(group: group, inode: InodeID(0))) {
            guard file.group == group else { break }
            if recall.number > after { asked.append((recall.number, file.inode)) }
        }
        for (number, inode) in asked.sorted(by: { $0.number < $1.number }) {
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
        return all.map { NFSDelegationStatus(held: $0, isWanted: recalls.files.contains(DelegatedFile(group: group, inode: $0.inode))) }
    }
}
