import Console
import Foundation
import Synchronization

/// Runs `body`, and cancels it on SIGINT or SIGTERM so that it can clean up. The program then ends by that signal.
/// A second signal ends it at once.
package func resumable(_ operation: String, _ body: @escaping @Sendable () async throws -> Void) async throws {
    let received = Atomic<Int32>(0)
    let task = Task { try await body() }
    Signals.watch([SIGINT, SIGTERM]) { number in
        if received.exchange(number, ordering: .relaxed) != 0 { Signals.end(by: number) }
        task.cancel()
    }
    guard case .failure(let error) = await task.result else { return }
    let number = received.load(ordering: .relaxed)
    guard number != 0 else { throw error }
    Terminal.error("atoll: \(operation): interrupted; run the same command again to resume")
    Signals.end(by: number)
}
