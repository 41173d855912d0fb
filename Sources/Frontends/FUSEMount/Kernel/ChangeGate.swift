import Synchronization

/// Admits the requests that change files, until the mount ends. The last commit then includes every change that was acknowledged.
///
/// It can also pause them. A pause is best effort: an interrupted request goes on, and so does one that has waited for long.
final class ChangeGate: Sendable {
    private struct State {
        /// The requests that have entered, and those of them that are paused.
        var count = 0
        var paused = 0
        var isClosed = false
        /// Ends with the pause.
        var resumption: Flight?
        var pausesAll = false
    }

    private static let pauseMax = Duration.seconds(10)

    private let state = Mutex(State())
    private let isIdle = Flight()

    /// Returns false once the gate is closed. Otherwise `leave` must follow.
    func enter() -> Bool {
        state.withLock { state in
            if !state.isClosed { state.count += 1 }
            return !state.isClosed
        }
    }

    func leave() { update { $0.count -= 1 } }

    /// Pauses the requests that open a file for writing, or with `all` every change.
    func pause(all: Bool) {
        state.withLock { state in
            if state.resumption == nil { state.resumption = Flight() }
            state.pausesAll = all
        }
    }

    func resume() { state.withLock { $0.resumption.take() }?.end() }

    /// Whether every request that has entered is paused.
    var isSettled: Bool { state.withLock { $0.count == $0.paused } }

    /// Call after `enter`, before the request changes anything.
    func awaitResumption(_ subject: RequestSubject) async {
        let resumption = state.withLock { state -> Flight? in
            guard let resumption = state.resumption, state.pausesAll || subject.opensFile else { return nil }
            state.paused += 1
            return resumption
        }
        guard let resumption else { return }
        await resumption.wait(atMost: Self.pauseMax)
        state.withLock { $0.paused -= 1 }
    }

    /// Returns when the changes in progress are done, or the task is cancelled.
    func close() async {
        update { $0.isClosed = true }
        await isIdle.wait()
    }

    private func update(_ change: (inout State) -> Void) {
        let isDone = state.withLock { state in
            change(&state)
            return state.isClosed && state.count == 0
        }
        if isDone { isIdle.end() }
    }
}

extension RequestSubject {
    fileprivate var opensFile: Bool { request == .create || request == .open }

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
