import FileAPI
import Primitives

/// A handle of the session, and the attributes that came with it.
struct OpenedHandle {
    let id: HandleID
    let attributes: FileAttributes
    /// `NodeTable.tick` before the request.
    let asked: UInt64
}

/// The replies that decide whether the kernel repeats a thread's open.
enum CallOutcome { case missing, stale, created }

/// What differs between the mounts of the two kinds of file system: `NetworkPolicy` and `VolumePolicy`.
protocol MountPolicy: Sendable {
    var locks: any FileLocks { get }
    var hiddenNames: HiddenNames { get }

    /// An answer to a lookup that needs no request of its own.
    func knownEntry(at place: Place, thread: Int32) async -> Entry?
    /// The entry that the kernel gets for a lookup that has found `entry`.
    func admit(_ entry: Entry, at place: Place, thread: Int32) async throws(FileFailure) -> Entry
    /// Call before the kernel gets the reply.
    func note(_ outcome: CallOutcome, of thread: Int32) async
    /// How many seconds the kernel may cache that a name is missing; nil if it must ask each time.
    func cacheMissing(_ place: Place, asked: UInt64) -> Double?
    func willLink(_ number: UInt64, as name: [UInt8], thread: Int32) throws(FileFailure)
    func didCreate(_ place: Place)
    /// Removes the name `place`, or renames `source` over it. A file that is in use stays usable.
    func unlink(_ place: Place, replacingBy source: Place?, if known: NameConditions) async throws(FileFailure)

    /// Throws ESTALE if the kernel may have found the node by a name that is no longer its own. The kernel then looks the path up again.
    func checkPath(to number: UInt64) async throws(FileFailure)
    func willOpen(_ number: UInt64) async throws(FileFailure)
    /// `place` is the name by which the kernel found the file, and `thread` the caller.
    func open(_ number: UInt64, at place: Place?, writes: Bool, thread: Int32) async throws(FileFailure) -> OpenedHandle
    /// Closes `handle` if it throws.
    func didCreate(_ number: UInt64, handle: HandleID) async throws(FileFailure)
    /// Whether programs share memory through the file's pages, which are then newer than the file.
    func sharesPages(_ number: UInt64) -> Bool
    func didClose(_ number: UInt64) async

    /// Background work. Runs until it is cancelled.
    func maintain() async
}

extension SessionCalls {
    /// Removes the name `place`, or renames `source` over it. `wrap` may amend the operation.
    func unlink(_ place: Place, replacingBy source: Place?, wrap: (FileOperation) -> FileOperation = { $0 })
        async throws(FileFailure)
    {
        try await perform(on: [place.parent] + (source.map { [$0.parent] } ?? [])) { nodes in
            let target = nodes[0].path.appending(place.name)
            guard let source else { return wrap(.remove(path: target, recursive: false)) }
            return wrap(.rename(from: nodes[1].path.appending(source.name), to: target, noReplace: false))
        }
    }
}
