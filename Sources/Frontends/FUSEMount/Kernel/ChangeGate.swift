import Synchronization

/// Admits the requests that change files, until the mount ends. The last commit then includes every change that was acknowledged.
final class ChangeGate: Sendable {
    private let state = Mutex((count: 0, isClosed: false))
    private let isIdle = Flight()

    /// Returns false once the gate is closed. Otherwise `leave` must follow.
    func enter() -> Bool {
        state.withLock { state in
            if !state.isClosed { state.count += 1 }
            return !state.isClosed
        }
    }

    func leave() { update { $0.count -= 1 } }

    /// Returns when the changes in progress are done, or the task is cancelled.
    func close() async {
        update { $0.isClosed = true }
        await isIdle.wait()
    }

    private func update(_ change: (inout (count: Int, isClosed: Bool)) -> Void) {
        let isDone = state.withLock { state in
            change(&state)
            return state.isClosed && state.count == 0
        }
        if isDone { isIdle.end() }
    }
}

extension RequestSubject {
    var isChange: Bool {
        switch request {
        case .setattr, .mknod, .mkdir, .symlink, .link, .unlink, .rmdir, .rename, .setxattr, .removexattr, .create, .write, .fallocate,
            .copy:
            true
        case .open: if case .opens(writing: true) = detail { true } else { false }
        default: false
        }
    }
}
