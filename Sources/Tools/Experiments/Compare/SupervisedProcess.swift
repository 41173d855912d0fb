import Console
import Foundation
import LocalCluster
import MountHost
import Synchronization

/// A child process in its own session that cannot outlive this process. Its standard input is a pipe that nothing writes to. The pipe
/// closes on `stop`, or when this process dies for any reason, and that ends the child.
final class SupervisedProcess: Sendable {
    struct Exit: Sendable {
        /// As a shell reports it: 128 plus the number for a signal.
        let code: Int32
        let elapsed: Duration
    }

    private struct State {
        var pipe: Int32?
        var exit: Exit?
    }

    /// Starts a watcher that kills the process group at the end of the pipe, then becomes the command. The watcher is forked twice, so
    /// a command that waits for all its children does not wait for it.
    private static let wrapper = """
        exec 3<&0 </dev/null
        ( (trap '' HUP INT TERM; read -r _ <&3; kill -s KILL 0) & )
        [ -z "$2" ] || exec 2>"$2"
        cd "$1" || exit 126
        shift 2
        exec "$@" 3<&-
        """

    private let pid: pid_t
    private let state: Mutex<State>

    /// Runs any command to its end, with /dev/null as input, and kills what it leaves in its session. Cancellation kills it.
    /// With `errors`, its standard error goes to that file instead of `log`.
    static func run(_ command: [String], in directory: String, environment: [String: String], log: String, errors: String = "") async throws
        -> Exit
    {
        let child = try SupervisedProcess(
            ["/bin/sh", "-c", wrapper, "atoll", directory, errors] + command, environment: environment, log: log)
        do {
            while true {
                if let exit = child.exit {
                    await child.stop()
                    return exit
                }
                try await Task.sleep(for: .milliseconds(5))
            }
        } catch {
            await child.stop()
            throw error
        }
    }

    /// The program must exit when its input ends. Its output and errors replace `log`.
    init(_ words: [String], environment: [String: String], log: String) throws {
        let began = ContinuousClock.now
        // One at a time: no other child may inherit the pipe before it is marked close-on-exec.
        let child = try Self.spawning.withLock { _ in try Self.spawnWithPipe(words, environment: environment, log: log) }
        pid = child.pid
        state = Mutex(State(pipe: child.pipe))
        Thread { self.reap(since: began) }.start()
    }

    private static let spawning = Mutex(())

    /// Nil while the process runs.
    var exit: Exit? { state.withLock { $0.exit } }

    /// Sends a signal and waits at most `bound` for the process to exit.
    func end(by signal: Int32, within bound: Duration) async {
        state.withLock { if $0.exit == nil { kill(pid, signal) } }
        await wait(bound)
    }

    /// Closes the pipe, and kills a process that ignores that. Also works in a cancelled task.
    func stop() async {
        state.withLock { state in
            if let pipe = state.pipe { close(pipe) }
            state.pipe = nil
        }
        await wait(.seconds(5))
        await end(by: SIGKILL, within: .seconds(5))
        // Programs such as ninja put their children in process groups of their own.
        for process in RunProcesses.others() where getsid(process) == pid { kill(process, SIGKILL) }
    }

    private func wait(_ bound: Duration) async {
        let end = ContinuousClock.now + bound
        await Task { while self.exit == nil, ContinuousClock.now < end { try? await Task.sleep(for: .milliseconds(5)) } }.value
    }

    private func reap(since began: ContinuousClock.Instant) {
        var information = siginfo_t()
        // Not reaped yet, so the id cannot be reused while another thread signals it.
        while waitid(P_PID, id_t(pid), &information, WEXITED | WNOWAIT) < 0, errno == EINTR {}
        let elapsed = ContinuousClock.now - began
        state.withLock { state in
            var status: Int32 = 0
            while waitpid(pid, &status, 0) < 0, errno == EINTR {}
            state.exit = Exit(code: status & 0x7f == 0 ? status >> 8 & 0xff : 128 + (status & 0x7f), elapsed: elapsed)
        }
    }

    private static func spawnWithPipe(_ words: [String], environment: [String: String], log: String) throws -> (pid: pid_t, pipe: Int32) {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw LocalFiles.failure("compare", "pipe") }
        let (reader, writer) = (ends[0], ends[1])
        NodeLauncher.keepDescriptors()
        defer { close(reader) }
        do {
            return (try spawn(words, environment: environment, input: reader, log: log), writer)
        } catch {
            close(writer)
            throw error
        }
    }

    private static func spawn(_ words: [String], environment: [String: String], input: Int32, log: String) throws -> pid_t {
        let output = open(log, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o644)
        guard output >= 0 else { throw LocalFiles.failure("compare", log) }
        defer { close(output) }
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO)
        posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO)
        posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        // NIO makes this process ignore SIGPIPE.
        sigaddset(&signals, SIGPIPE)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        // 0x80 is POSIX_SPAWN_SETSID.
        posix_spawnattr_setflags(&attributes, Int16(0x80 | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        var pid: pid_t = 0
        let arguments: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) } + [nil]
        let variables: [UnsafeMutablePointer<CChar>?] = environment.map { strdup("\($0.key)=\($0.value)") } + [nil]
        defer { for text in arguments + variables { free(text) } }
        let failure = posix_spawn(&pid, words[0], &actions, &attributes, arguments, variables)
        guard failure == 0 else { throw CommandFailure("compare", words[0], "cannot start: \(String(cString: strerror(failure)))") }
        return pid
    }
}
