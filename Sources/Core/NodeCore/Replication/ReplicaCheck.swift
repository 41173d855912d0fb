import Consensus
import FileAPI
import Primitives

/// One comparison of a group's replicas: its leader collects their digests at one log index, and halts those that differ.
///
/// The index is the end of the leader's log when the check begins, so no replica has applied past it when the call arrives. The log
/// itself carries nothing for a check, which leaves a quiesced group asleep.
struct ReplicaCheck {
    struct Result {
        /// The group's digest; nil if too few voters have answered.
        var digest: Digest?
        /// Whether every member has answered.
        var isComplete = false
        /// The replicas differ, and too few voters have answered to say which are right.
        var isUndecided = false
    }

    /// How long a replica may take to reach the index.
    static let timeout = Duration.seconds(20)

    let group: GroupID
    let index: UInt64
    let voters: [NodeID]
    let members: [NodeID]
    /// The members that are up.
    let asked: [NodeID]

    /// The digest of a majority of the voters. Once all voters have answered without one, the most common digest, and among those the
    /// leader's. Later answers never change the result.
    static func groupDigest(_ digests: [(node: NodeID, digest: Digest)], voters: [NodeID], leader: NodeID) -> Digest? {
        let votes = digests.filter { voters.contains($0.node) }
        func support(_ digest: Digest) -> Int { votes.count { $0.digest == digest } }
        guard
            let best = votes.max(by: { (support($0.digest), $0.node == leader ? 1 : 0) < (support($1.digest), $1.node == leader ? 1 : 0) })
        else { return nil }
        return support(best.digest) * 2 > voters.count || votes.count == voters.count ? best.digest : nil
    }

    /// The check's program. It leaves its result in `progress`.
    func perform(_ node: inout NodeServices, _ progress: inout RequestProgress) throws(Interrupt) {
        var digests: [(node: NodeID, digest: Digest)] = []
        var isWaiting = false
        func call(_ body: OutgoingCall.Body, _ peer: NodeID, attempt: Int) -> StepValue? {
            do throws(Interrupt) {
                return try node.callPeer(
                    peer, group, body, at: Step(.call, Int(clamping: peer.rawValue), in: .holder, attempt: attempt), &progress)
            } catch {
                if case .waiting = error { isWaiting = true }
                return nil
            }
        }
        for peer in asked {
            if case .computed(let digest as Digest)? = call(.digest(index: index), peer, attempt: 0) { digests.append((peer, digest)) }
        }
        let own = node.settings.id
        let agreed = Self.groupDigest(digests, voters: voters, leader: own)
        if let agreed {
            for (peer, digest) in digests where digest != agreed && peer != own {
                _ = call(.verdict(index: index, agreed), peer, attempt: 1)
            }
        }
        progress.background.check = Result(digest: agreed, isComplete: digests.count == members.count && !isWaiting)
        progress.background.check.isUndecided = agreed == nil && Set(digests.map(\.digest)).count > 1
        if isWaiting { throw .waiting }
    }
}

extension NodeServices {
    mutating func serveDigest(_ wait: RemoteWait) {
        guard groups.raft.contains(wait.group), let applied = groups.with(wait.group, { $0.applied }), applied <= wait.index else {
            return refuseDigest(wait)
        }
        incoming.addDigestWait(wait)
        answerDigestWaits(of: wait.group)
    }

    /// Call after each applied entry or snapshot.
    mutating func answerDigestWaits(of group: GroupID) {
        guard !incoming.digestWaits.isEmpty, let applied = groups.with(group, { $0.applied }) else { return }
        for wait in incoming.takeDigestWaits(of: group, through: applied) {
            guard wait.index == applied, let digest = groups.with(group, { $0.machine.comparableDigest }) else {
                refuseDigest(wait)
                continue
            }
            _ = groups.update(group) { $0.reportedDigest = (applied, digest) }
            answer(wait.call, to: wait.node, .digest(digest))
        }
    }

    private mutating func refuseDigest(_ wait: RemoteWait) {
        let cause = "this node has no running replica at entry \(wait.index)"
        answer(wait.call, to: wait.node, .failed(FileFailure(.notFound, operation: "check", object: "group \(wait.group)", cause: cause)))
    }
}
