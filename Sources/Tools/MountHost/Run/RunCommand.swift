import Console
import Foundation
import LocalCluster
import Synchronization

/// The command of `atoll run`, as a child that gets the signals of this process, one in a process.
enum RunCommand {
    /// Told to the command; what the terminal sends to all of its group it has already.
    private static let forwarded: [Int32] = [SIGTERM, SIGHUP, SIGUSR1, SIGUSR2, SIGWINCH, SIGCONT]
    private static let ofTerminal: [Int32] = [SIGINT, SIGQUIT]
    private static let child = Atomic<Int32>(0)
    /// A bit for each signal that the command was not told yet.
    private static let pending = Atomic<UInt64>(0)

    /// What the caller gave this process, and the command would have had from it: to be taken before this process changes any of it.
    struct Inheritance {
        /// As nohup(1) leaves SIGHUP.
        let ignored: [Int32]
        /// Beyond the standard ones: `3<file`, `<(…)`, the jobserver of make(1).
        let descriptors: [Int32]

        init() {
            ignored = (RunCommand.forwarded + RunCommand.ofTerminal + [SIGPIPE]).filter { RunCommand.isIgnored($0) }
            let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
            descriptors = names.compactMap { Int32($0) }.filter { $0 > STDERR_FILENO && fcntl($0, F_GETFD) == 0 }
        }
    }

    /// The command's process id while it runs.
    static var process: pid_t? {
        let pid = child.load(ordering: .sequentiallyConsistent)
        return pid > 0 ? pid : nil
    }

    private static func isIgnored(_ number: Int32) -> Bool {
        var action = sigaction()
        guard sigaction(number, nil, &action) == 0 else { return false }
        // Functions can not be compared; SIG_IGN is 1 (bits/signum-generic.h).
        return unsafeBitCast(action.__sigaction_handler, to: Int.self) == 1
    }

    /// Runs it to its end; how it ended, as waitpid(2) tells it. From here on this process survives the signals.
    static func run(_ words: [String], environment: [String: String?], inheritance: Inheritance) async throws -> Int32 {
        NodeLauncher.keepDescriptors()
        for descriptor in inheritance.descriptors { _ = fcntl(descriptor, F_SETFD, 0) }
        for (name, value) in environment { if let value { setenv(name, value, 1) } else { unsetenv(name) } }
        // In use once, so that the handler has nothing to make.
        deliver()
        let caught = forwarded + ofTerminal
        // A child has the default in place of a handler, and ignores only what is ignored when it begins.
        for number in caught { if inheritance.ignored.contains(number) { _ = signal(number, SIG_IGN) } else { catchSignal(number) } }
        let pid = try spawn(words, ignoresBrokenPipes: inheritance.ignored.contains(SIGPIPE))
        // It may come to handle them all the same.
        for number in caught where inheritance.ignored.contains(number) { catchSignal(number) }
        child.store(pid, ordering: .sequentiallyConsistent)
        deliver()
        return await withCheckedContinuation { (done: CheckedContinuation<Int32, Never>) in
            let waiter = Thread {
                var ended = siginfo_t()
                // Its number is its own until waitpid(2): then no signal is on its way to it any more.
                while waitid(P_PID, id_t(pid), &ended, WEXITED | WNOWAIT) < 0, errno == EINTR {}
                child.store(0, ordering: .sequentiallyConsistent)
                var status: Int32 = 0
                while waitpid(pid, &status, 0) < 0, errno == EINTR {}
                done.resume(returning: status)
            }
            waiter.stackSize = 512 << 10
            waiter.start()
        }
    }

    /// By a handler, and not by sigwaitinfo(2) with the signals blocked: Dispatch lets the first thread of a program wait with
    /// none blocked (`dispatch_main`), which they would end.
    private static func catchSignal(_ number: Int32) {
        var action = sigaction()
        action.__sigaction_handler = .init(sa_sigaction: { number, information, _ in
            // The kernel's own (SI_KERNEL) are the terminal's.
            if number == SIGINT || number == SIGQUIT, information?.pointee.si_code == 0x80 { return }
            let saved = errno
            RunCommand.pending.bitwiseOr(1 << UInt64(number), ordering: .sequentiallyConsistent)
            RunCommand.deliver()
            errno = saved
        })
        action.sa_flags = Int32(SA_RESTART) | Int32(SA_SIGINFO)
        sigaction(number, &action, nil)
    }

    /// What came before there was a command it is told when there is one. Nothing but what is safe in a handler.
    private static func deliver() {
        let pid = child.load(ordering: .sequentiallyConsistent)
        guard pid > 0 else { return }
        let bits = pending.exchange(0, ordering: .sequentiallyConsistent)
        var number: Int32 = 1
        while number < 64 {
            if bits & (1 << UInt64(number)) != 0 { kill(pid, number) }
            number += 1
        }
    }

    private static func spawn(_ words: [String], ignoresBrokenPipes: Bool) throws -> pid_t {
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var none = sigset_t()
        sigemptyset(&none)
        posix_spawnattr_setsigmask(&attributes, &none)
        // NIO has this process ignore it.
        var defaults = none
        if !ignoresBrokenPipes { sigaddset(&defaults, SIGPIPE) }
        posix_spawnattr_setsigdefault(&attributes, &defaults)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        var pid: pid_t = 0
        var arguments = words.map { strdup($0) } + [nil]
        defer { for argument in arguments { free(argument) } }
        let failure = posix_spawnp(&pid, words[0], nil, &attributes, &arguments, environ)
        guard failure == 0 else { throw CommandFailure("run", words[0], String(cString: strerror(failure))) }
        return pid
    }
}
