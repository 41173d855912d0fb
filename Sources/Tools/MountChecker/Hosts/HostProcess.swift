import Foundation
import Synchronization

/// Polls `condition` until it holds. Returns false after `seconds`.
func pollHost(for seconds: Double, until condition: () throws -> Bool) rethrows -> Bool {
    let deadline = ContinuousClock.now + .seconds(seconds)
    var pause: UInt32 = 500
    while try !condition() {
        guard ContinuousClock.now < deadline else { return false }
        usleep(pause)
        pause = min(pause + 500, 10_000)
    }
    return true
}

/// A child process, whose output and errors go to one file.
final class HostProcess: Sendable {
    let pid: pid_t
    let log: String
    private let reaped = Mutex<Int32?>(nil)

    init(pid: pid_t, log: String) {
        self.pid = pid
        self.log = log
    }

    /// The exit code, or 128 plus the fatal signal. Nil while the process runs.
    var status: Int32? {
        reaped.withLock { result in
            var raw: Int32 = 0
            if result == nil, waitpid(pid, &raw, WNOHANG) == pid { result = raw & 0x7F == 0 ? raw >> 8 & 0xFF : 128 + raw & 0x7F }
            return result
        }
    }

    var output: String {
        String(decoding: FileManager.default.contents(atPath: log) ?? Data(), as: UTF8.self)
            .trimmingCharacters(in: .whitespacesAndNewlines)
    }

    func wait(seconds: Double) -> Int32? { pollHost(for: seconds) { status != nil } ? status : nil }

    /// Does nothing once the process is reaped, because its id may be in use again.
    func send(_ signal: Int32) {
        reaped.withLock { if $0 == nil { kill(pid, signal) } }
    }
}

/// Starts processes from a thread that has a private descriptor table.
///
/// `O_CLOEXEC` is not enough. A child closes its copies at `exec`, and each close sends FLUSH to the mount. That writes out the data
/// and consumes the errors under test, and it blocks while the node is down.
final class HostSpawner: Sendable {
    private struct Request {
        let arguments: [String]
        let log: String
        let isLeashed: Bool
    }

    private let environment: [String]
    private let turn = NSLock()
    private let (requested, answered) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
    /// Nil ends the thread.
    private let request = Mutex<Request?>(nil)
    private let answer = Mutex<Result<pid_t, any Error>>(.success(0))
    private let isClosed = Atomic(false)

    /// Must be called before any file of a mount is open.
    init(environment: [String: String]) throws {
        self.environment = environment.map { "\($0.key)=\($0.value)" }
        Thread { self.serve() }.start()
        _ = try awaitAnswer()
    }

    /// The standard input of a leashed process closes when this process ends, however it ends, or at `close`.
    func start(_ arguments: [String], log: String, isLeashed: Bool = false) throws -> HostProcess {
        try turn.withLock {
            guard !isClosed.load(ordering: .relaxed) else { throw CancellationError() }
            request.withLock { $0 = Request(arguments: arguments, log: log, isLeashed: isLeashed) }
            requested.signal()
            return HostProcess(pid: try awaitAnswer(), log: log)
        }
    }

    func close() {
        turn.withLock {
            isClosed.store(true, ordering: .relaxed)
            request.withLock { $0 = nil }
            requested.signal()
        }
    }

    private func awaitAnswer() throws -> pid_t {
        guard answered.wait(timeout: .now() + 60) == .success else { throw MountViolation("starting a process took over 60 s") }
        return try answer.withLock { $0 }.get()
    }

    private func serve() {
        func reply(_ result: Result<pid_t, any Error>) {
            answer.withLock { $0 = result }
            answered.signal()
        }
        let leash = Result {
            try SystemCallFailure.require("unshare", "the descriptor table") { GNUCalls.unshare(GNUCalls.descriptorTable) }
            return try GNUCalls.pipe()
        }
        reply(leash.map { _ in 0 })
        guard let input = try? leash.get().read else { return }
        while true {
            requested.wait()
            guard let next = request.withLock({ $0 }) else { return }
            reply(Result { try spawn(next, leash: input) })
        }
    }

    /// The child gets its own session, so that Ctrl-C reaches only the check, which then cleans up in order.
    private func spawn(_ request: Request, leash: Int32) throws -> pid_t {
        var actions = posix_spawn_file_actions_t()
        var attributes = posix_spawnattr_t()
        posix_spawn_file_actions_init(&actions)
        posix_spawnattr_init(&attributes)
        let (arguments, variables) = (request.arguments.map { strdup($0) }, environment.map { strdup($0) })
        defer {
            posix_spawn_file_actions_destroy(&actions)
            posix_spawnattr_destroy(&attributes)
            for text in arguments + variables { free(text) }
        }
        if request.isLeashed {
            posix_spawn_file_actions_adddup2(&actions, leash, STDIN_FILENO)
        } else {
            posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
        }
        posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, request.log, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, 0o600)
        posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO)
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigfillset(&signals)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | GNUCalls.spawnInNewSession))
        var pid: pid_t = 0
        let code = posix_spawnp(&pid, request.arguments[0], &actions, &attributes, arguments + [nil], variables + [nil])
        guard code == 0 else { throw SystemCallFailure(call: "exec", path: request.arguments[0], code: code) }
        return pid
    }
}
