package import Primitives

extension NamespaceState {
    /// Applies an operation that creates one object, and gives that object the number `inode`. For sessions only. The caller has checked
    /// that the number is unused.
    package mutating func apply(_ operation: NamespaceOperation, creating inode: InodeID, context: CommandContext) -> NamespaceResult {
        precondition(isSession && inode.isProvisional && !contains(inode), "only a session may choose a number, and only a free one")
        let next = nextInode
        nextInode = inode.rawValue
        defer { nextInode = next }
        return apply(operation, context: context)
    }
}
