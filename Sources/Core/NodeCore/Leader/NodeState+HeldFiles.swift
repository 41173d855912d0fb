import FileAPI
import FileServer
import Namespace
import Primitives

// Files that clients of an NFS server have open while their last name is removed. A hold is a reference in the replicated state, and the
// server renews it while the file is open. Its owner is the number of the wall-clock period in which it was taken. That number is only a
// label: the leader releases an owner's holds once it has not used the label for a whole period, measured without the wall clock.

extension NodeState {
    /// A hold lasts at least this long.
    private static let holdSeconds: UInt32 = 600

    private var holder: UInt64 { UInt64(max(0, civil.nanoseconds)) / 1_000_000_000 / UInt64(Self.holdSeconds) }

    mutating func serveHold(_ inode: InodeID, _ number: Int, _ session: ServedSession, _ progress: inout RequestProgress)
        throws(Interrupt) -> FileResult
    {
        let owner = holder
        _ = groups.update(session.group) { $0.holdLeases.renew(owner) }
        _ = try change(.openReference(inode: inode, owner: owner), number, session, &progress)
        return .bytes([])
    }

    /// OPEN by inode. What has no name any more is there for those who have it open already: others shall look the name up.
    func serveOpen(_ inode: InodeID, _ session: ServedSession) throws(Interrupt) -> FileResult {
        let file = try served(session) { (tree) throws(FileFailure) in try tree.file(inode) }
        guard file.links > 0 else {
            throw .failure(
                FileFailure(.stale, operation: "open", object: "\(inode)", cause: "it was removed", hint: "look up its path again"))
        }
        return .attributes(file)
    }

    /// Once a minute, at the leader.
    mutating func endHolds(into effects: inout [Effect]) {
        guard now.nanoseconds / 1_000_000_000 % 60 == 0 else { return }
        let current = holder
        for group in groups.keys(where: { $0.isLeader }) {
            let owners: [UInt64] = groups.with(group) { $0.machine.files?.namespace.holders ?? [] } ?? []
            // The current label is never released: a new hold could be ordered before the release.
            let leases: [(key: UInt64, seconds: UInt32)] = owners.filter { $0 != current }.map { (key: $0, seconds: Self.holdSeconds) }
            let expired = groups.update(group) { $0.holdLeases.advance(by: 60, leases: leases) }
            for owner in expired ?? [] { begin(.background(.endHolds(group, holder: owner)), deadline: now + .seconds(30), into: &effects) }
        }
    }

    mutating func performEndOfHolds(_ group: GroupID, _ holder: UInt64, _ progress: inout RequestProgress) throws(Interrupt) {
        _ = try step(Step(.propose), &progress) { state, token in
            let command = NamespaceCommand(.releaseReferences(owner: holder), context: CommandContext(time: state.civil))
            let envelope = FilesCommand(stamp: nil, at: state.civil, body: .namespace(command)).xdrBytes
            state.call(group, .propose(envelope: envelope), fixed: state.settings.id, token: token)
        }
    }
}
