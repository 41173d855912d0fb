import Console
import Foundation

/// A network of `bench nfs`'s own, in which the client's kernel can be let at the servers' loopback without anything between them. Made by
/// unshare(1), which then becomes this program again: a process of many threads can not do it by itself.
enum BenchNetwork {
    /// Set within it: the number of the process.
    private static let variable = "ATOLL_BENCH_NETWORK"

    /// Returns where this process is in it already.
    static func enter() throws {
        guard ProcessInfo.processInfo.environment[variable] != "\(getpid())" else { return }
        setenv(variable, "\(getpid())", 1)
        let program = Executable.path
        // Ganesha takes no address of IPv4 where there is none but 127.0.0.1 (AI_ADDRCONFIG, getaddrinfo(3)).
        let script = #"ip link set lo up && ip address add 127.0.0.2/8 dev lo && exec "$0" "$@""#
        let words = ["unshare", "--net", "sh", "-c", script, program] + CommandLine.arguments.dropFirst()
        var list: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) } + [nil]
        // A program inherits what its thread has blocked, which is nearly everything on a thread of the pool.
        var none = sigset_t()
        sigemptyset(&none)
        pthread_sigmask(SIG_SETMASK, &none, nil)
        execvp(words[0], &list)
        throw CommandFailure("bench nfs", words[0], String(cString: strerror(errno)), hint: "install the util-linux package")
    }
}
