package import Consensus
package import Primitives

extension NodeState {
    /// The entries that were applied since the last call, in order. Empty without `NodeSettings.revealsAppliedEntries`.
    package mutating func takeAppliedEntries() -> [(group: GroupID, entry: RaftEntry)] {
        exchange(&node.groupHost.appliedEntries, with: [])
    }
}
