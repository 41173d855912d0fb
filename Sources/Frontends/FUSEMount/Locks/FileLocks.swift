import FileAPI

/// The owner of locks on a node: a process (fcntl) or an open file (flock) on this machine, by the kernel's number.
struct LockKey: Hashable {
    enum Kind: Hashable { case process, file }

    let node: UInt64
    let kind: Kind
    let owner: UInt64
}

struct LockRequest {
    let key: LockKey
    /// The open file through which it comes. The owner's locks end with the last such file, because the kernel reports no other end of
    /// an open file's locks (F_OFD_SETLK).
    let open: UInt64
    let range: LockRange
    let exclusive: Bool
    var process: Int32 = 0
    /// The name of its file, for as long as the mount knows one.
    var place: Place?
}

/// The `flock` and `fcntl` locks of a mount.
protocol FileLocks: Sendable {
    /// With `interruption`, waits until the lock is free or the interruption ends. A lock that has been granted is reported as granted.
    func lock(_ request: LockRequest, waitsUntil interruption: Flight?) async throws(FileFailure)
    func unlock(_ key: LockKey, _ range: LockRange) async throws(FileFailure)
    /// Another owner's lock that conflicts with the request, and that owner's process id or 0.
    func test(_ request: LockRequest) async throws(FileFailure) -> (lock: RangeLock, process: Int32)?
    /// Releases all locks of an owner.
    func release(_ key: LockKey) async
    /// An open file has ended. Called before the kernel's next request is read, which may be for one of its locks.
    func willRelease(_ open: UInt64)
    func release(through open: UInt64) async
    /// Whether reads and writes must reach the node at once, so that a program notices the loss of its lock.
    func confirmsWrites(to number: UInt64) -> Bool
}
