package import FileAPI
import FileService
package import Primitives
import Synchronization

// A session belongs to the token that opened it. Another token therefore takes a failover, usually to the same node.

extension SessionEndpoint {
    /// The options with which a successor is opened.
    var successorOptions: SessionOptions {
        var options = options
        options.formerToken = state.withLock { $0.formerToken }
        // A token with more rights does not make the session writable.
        if isReadOnly { options.readOnly = true }
        return options
    }

    /// Calls `swap`, which makes the nodes' clients send the new token, and begins the failover. `former` is the SHA-256 of the old one.
    /// It throws, and changes nothing, if a failover would lose changes and the old token still works.
    package func replaceToken(_ former: Digest, isRefused: Bool, by swap: @Sendable () -> Void) async throws(FileFailure) {
        func replace() {
            state.withLock { state in
                // Until the failover has ended, the session is still that of the first token.
                if !isVolume, !state.isChangingToken { state.formerToken = former }
                state.isChangingToken = true
            }
            swap()
            lose(link)
        }
        if !isVolume, !isRefused { try await awaitFailover() }
        guard isVolume, !isRefused, !snapshot.isRecovering else { return replace() }
        if !survivesFailover { _ = await maintainCheckpoint() }
        try await withSession(.sessionStatus, until: .now + .seconds(5)) { () async throws(FileFailure) in
            guard survivesFailover else {
                throw FileFailure(.busy, operation: "replace", object: "token", cause: "the staged changes must be committed first")
            }
            replace()
        }
    }

    /// A successor names one former token. So the last failover must have moved the locks, and its calls must have their receipts.
    private func awaitFailover() async throws(FileFailure) {
        let end = ContinuousClock.now + .seconds(10)
        while state.withLock({ $0.isRecovering || !$0.sent.areAll(of: $0.link.session) }) {
            guard .now < end, (try? await Task.sleep(for: .milliseconds(10))) != nil else {
                throw FileFailure(.busy, operation: "replace", object: "token", cause: "a failover is in progress")
            }
        }
    }

    private var survivesFailover: Bool {
        state.withLock { state in
            let volume = state.volume
            if volume.lostView != nil { return true }
            return volume.checkpoint == nil ? volume.plainVersion != nil || options.version != nil : volume.journal.tear == nil
        }
    }
}
