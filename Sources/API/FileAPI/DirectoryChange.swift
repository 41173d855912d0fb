package import Primitives

/// A directory's change attribute right before and after one change: an atomic `change_info4` (RFC 8881 §3.3.3).
///
/// If `before` is not the last value that a client knows, another client has changed the directory in between.
package struct DirectoryChange: Hashable, Sendable {
    package let directory: InodeID
    package let before: UInt64
    package let after: UInt64

    package init(directory: InodeID, before: UInt64, after: UInt64) {
        self.directory = directory
        self.before = before
        self.after = after
    }
}
