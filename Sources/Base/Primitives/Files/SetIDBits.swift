/// The set-user-id and set-group-id bits of a file's mode.
package enum SetIDBits {
    /// The mode once somebody other than root has written to the file, cut it, or given it away (POSIX write(2), chown(2)).
    package static func taken(from mode: UInt32) -> UInt32 {
        // Set-group-id without group execution marks mandatory locking, not privilege.
        mode & (mode & 0o010 != 0 ? ~0o6000 : ~0o4000)
    }
}
