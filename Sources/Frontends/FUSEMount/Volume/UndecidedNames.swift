import FileAPI
import Primitives
import Synchronization

/// Tracks a volume's removals and renames that have timed out. They may still be applied, while the kernel keeps the names from before.
/// Until it has dropped those, a request may have reached its file through a name that the file no longer has.
final class UndecidedNames: Sendable {
    /// A call that has resolved its path before the kernel dropped the names may still be on its way here.
    private static let grace = Duration.seconds(1)

    /// Makes the kernel look these names up again. It returns without waiting for their directories' locks.
    let forget = Hook<@Sendable ([Place]) async -> Void>()
    private let volume: CachingSession
    private let counts = Mutex((timedOut: 0, settled: 0))

    init(_ volume: CachingSession) { self.volume = volume }

    /// Call before the kernel gets the error. It drops the names of an interrupted request by itself (fs/fuse/dir.c).
    func didTimeOut(_ operation: FileOperation, in directories: [Node]) async {
        switch operation.unwrapped {
        case .remove, .rename, .exchange: guard !Task.isCancelled else { return }
        default: return
        }
        counts.withLock { $0.timedOut += 1 }
        // `chdir` and `O_PATH` send no request that could be refused later.
        let places = operation.paths.compactMap { path in
            path.name.flatMap { name in directories.first { $0.inode == path.base }.map { Place(parent: $0.number, name: name) } }
        }
        await forget.function?(places)
    }

    /// For a request that may hold a directory's lock, and so cannot wait for the kernel to drop names.
    func admit(_ operation: FileOperation) async throws(FileFailure) {
        guard !operation.changesNothing, !operation.paths.isEmpty, counts.withLock({ $0.settled < $0.timedOut }) else { return }
        try await awaitOutcomes()
        throw .refused(.timedOut, operation.name, "an earlier removal or rename timed out; nothing was changed, so try again")
    }

    /// Waits for the outcomes, and then for `renew` to bring the kernel's names up to date. Returns false if nothing was undecided.
    func settle(renew: () async -> Void) async throws(FileFailure) -> Bool {
        let (timedOut, settled) = counts.withLock { ($0.timedOut, $0.settled) }
        guard settled < timedOut else { return false }
        try await awaitOutcomes()
        await renew()
        try? await Task.sleep(for: Self.grace)
        if !Task.isCancelled { counts.withLock { $0.settled = max($0.settled, timedOut) } }
        return true
    }

    /// The session answers the lookup of any name only after its abandoned changes.
    private func awaitOutcomes() async throws(FileFailure) {
        let lookup = FileOperation.stat(path: FilePath(base: .root, components: [Array("any".utf8)]), followLinks: false)
        do throws(FileFailure) { _ = try await volume.inner.perform(lookup, payload: nil) } catch {
            guard error.isRefusal else { throw error }
        }
    }
}
