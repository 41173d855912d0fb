import Console
import Foundation
import Synchronization

extension Array where Element: Sendable {
    /// Like `map`, with up to `width` calls in flight. The first failure cancels the others.
    @discardableResult
    func concurrentMap<Result: Sendable>(width: Int = 8, _ body: @escaping @Sendable (Element) async throws -> Result) async throws
        -> [Result]
    {
        try await withThrowingTaskGroup(of: (Int, Result).self) { group in
            var results = [Result?](repeating: nil, count: count)
            for (index, element) in enumerated() {
                if index >= width, let (finished, result) = try await group.next() { results[finished] = result }
                try Task.checkCancellation()
                group.addTask { (index, try await body(element)) }
            }
            while let (finished, result) = try await group.next() { results[finished] = result }
            return results.compactMap { $0 }
        }
    }
}

/// Runs `body`, and cancels it on SIGINT or SIGTERM so that it can clean up. The program then ends by that signal.
/// A second signal ends it at once.
func resumable(_ operation: String, _ body: @escaping @Sendable () async throws -> Void) async throws {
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
