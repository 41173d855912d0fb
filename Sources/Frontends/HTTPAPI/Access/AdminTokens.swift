package import Primitives
internal import Synchronization

/// The SHA-256 hashes of the admin tokens that a node accepts now: one, or several during a rotation.
package final class AdminTokens: Sendable {
    private let current: Mutex<[Digest]>

    package init(_ hashes: [Digest]) {
        precondition(!hashes.isEmpty, "a node needs an admin token")
        current = Mutex(hashes)
    }

    /// In the order of the token file. Never empty.
    package var hashes: [Digest] { current.withLock { $0 } }

    package func replace(with hashes: [Digest]) {
        precondition(!hashes.isEmpty, "a node needs an admin token")
        current.withLock { $0 = hashes }
    }
}
