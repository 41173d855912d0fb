import Synchronization

/// What to call when something happens, given once both sides are there.
///
/// Not a `Mutex` of the function itself: what that lends to `withLock` is converted to the way in which generic code calls functions, and back, and
/// each time one layer more lies around it (Swift 6.3.1). After a hundred thousand requests a mount did little but walk through those.
package final class Hook<Function: Sendable>: Sendable {
    private struct State {
        var function: Function?
    }

    private let state = Mutex(State())

    package init() {}

    package var function: Function? { state.withLock { $0.function } }
    package func set(_ function: Function) { state.withLock { $0.function = function } }
}
