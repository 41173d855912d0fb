import Console
import FUSEMount
import Foundation
import LocalCluster
import MountHost
import Primitives

/// A temporary mount through one node, served by a child process.
struct ProgramMount: Sendable {
    let cluster: LiveCluster
    let place: LiveCluster.Place
    let filesystem: FilesystemID
    /// An empty directory is created here, and a log beside it.
    let path: String

    private var log: String { path + ".log" }

    /// Mounts, runs `body`, and unmounts however `body` ends.
    func with<Value>(_ body: () async throws -> Value) async throws -> Value {
        try LocalFiles.makeDirectory(path)
        let point = MountPoint(path)
        var words = ["mount", "\(filesystem.kind.word)/\(filesystem)", path, "--foreground", "--end-with-input"]
        words += ["--on-unreachable", "fail", "--timeout", "\(LiveCluster.operationBound.components.seconds)"]
        if filesystem.kind == .volume { words += ["--commit-every", "0"] }
        let server = try SupervisedProcess(own(words), environment: environment, log: log)
        let result: Result<Value, any Error>
        do {
            try await waitUntilMounted(point, server)
            result = .success(try await body())
            // Unlike the end of its input, SIGTERM makes the mount close its session.
            await server.end(by: SIGTERM, within: .seconds(10))
        } catch {
            result = .failure(error)
        }
        await server.stop()
        if point.mounted?.isOurs == true { _ = point.unmount(lazily: true) }
        MountRecord.remove(point)
        rmdir(path)
        unlink(log)
        return try result.get()
    }

    /// Copies the contents of `directory` in as the current user. Returns when every region of a volume has them.
    func fill(from directory: String) async throws {
        try await with {
            try await step("copy \(directory)", ["cp", "-RP", "--preserve=mode,timestamps", "--", directory + "/.", path])
            guard filesystem.kind == .volume else { return }
            try await step("replicate \(directory)", own(["volume", "commit", path, "--wait", "all"]))
        }
    }

    /// Commits a volume's staged changes and returns the time that took. On a network file system, `close` has made them durable.
    func commit() async throws -> Duration {
        guard filesystem.kind == .volume else { return .zero }
        let path = path
        return try await withCheckedThrowingContinuation { (done: CheckedContinuation<Duration, any Error>) in
            // On a thread, because it blocks for up to the mount's timeout.
            Thread {
                let began = ContinuousClock.now
                let root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
                let failure = root >= 0 && fsync(root) == 0 ? nil : MountPoint.words
                if root >= 0 { close(root) }
                guard let failure else { return done.resume(returning: ContinuousClock.now - began) }
                done.resume(throwing: CommandFailure("compare", "", "cannot commit the volume: \(failure)", hint: "see `atoll status`"))
            }.start()
        }
    }

    /// The sum of all requests since mounting.
    func totals() throws -> RequestTotals { try MountTold.read(.statistics, path, "compare", as: MountStatistics.self).all }

    private func waitUntilMounted(_ point: MountPoint, _ server: SupervisedProcess) async throws {
        let end = ContinuousClock.now + .seconds(60)
        while MountRecord.serving(point) == nil {
            guard server.exit == nil, ContinuousClock.now < end else {
                let cause = server.exit == nil ? "timed out after 60 s" : Self.lastLine(log)
                throw CommandFailure("compare", "", "cannot mount the \(filesystem.kind.noun) in \(place.region): \(cause)")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    private func step(_ action: String, _ command: [String]) async throws {
        let output = path + ".step.log"
        defer { unlink(output) }
        guard try await SupervisedProcess.run(command, in: ".", environment: environment, log: output).code == 0 else {
            throw CommandFailure("compare", "", "cannot \(action): \(Self.lastLine(output))")
        }
    }

    static func lastLine(_ log: String) -> String {
        let line = NodeLauncher.lastLines(log, 1).first ?? "no error message"
        return line.hasPrefix("atoll: ") ? String(line.dropFirst("atoll: ".count)) : line
    }

    /// The command line of one of this program's subcommands, connected to `place`.
    private func own(_ words: [String]) -> [String] {
        [Executable.path] + words + ["--endpoint", place.client.address, "-e", cluster.environment, "--workspace", "default"]
    }

    /// The token goes in the environment, where other users cannot read it.
    private var environment: [String: String] {
        var variables = ProcessInfo.processInfo.environment
        variables["ATOLL_TOKEN_FILE"] = nil
        variables["ATOLL_TOKEN"] = cluster.token
        return variables
    }
}
