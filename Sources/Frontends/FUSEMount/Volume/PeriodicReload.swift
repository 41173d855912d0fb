import FileAPI
import FileService
import Primitives
import Synchronization

/// Keeps a writable mount of a volume current (docs/internals/mount.md#periodic-reloads).
///
/// The node decides whether a reload loses anything (`ReloadMode.lossless`), so no timing here affects safety. This type never commits.
/// A mount that has staged changes reloads right after its next background commit, for which new changes are paused: on a mount that
/// writes steadily, some would otherwise always be staged again.
package final class PeriodicReload: Sendable {
    private struct State {
        /// A reload is due, and needs a commit first.
        var isWaiting = false
        /// When the first attempt since the last reload was refused.
        var refusedSince: ContinuousClock.Instant?
        var loggedCode: FileFailure.Code?
    }

    private static let requestTimeout = Duration.seconds(5)
    /// How long a pause waits for files to be closed, and then for changes in flight.
    private static let settlingTimeout = Duration.milliseconds(500)
    /// Longer than the commit policy leaves an open file unpublished.
    private static let warningDelay = Duration.seconds(60)
    /// Above this number of staged changes, the node is not asked whether they cancel each other out.
    private static let comparedChangesMax: UInt64 = 1_024

    private let commits: Commits
    private let state = Mutex(State())

    package init(_ commits: Commits) { self.commits = commits }

    private var session: any MountableSession { commits.files.calls.session }
    var isWaiting: Bool { state.withLock { $0.isWaiting } }

    /// Runs until it is cancelled.
    package func run(every interval: Duration) async {
        while (try? await Task.sleep(for: interval)) != nil {
            do throws(FileFailure) { try await reloadIfBehind() } catch { note(error) }
        }
    }

    /// None of the checks delays a program, and only the last one leaves the region.
    private func reloadIfBehind() async throws(FileFailure) {
        guard !session.snapshot.isRecovering else { return }
        let status = try await commits.sessionStatus(within: Self.requestTimeout)
        guard status.latest > status.origin?.version ?? status.version else { return state.withLock { $0 = State() } }
        guard status.staged <= Self.comparedChangesMax else { throw .refused(.conflict, "reload", "staged changes would be lost") }
        _ = try await session.perform(.resume(.prepareReload(.lossless, discard: false)), within: Self.requestTimeout)
        // The checkpoint after a move can need the leader, and programs wait for that checkpoint.
        _ = try await session.perform(.resume(.prepareReload(.latest, discard: false)), within: Self.requestTimeout)
        try await move()
        await commits.renewal?.renew()
    }

    private func move() async throws(FileFailure) {
        _ = try await commits.switchVersion(.lossless, discard: false, within: Self.requestTimeout)
        state.withLock { $0 = State() }
    }

    private func note(_ failure: FileFailure) {
        let logs = state.withLock { state -> Bool in
            let since = state.refusedSince ?? ContinuousClock.now
            (state.isWaiting, state.refusedSince) = (failure.code == .conflict, since)
            let isExpected = failure.code == .conflict && ContinuousClock.now - since < Self.warningDelay
            guard !isExpected, state.loggedCode != failure.code else { return false }
            // Staged changes alternate with any other cause.
            if failure.code == .conflict, state.loggedCode != nil { return false }
            state.loggedCode = failure.code
            return true
        }
        guard logs, !Task.isCancelled else { return }
        commits.files.calls.volume?.log("warning: the mount is behind the volume, and cannot reload yet: \(failure.cause)")
    }

    // MARK: Around a background commit

    /// Holds back new files until those being written are closed, except the `lasting` ones, and then holds back all changes.
    /// `resumeChanges` must follow.
    func pauseChanges(except lasting: Set<UInt64>) async {
        let (gate, inodes) = (commits.gate, commits.files.inodes)
        gate.pause(all: false)
        await settle { gate.isSettled && inodes.with { $0.opens.written.isSubset(of: lasting) } }
        gate.pause(all: true)
        await settle { gate.isSettled }
    }

    /// A commit that has just succeeded shows that the leader is reachable.
    func resumeChanges(hasCommitted: Bool) async {
        if hasCommitted {
            do throws(FileFailure) { try await move() } catch { note(error) }
        }
        // Before the renewal, which needs the directory locks that paused requests hold in the kernel.
        commits.gate.resume()
        await commits.renewal?.renew()
    }

    private func settle(until condition: () -> Bool) async {
        let end = ContinuousClock.now + Self.settlingTimeout
        while !condition(), ContinuousClock.now < end, (try? await Task.sleep(for: .milliseconds(1))) != nil {}
    }
}
