import FileAPI
import Foundation
import Primitives
import Synchronization

// Commits of a volume's session. No change goes together with one, so that the journal knows what was published.

extension SessionEndpoint {
    /// Waits while a commit is under way. That has a bound of its own, and is no reason to fail, unless it waits for a node.
    func beginChange(_ operation: FileOperation) async throws(FileFailure) {
        while true {
            let may = state.withLock { state in
                guard !state.isCommitting else { return false }
                state.changesUnderWay += 1
                state.changesBegun += 1
                return true
            }
            if may { return }
            _ = try await present(until: timeoutPolicy.end, operation)
            do { try await Task.sleep(for: .milliseconds(2)) } catch { throw Self.cancelled(operation) }
        }
    }

    /// Waits until neither a commit nor a change is under way; new ones wait until `isCommitting` is taken back. Without an `end` it waits as
    /// `beginChange` does.
    func holdChanges(_ operation: FileOperation, until end: ContinuousClock.Instant?) async throws(FileFailure) {
        func pause(_ what: String, _ span: Duration) async throws(FileFailure) {
            if let end, end < .now {
                throw FileFailure(.timedOut, operation: operation.name, object: "mount", cause: "an earlier \(what) is still in progress")
            }
            _ = try await present(until: end ?? timeoutPolicy.end, operation)
            do { try await Task.sleep(for: span) } catch { throw Self.cancelled(operation) }
        }
        while state.withLock({ exchange(&$0.isCommitting, with: true) }) { try await pause("commit", .milliseconds(5)) }
        do throws(FileFailure) {
            while state.withLock({ $0.changesUnderWay }) > 0 { try await pause("change", .milliseconds(1)) }
        } catch {
            state.withLock { $0.isCommitting = false }
            throw error
        }
    }

    /// `limit`: how long changes may be held up by it, in place of the mount's timeout policy.
    func commit(_ options: CommitOptions, within limit: Duration? = nil) async throws(FileFailure) -> FileValue {
        try await holdChanges(.commit(options), until: limit.map { .now + $0 })
        defer { state.withLock { ($0.isCommitting, $0.commit) = (false, nil) } }
        return .receipt(try await publish(options, within: limit))
    }

    /// Once, as fsync(2) tells of a write that failed.
    func tellLoss() throws(FileFailure) {
        if let loss = state.withLock({ $0.loss.take() }) { throw loss }
    }

    private func publish(_ asked: CommitOptions, within limit: Duration?) async throws(FileFailure) -> CommitReceipt {
        var options = asked
        // By this a commit is known whose answer is lost with its node.
        let token = "\(delegate.role) \(Self.process) #\(UInt32.random(in: 0 ... .max))"
        options.message = options.message.isEmpty ? token : "\(options.message) (\(token))"
        state.withLock { $0.commit = (token, asked.leavesOutOpenFiles, nil) }
        let generation = link.generation
        let value: FileValue
        do throws(FileFailure) {
            value =
                if let limit { try await once(.commit(options), within: limit) } else {
                    try await insistently(.commit(options), nil, nil).outcome.value
                }
        } catch {
            guard let found = state.withLock({ $0.commit?.found }) else {
                state.withLock { $0.origin = nil }
                throw error
            }
            return found
        }
        guard case .receipt(let receipt) = value else {
            throw FileFailure(.ioError, operation: "commit", object: "session", cause: "unexpected reply from the node")
        }
        if let found = state.withLock({ $0.commit?.found }), receipt.changes == 0 || link.generation != generation { return found }
        state.withLock { $0.committed(receipt, leavesOutOpenFiles: options.leavesOutOpenFiles, place) }
        return receipt
    }

    /// Who commits, for the volume's history.
    private static let process = "\(ProcessInfo.processInfo.hostName.prefix(64)):\(getpid())"

    /// What a node does not reach in time it goes on with where it can, and settles before the next commit. Where the node itself is
    /// lost, another one has looked for the commit when this returns.
    private func once(_ operation: FileOperation, within limit: Duration) async throws(FileFailure) -> FileValue {
        let link = try await present(until: nil, operation)
        do throws(FileFailure) { return try await call(operation, nil, link, .now + limit).outcome.value } catch {
            var isUncertain = false
            guard !Task.isCancelled else { throw error }
            if await mayGoOn(error, operation, link, &isUncertain) { _ = try await present(until: nil, operation) }
            throw error
        }
    }

    /// Publishes what is staged, again and again, as long as there is something. Changes wait meanwhile, though staging them asks
    /// nobody: not for long, and a small part of the time.
    package func commitInBackground(every pause: Duration) async {
        let (shortest, longest) = (Duration.seconds(2), Duration.seconds(30))
        var (limit, rest) = (shortest, pause)
        while !Task.isCancelled {
            try? await Task.sleep(for: rest)
            guard !Task.isCancelled, state.withLock({ $0.hasStaged && !$0.isCommitting && !$0.isRecovering }) else { continue }
            var options = CommitOptions(message: "background commit")
            options.leavesOutOpenFiles = true
            let began = ContinuousClock.now
            do throws(FileFailure) {
                _ = try await commit(options, within: limit)
                rest = pause
                limit = min(longest, max(shortest, (.now - began) * 2))
            } catch {
                tell(error)
                rest = max(pause, limit * 4)
                // One of many changes may take longer; one that reaches nobody does not get better by that.
                limit = state.withLock { $0.isCutOff } ? shortest : min(longest, limit * 2)
            }
        }
    }
}

extension SessionEndpoint.State {
    /// Everything is published except what was left out.
    mutating func committed(_ receipt: CommitReceipt, leavesOutOpenFiles: Bool, _ place: (InodeID) -> FilePath?) {
        // The receipt of an empty commit names the latest version, which the session may not have seen.
        if receipt.changes > 0 {
            version = max(version, receipt.version)
            origin?.add(receipt.version)
        }
        let left =
            leavesOutOpenFiles
            ? Set(files.values.filter { $0.writes && !$0.isSynced }.map(\.object)).subtracting(
                files.values.filter { $0.writes && $0.isSynced }.map(\.object)) : []
        journal.committed(leavingOut: left, place)
        hasStaged = !left.isEmpty
    }
}
