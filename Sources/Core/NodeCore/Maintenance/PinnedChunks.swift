import Namespace
import Primitives

/// Content that is in use although no replica may reference it. Garbage collection must keep it.
struct PinnedChunks {
    /// What volume sessions see or have staged.
    let sessions: [(group: GroupID, tree: NamespaceTree)]
    /// Files that were removed while they were open.
    let removedFiles: [(group: GroupID, tree: NamespaceTree)]
    /// Chunks whose copies are still being made.
    let pushes: [[ChunkReference]]
}
