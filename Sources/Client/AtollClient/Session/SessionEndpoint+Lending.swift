import FileAPI
import Primitives
import Synchronization

// `volume commit` and `volume reload` of a mount point ask the node themselves, with their user's token. They borrow the session for it: changes
// wait meanwhile, as for the mount's own commits, so that the journal knows what is still staged.

extension SessionEndpoint {
    /// Who has borrowed it may have been killed, or wait for a region that is away.
    private static let longestLoan = Duration.seconds(10)

    func confirm() async throws(FileFailure) {
        let (link, end) = (link, ContinuousClock.now + Self.longestLoan)
        if await isAlive(link) != .serves { lose(link) }
        _ = try await present(until: end, .sessionStatus)
        try tellLoss()
    }

    func lend() async {
        // Where the mount's own commit takes long, the borrower goes on beside it.
        guard (try? await holdChanges(.sessionStatus, until: .now + Self.longestLoan)) != nil else { return }
        state.withLock { state in
            state.loan = Task {
                try? await Task.sleep(for: Self.longestLoan)
                self.state.withLock { if !Task.isCancelled { $0.endLoan() } }
            }
        }
    }

    func takeBack() async -> Bool {
        defer { state.withLock { $0.endLoan() } }
        return await isAlive(link) == .serves
    }
}

extension SessionEndpoint.State {
    fileprivate mutating func endLoan() {
        guard let loan else { return }
        loan.cancel()
        (self.loan, isCommitting) = (nil, false)
    }

    /// Stays the same for as long as nothing is changed; nil while something is.
    var quiet: UInt64? { changesUnderWay == 0 ? changesBegun : nil }

    /// Others may have published or dropped what the journal has, or a part of it. `asked`: `quiet` as it was before the node was asked.
    mutating func follow(_ status: SessionStatus, asked: UInt64?) {
        isCutOff = status.lag.count { $0.isInTouch } * 2 <= status.lag.count
        guard !isCommitting || loan != nil else { return }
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
