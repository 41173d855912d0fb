import Console
import Foundation
import LocalCluster
import Synchronization

/// This program as a child process, with its output in a file.
final class ChildProcess: Sendable {
    let pid: Int32
    private let log: String
    private let status = Mutex<Int32?>(nil)

    init(_ words: [String], log: String) throws {
        self.log = log
        NodeLauncher.keepDescriptors()
        do throws(SpawnFailure) { pid = try DetachedProcess.spawn(words, log: log) } catch {
            throw RPCError(.internal, "cannot start a process: \(error.words)")
        }
        Thread.detachNewThread { [self] in
            var result: Int32 = -1
            while waitpid(pid, &result, 0) < 0, errno == EINTR {}
            status.withLock { [result] in $0 = result }
        }
    }

    /// Nil while it runs.
    var succeeded: Bool? { status.withLock { $0 }.map { $0 == 0 } }

    /// The error message of a process that has failed.
    var lastLine: String {
        guard let line = (try? LocalFiles.text(log))?.split(separator: "\n").last else { return "its process ended without a message" }
        return String(line.trimmingPrefix("atoll: "))
    }

    /// Returns whether it succeeded. It is killed after `limit`.
    func wait(atMost limit: Duration) async -> Bool {
        await sleep(whileRunningFor: limit)
        await kill()
        return succeeded ?? false
    }

    func kill() async {
        if succeeded == nil { Foundation.kill(pid, SIGKILL) }
        await sleep(whileRunningFor: .seconds(5))
    }

    private func sleep(whileRunningFor limit: Duration) async {
        let end = ContinuousClock.now + limit
        while succeeded == nil, .now < end, (try? await Task.sleep(for: .milliseconds(20))) != nil {}
    }
}
