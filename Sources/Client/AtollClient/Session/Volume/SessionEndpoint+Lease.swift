import FileAPI
import FileService
import Primitives
import Synchronization

// An exclusive writer acknowledges a sync only after its node has confirmed the lease. The node has the changes by then, so a takeover
// either finds them there or reports that it could not. The request never leaves the node while the lease is valid.

extension SessionEndpoint {
    /// Waits while the node has no lease. Fails with `readOnly` once a takeover has begun.
    func confirmWriter(until end: ContinuousClock.Instant?) async throws(FileFailure) {
        guard options.claim != 0, !isReadOnly else { return }
        var pause = Duration.milliseconds(20)
        while true {
            let link = try await present(until: end, .sessionStatus)
            // A session that lacks synced changes must not become the holder.
            if let failure = state.withLock({ $0.volume.loss ?? $0.volume.lostView }) { throw failure }
            let operation = FileOperation.resume(.confirmWriter(generation: link.generation))
            let failure: FileFailure
            do throws(FileFailure) {
                _ = try await call(operation, nil, link, end)
                return
            } catch { failure = error }
            guard !Task.isCancelled else { throw failure }

            if let end, end <= .now, failure.isTransient { throw Self.late(operation, failure) }
            var isUncertain = false
            guard await mayGoOn(failure, operation, link, &isUncertain) else {
                explainRefusal(failure)
                throw failure
            }
            tell(failure)
            do { try await Task.sleep(for: pause) } catch { throw Self.cancelled(operation) }
            pause = min(pause * 2, .milliseconds(500))
        }
    }

    /// Makes the present session the holder ahead of the next sync, so that a takeover finds it. That sync reports any failure.
    func acquireLease() async { try? await confirmWriter(until: nil) }
}
