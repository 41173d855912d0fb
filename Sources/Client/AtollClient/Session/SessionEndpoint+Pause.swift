package import FileAPI
import FileService
import Primitives
import Synchronization

// `volume commit` and `volume reload` of a mount point call the node directly, with their user's token. They pause the mount's writes
// meanwhile, as the mount's own commits do, so that the journal knows what is still staged.

extension SessionEndpoint {
    /// Writes resume after this time even without a release: the command may be dead, or blocked on an unreachable region.
    private static let writePauseMax = Duration.seconds(10)

    package func confirm() async throws(FileFailure) {
        let (link, end) = (link, ContinuousClock.now + Self.writePauseMax)
        if await isAlive(link) != .serves { lose(link) }
        _ = try await present(until: end, .sessionStatus)
        try tellLoss()
    }

    /// Learns what the node supports from the status that it reported when the session was opened.
    package func begin(with status: SessionStatus) { state.withLock { $0.follow(status, asked: nil) } }

    package func pauseWrites() async {
        // If the mount's own commit takes long, the command proceeds without the pause.
        guard (try? await holdChanges(.sessionStatus, until: .now + Self.writePauseMax)) != nil else { return }
        state.withLock { state in
            state.writePause = Task {
                try? await Task.sleep(for: Self.writePauseMax)
                self.state.withLock { if !Task.isCancelled { $0.endWritePause() } }
            }
        }
    }

    package func resumeWrites() async -> Bool {
        defer { state.withLock { $0.endWritePause() } }
        return await isAlive(link) == .serves
    }
}

extension SessionEndpoint.State {
    fileprivate mutating func endWritePause() {
        guard let writePause else { return }
        writePause.cancel()
        (self.writePause, isCommitting) = (nil, false)
    }

    /// The file system is gone or the token is no longer valid, so a cache must not go on answering.
    mutating func stopCaching() {
        if snapshot.acceptsBatches { snapshot.epoch += 1 }
        snapshot.acceptsBatches = false
    }

    /// Stays the same for as long as nothing is changed; nil while something is.
    var quiet: UInt64? { changesUnderWay == 0 ? changesBegun : nil }

    /// Others may have published or dropped what the journal has, or a part of it. `asked`: `quiet` as it was before the node was asked.
    mutating func follow(_ status: SessionStatus, asked: UInt64?) {
        if let count = status.reloads, count >= reloads ?? 0 {
            if count != reloads { snapshot.epoch += 1 }
            (reloads, snapshot.acceptsBatches) = (count, status.acceptsBatches)
        }
        isCutOff = status.lag.count { $0.isInTouch } * 2 <= status.lag.count
        guard !isCommitting || writePause != nil else { return }
        if status.staged == 0, asked != nil, asked == quiet {
            journal = SessionJournal()
            hasStaged = files.values.contains { !$0.unflushed.isEmpty }
        } else if status.version > version {
            journal.tear()
            hasStaged = true
        }
        if status.version >= version { origin = status.origin }
        version = max(version, status.version)
    }
}
