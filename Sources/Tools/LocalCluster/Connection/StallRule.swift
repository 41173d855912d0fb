import Synchronization

/// What a command does after `NodeWatch` has ended its requests to a node: start again on another endpoint, or fail.
package final class StallRule: Sendable {
    private let storedAdvice: Mutex<String?>

    private init(advice: String?) { storedAdvice = Mutex(advice) }

    /// For a command that has no lasting effect until it calls `stopRepeating`.
    package static func repeating() -> StallRule { StallRule(advice: nil) }

    /// `advice` says what the command has left behind, and what to do.
    package static func failing(_ advice: String) -> StallRule { StallRule(advice: advice) }

    /// For a command that continues its work when it is run again.
    package static func resuming() -> StallRule { failing("run the same command again to resume") }

    /// Call before the first step that must not happen twice.
    package func stopRepeating(_ advice: String) { storedAdvice.withLock { $0 = advice } }

    /// Nil while the command may start again.
    var advice: String? { storedAdvice.withLock { $0 } }
}
