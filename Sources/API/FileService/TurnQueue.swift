package import FileAPI
package import Primitives
import Synchronization

/// Runs conflicting work in order of arrival, and other work side by side.
///
/// A volume session's changes conflict unless they commute, so the order in which their replies are journaled gives the node's state.
package final class TurnQueue: Sendable {
    package enum Scope: Hashable, Sendable {
        /// Bytes on their way into a file's stage. They do not change the tree.
        case write(InodeID, Range<UInt64>)
        /// Opening, flushing or closing one file.
        case file(InodeID)
        /// Any other change of the tree.
        case tree
        /// A commit, a reload or a checkpoint.
        case everything
        /// Work of a mount on one of its nodes.
        case node(UInt64)

        func conflicts(with other: Scope) -> Bool {
            switch (self, other) {
            case (.everything, _), (_, .everything): true
            case (.node, _), (_, .node): self == other
            case (.write(let one, let range), .write(let another, let others)): one == another && range.overlaps(others)
            case (.write(let one, _), .file(let another)), (.file(let one), .write(let another, _)), (.file(let one), .file(let another)):
                one == another
            case (.write, .tree), (.tree, .write): false
            case (.tree, .tree), (.tree, .file), (.file, .tree): true
            }
        }
    }

    private struct Turn {
        let number: UInt64
        let scope: Scope
        var isGranted = false
        /// The failure of an earlier turn that this one waited for.
        var failure: FileFailure?
        var waiter: CheckedContinuation<Bool, Never>?
    }

    private let state = Mutex<(turns: [Turn], next: UInt64)>(([], 0))

    package init() {}

    /// Whether a turn of this scope would have to wait.
    package func isTaken(_ scope: Scope) -> Bool { state.withLock { $0.turns.contains { $0.scope.conflicts(with: scope) } } }

    /// Returns nil if the task is cancelled while it waits. Otherwise `leave` must follow.
    package func enter(_ scope: Scope) async -> UInt64? {
        let (number, isFree) = state.withLock { state in
            state.next += 1
            let isFree = !state.turns.contains { $0.scope.conflicts(with: scope) }
            state.turns.append(Turn(number: state.next, scope: scope, isGranted: isFree))
            return (state.next, isFree)
        }
        if isFree { return number }
        let isGranted = await withTaskCancellationHandler {
            await withCheckedContinuation { waiter in
                let known = state.withLock { state -> Bool? in
                    guard let index = state.turns.firstIndex(where: { $0.number == number }) else { return false }
                    guard !state.turns[index].isGranted else { return true }
                    state.turns[index].waiter = waiter
                    return nil
                }
                if let known { waiter.resume(returning: known) }
            }
        } onCancel: {
            remove(number, ifWaiting: true)
        }
        return isGranted ? number : nil
    }

    package func leave(_ number: UInt64) { remove(number, ifWaiting: false) }

    /// Marks the turns that are waiting for `scope`. Each is still granted, and then finds the failure with `failure(of:)`.
    package func failWaiters(for scope: Scope, with failure: FileFailure) {
        state.withLock { state in
            for index in state.turns.indices where !state.turns[index].isGranted && state.turns[index].scope.conflicts(with: scope) {
                state.turns[index].failure = failure
            }
        }
    }

    package func failure(of number: UInt64) -> FileFailure? { state.withLock { $0.turns.first { $0.number == number }?.failure } }

    private func remove(_ number: UInt64, ifWaiting: Bool) {
        let resumed = state.withLock { state -> [(CheckedContinuation<Bool, Never>?, Bool)] in
            guard let first = state.turns.firstIndex(where: { $0.number == number }), !ifWaiting || !state.turns[first].isGranted
            else { return [] }
            var resumed = [(state.turns.remove(at: first).waiter, false)]
            for index in first..<state.turns.count where !state.turns[index].isGranted {
                let scope = state.turns[index].scope
                if !state.turns[..<index].contains(where: { $0.scope.conflicts(with: scope) }) {
                    state.turns[index].isGranted = true
                    resumed.append((state.turns[index].waiter.take(), true))
                }
                if case .everything = scope { break }
            }
            return resumed
        }
        for (waiter, isGranted) in resumed { waiter?.resume(returning: isGranted) }
    }
}
