package import Primitives

// A recovery cannot see a successor that has mounted the volume and has not committed yet. If that successor later changes the same
// directories, its commit first withdraws the recovered changes. The result is then the same as if it had committed before the recovery.

/// A version with recovered changes that the committing session lacks.
package struct UnseenRecovery: Hashable, Sendable {
    package let version: VersionID
    /// A node committed them for this very session, whose client has returned and commits them again with what followed.
    package let isOwn: Bool

    package init(_ version: VersionID, isOwn: Bool) { (self.version, self.isOwn) = (version, isOwn) }

    /// The version that the changes were applied to.
    package var previous: VersionID { VersionID(max(1, version.rawValue) - 1) }
}

extension NamespaceState {
    /// This state without the `unseenRecoveries` that `changes` would be mixed with. Nil if there are none, or if later commits have
    /// built on them.
    func withdrawingRecoveries(before changes: VolumeChanges, _ info: CommitInfo, at time: WallTime) throws(NamespaceError)
        -> NamespaceState?
    {
        guard !unseenRecoveries.isEmpty, writeRefusal(claim: info.claim, on: changes.base) == nil else { return nil }
        let footprint = Footprint(changes)
        var state = self
        for unseen in unseenRecoveries {
            guard let recovered = history[unseen.version], !recovered.isSetAside, let previous = history[unseen.previous],
                unseen.isOwn || footprint.hasChanged(from: previous.tree, to: recovered.tree)
            else { continue }
            // A footprint needs none of the hints that later forms add, and they would change the result of stored entries.
            let work = Footprint(
                .between(base: previous.tree, staged: recovered.tree, version: previous.id, form: .original) { !$0.isProvisional })
            guard !work.hasChanged(from: recovered.tree, to: state.tree), state.tree.revert(recovered.tree, to: previous.tree) else {
                continue
            }
            if !unseen.isOwn {
                try state.keepAside(
                    recovered.tree, as: recovered.id, on: previous.id, in: work.directories, for: .outdated, by: recovered.info, at: time)
            }
            let message = unseen.isOwn ? "\(recovered.id) is replaced by its mount's next commit" : "\(recovered.id) is set aside"
            state.seal(CommitInfo(author: info.author, message: message), time: time, filesChanged: recovered.filesChanged, bytesAdded: 0)
        }
        return state.version == version ? nil : state
    }
}

extension NamespaceTree {
    /// Undoes the difference between two earlier trees. Returns false, and changes nothing, if one of its objects has changed since.
    fileprivate mutating func revert(_ changed: NamespaceTree, to original: NamespaceTree) -> Bool {
        var objects: Set<UInt64> = []  // looked up only
        var reverted = self
        for difference in original.records.differences(from: changed.records) {
            objects.insert(difference.key.inodeID.rawValue)
            reverted.replace(difference.key, with: difference.new)
        }
        for difference in records.differences(from: changed.records) where objects.contains(difference.key.inodeID.rawValue) {
            return false
        }
        self = reverted
        return true
    }
}
