import Console
import Foundation
import LocalCluster

/// The same command in the background: a process of its own session, which says in the record when it serves.
package struct MountDaemon {
    /// The mount process exited before it served.
    struct Failure: Error {
        /// Its output.
        let message: String
        let exitCode: Int32
    }

    let point: MountPoint
    var bound = Duration.seconds(60)
    /// Otherwise the mount process starts its session itself.
    var startsSession = true

    package init(_ point: MountPoint) { self.point = point }

    package func start(arguments: [String]) async throws {
        do {
            Terminal.line("\(try await launch(Array(arguments.dropFirst())).source) is mounted at \(point.path)")
        } catch let failure as Failure {
            Terminal.error(failure.message)
            throw Exit(failure.exitCode)
        }
    }

    /// Returns once the mount serves.
    func launch(_ words: [String]) async throws -> MountRecord {
        let log = MountRecord.base(point) + ".log"
        unlink(log)
        let before = MountRecord.read(point)?.owner.pid
        var words = words
        // What is behind "--" is no option.
        words.insert("--foreground", at: words.firstIndex(of: "--") ?? words.endIndex)
        let pid = try spawn(words, log: log)
        let end = ContinuousClock.now + bound
        while ContinuousClock.now < end {
            if let record = MountRecord.read(point), record.owner.pid == pid, record.owner.pid != before, record.state == "serving" {
                // What it had to say until here is for whoever called.
                if let said = try? LocalFiles.text(log), !said.isEmpty { Terminal.error(said.trimmingCharacters(in: .newlines)) }
                return record
            }
            var status: Int32 = 0
            if waitpid(pid, &status, WNOHANG) == pid { try failed(status, log) }
            try await Task.sleep(for: .milliseconds(10))
        }
        kill(pid, SIGTERM)
        throw CommandFailure("mount", point.path, "the mount was not ready within \(bound.components.seconds) s", hint: "see \(log)")
    }

    /// The child has told why, in this program's own words.
    private func failed(_ status: Int32, _ log: String) throws -> Never {
        let said = ((try? LocalFiles.text(log)) ?? "").trimmingCharacters(in: .newlines)
        unlink(log)
        let code = status & 0x7f == 0 ? (status >> 8) & 0xff : 1
        throw Failure(message: said.isEmpty ? "atoll: mount \(point.path): the mount process exited" : said, exitCode: max(code, 1))
    }

    private func spawn(_ words: [String], log: String) throws -> pid_t {
        // Nothing else of the caller's: whoever waits for a pipe to be closed must not wait for the mount.
        NodeLauncher.keepDescriptors()
        do throws(SpawnFailure) { return try DetachedProcess.spawn(words, log: log, startsSession: startsSession) } catch {
            throw CommandFailure("mount", point.path, error.words)
        }
    }
}
