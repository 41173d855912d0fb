import FileAPI
import FileServer
import Namespace
import Primitives

// Files that clients of an NFS server have open while their last name is removed. A hold is a reference in the replicated state, and the
// server renews it while the file is open. Its owner is the number of the wall-clock period in which it was taken. That number is only a
// label: the leader releases an owner's holds once it has not used the label for a whole period, measured without the wall clock.
extension FileLeader {
    /// A hold lasts at least this long.
    private static let holdSeconds: UInt32 = 600

    private func holdPeriod(_ node: NodeServices) -> UInt64 {
        UInt64(max(0, node.wallTime.nanoseconds)) / 1_000_000_000 / UInt64(Self.holdSeconds)
    }

    mutating func serveHold(
        _ inode: InodeID, _ number: Int, _ session: ServedSession, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileResult {
        let owner = holdPeriod(node)
        _ = node.groups.update(session.group) { $0.holdLeases.renew(owner) }
        _ = try change(.openReference(inode: inode, owner: owner), number, session, &node, &progress)
        return .bytes([])
    }

    /// OPEN by inode. An unlinked file is available only to clients that have it open already; others must look up the name again.
    func serveOpen(_ inode: InodeID, _ session: ServedSession, _ node: NodeServices) throws(Interrupt) -> FileResult {
        let file = try served(session, node) { (tree) throws(FileFailure) in try tree.file(inode) }
        guard file.links > 0 else {
            throw .failure(
                FileFailure(.stale, operation: "open", object: "\(inode)", cause: "it was removed", hint: "look up its path again"))
        }
        return .attributes(file)
    }

    /// Releases the expired holds of the groups led here, once a minute.
    func endHolds(_ node: inout NodeServices) {
        guard node.now.nanoseconds / 1_000_000_000 % 60 == 0 else { return }
        let current = holdPeriod(node)
        for group in node.groups.keys(where: { $0.isLeader }) {
            let owners: [UInt64] = node.groups.with(group) { $0.machine.files?.namespace.holders ?? [] } ?? []
            // The current label is never released: a new hold could be ordered before the release.
            let leases: [(key: UInt64, seconds: UInt32)] = owners.filter { $0 != current }.map { (key: $0, seconds: Self.holdSeconds) }
            let expired = node.groups.update(group) { $0.holdLeases.advance(by: 60, leases: leases) }
            for owner in expired ?? [] {
                let command = NamespaceCommand(.releaseReferences(owner: owner), context: CommandContext(time: node.wallTime))
                node.proposeInBackground(.namespace(command), to: group, onlyAsLeader: true, within: .seconds(30))
            }
        }
    }

    /// Renews the lease of the file that a request has opened, created or read.
    mutating func noteUse(_ request: FileRequest, _ result: FileResult, in group: GroupID, _ node: NodeServices) {
        switch (request, result) {
        case (.open, .attributes(let file)), (.openName, .attributes(let file)), (.make, .attributes(let file)),
            (.create, .attributes(let file)), (.commit, .attributes(let file)):
            if file.type == .file { openFiles.renew(file.inode, in: group, now: node.now) }
        case (.read(let inode, _, _), .data): openFiles.renew(inode, in: group, now: node.now)
        default: break
        }
    }

    /// Like `served(_:_:_:)`, for the content of a file that may have been removed while open.
    func served<Result>(
        contentOf inode: InodeID, _ session: ServedSession, _ node: NodeServices, _ body: (NamespaceTree) throws(FileFailure) -> Result
    ) throws(Interrupt) -> Result {
        guard session.snapshot == nil, let copy = openFiles.removed(inode, in: session.group) else {
            return try served(session, node, body)
        }
        do { return try body(copy) } catch { throw .failure(error) }
    }

    func hasOpenFiles(in group: GroupID) -> Bool { openFiles.hasAny(in: group) }

    /// Keeps the content of the open files that an entry has removed.
    mutating func keepRemovedFiles(in group: GroupID, before: InodeCensus, after: NamespaceState) {
        openFiles.keepRemoved(in: group, before: before, after: after)
    }

    /// The trees that hold the files which were removed while they were open.
    var removedFileTrees: [(group: GroupID, tree: NamespaceTree)] { openFiles.trees }
}
