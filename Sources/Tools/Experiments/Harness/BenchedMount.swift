import Console
package import FUSEMount
package import Foundation
import LocalCluster
package import MountHost

/// A mount that a process of its own serves, as people have it, for as long as something is measured in it. It is on the cluster's leash: both
/// end with this process, however it ends.
package struct BenchedMount: Sendable {
    /// How long it may take to be there, and to publish what is staged at its end.
    private static let (startBound, endBound) = (Duration.seconds(60), Duration.seconds(120))

    package let point: MountPoint
    package let pid: pid_t
    package var path: String { point.path }

    /// `path` is made where it is missing; `options` are those of `atoll mount`.
    package static func run<Result: Sendable>(
        _ source: String, of cluster: BenchCluster, region: String, at path: String, _ options: [String] = [],
        _ body: (BenchedMount) async throws -> Result
    ) async throws -> Result {
        let mount = try await start(source, cluster, region, path, options)
        do {
            let result = try await body(mount)
            await mount.end()
            return result
        } catch {
            await mount.end()
            throw error
        }
    }

    private static func start(_ source: String, _ cluster: BenchCluster, _ region: String, _ path: String, _ options: [String]) async throws
        -> BenchedMount
    {
        if !LocalFiles.exists(path) { try LocalFiles.makeDirectory(path, mode: 0o755) }
        let point = MountPoint(path)
        let log = path + ".log"
        let words =
            ["mount", source, path, "--foreground", "--end-with-input", "--data-dir", cluster.directory.path, "--region", region]
            + ["--on-unreachable", "fail", "--timeout", "60"] + options
        NodeLauncher.keepDescriptors()
        let pid: pid_t
        do throws(SpawnFailure) { pid = try DetachedProcess.spawn(words, input: cluster.directory.leash, log: log) } catch {
            throw CommandFailure("bench", path, error.words)
        }
        let mount = BenchedMount(point: point, pid: pid)
        let end = ContinuousClock.now + startBound
        while true {
            if let record = MountRecord.read(point), record.owner.pid == pid, record.state == "serving" { return mount }
            var status: Int32 = 0
            if waitpid(pid, &status, WNOHANG) == pid {
                throw CommandFailure(
                    "bench", source, NodeLauncher.lastLines(log, 1).first ?? "its mount \(NodeLauncher.words(status))")
            }
            do {
                guard ContinuousClock.now < end else { throw CommandFailure("bench", source, "mount timed out after 60 s") }
                try await Task.sleep(for: .milliseconds(10))
            } catch {
                await mount.end()
                throw error
            }
        }
    }

    /// In a task of its own: waiting must work where this one was cancelled.
    private func end() async {
        await Task {
            kill(pid, SIGTERM)
            let end = ContinuousClock.now + Self.endBound
            var status: Int32 = 0
            while waitpid(pid, &status, WNOHANG) == 0 {
                guard ContinuousClock.now < end else {
                    kill(pid, SIGKILL)
                    waitpid(pid, &status, 0)
                    break
                }
                try? await Task.sleep(for: .milliseconds(10))
            }
            if point.mounted != nil { _ = point.unmount(lazily: true) }
            MountRecord.remove(point)
        }.value
    }

    /// What it was asked so far; blocks its thread.
    package func told() throws -> MountStatistics { try MountTold.read(.statistics, path, "bench", as: MountStatistics.self) }

    /// The most memory that its process has had so far (VmHWM of proc(5)), in bytes; 0 where the kernel does not tell.
    package var peakBytes: UInt64 {
        for line in ((try? LocalFiles.text("/proc/\(pid)/status")) ?? "").split(separator: "\n") where line.hasPrefix("VmHWM:") {
            return (line.split(whereSeparator: \.isWhitespace).dropFirst().first.flatMap { UInt64($0) } ?? 0) << 10
        }
        return 0
    }
}
