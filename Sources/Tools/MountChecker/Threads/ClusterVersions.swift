import APIClient
import APISchema
import Console
import Experiments
import FileAPI
import Foundation
import LocalCluster
import NIOCore
import Primitives

/// Reads the versions of a mounted volume through the HTTP API of a node in another region.
struct ClusterVersions: PublishedVersions {
    /// How long a request is retried, as while the volume elects a leader.
    private static let retryTimeout = Duration.seconds(60)

    private let client: APIClient
    private let volume: FilesystemID
    private let session: SessionID
    private let cluster: BenchCluster
    private let mountPoint: String

    /// Runs `body` with a session on the cluster's first node, which no fault may kill.
    static func run<Value>(
        of name: String, in cluster: BenchCluster, mountedAt mountPoint: String, _ body: (ClusterVersions) async throws -> Value
    ) async throws -> Value {
        let client = try cluster.client(cluster.file.nodes[0], connections: 4)
        let result: Result<Value, any Error>
        do {
            let volume = try await client.filesystem(kind: .volume, name: name).id
            let session = try await client.openSession(volume, options: SessionOptions(readOnly: true))
            let versions = ClusterVersions(client: client, volume: volume, session: session, cluster: cluster, mountPoint: mountPoint)
            result = .success(try await body(versions))
        } catch {
            result = .failure(error)
        }
        await client.shutdown()
        return try result.get()
    }

    func commit() async throws {
        let log = mountPoint + ".commit.log"
        unlink(log)
        let words = ["volume", "commit", mountPoint, "--data-dir", cluster.directory.path]
        let status = try await Interruptible.thread { () -> Int32 in
            let pid: pid_t
            do throws(SpawnFailure) { pid = try DetachedProcess.spawn(words, log: log) } catch {
                throw CommandFailure("check mount", "atoll volume commit", error.words)
            }
            var status: Int32 = 0
            while waitpid(pid, &status, 0) < 0, errno == EINTR {}
            return status
        }
        guard status == 0 else {
            throw MountViolation("`atoll volume commit` failed: \(NodeLauncher.lastLines(log, 1).first ?? NodeLauncher.words(status))")
        }
    }

    func latest() async throws -> UInt64 {
        try await retrying("query the latest version") {
            _ = try await client.perform(.reload(.latest, discard: false), session: session)
            guard case .session(let status) = try await client.perform(.sessionStatus, session: session).outcome.value else {
                throw MountViolation("the node returned no session status")
            }
            return status.version.rawValue
        }
    }

    func content(of path: String, in version: UInt64) async throws -> [UInt8]? {
        try await retrying("read \(path) in version \(version)") { () -> [UInt8]? in
            let download: Download
            do throws(FileFailure) { download = try await client.get(volume, Self.path(path), version: VersionID(version)) } catch {
                guard error.code == .notFound else { throw error }
                return nil
            }
            var data: [UInt8] = []
            data.reserveCapacity(min(Int(clamping: download.length), PatternTable.fileSizeMax))
            try await download.forEach { buffer in buffer.withUnsafeReadableBytes { data.append(contentsOf: $0) } }
            return data
        }
    }

    func names(in directory: String, of version: UInt64) async throws -> [String] {
        try await retrying("list version \(version)") {
            let pinned = try await client.openSession(volume, options: SessionOptions(readOnly: true, version: VersionID(version)))
            var names: [String] = []
            var cookie: UInt64? = 0
            while let start = cookie {
                let reply = try await client.perform(.list(path: Self.path(directory), cookie: start, limit: 1_000), session: pinned)
                guard case .entries(let page, let next) = reply.outcome.value else { throw MountViolation("the node returned no listing") }
                names += page.map { String(decoding: $0.name, as: UTF8.self) }
                cookie = next
            }
            return names
        }
    }

    private static func path(_ text: String) -> FilePath { FilePath(components: text.split(separator: "/").map { Array($0.utf8) }) }

    private func retrying<Value>(_ action: String, _ body: () async throws -> Value) async throws -> Value {
        let deadline = ContinuousClock.now + Self.retryTimeout
        while true {
            do { return try await body() } catch let failure as FileFailure {
                guard [.unavailable, .timedOut].contains(failure.code), ContinuousClock.now < deadline else {
                    throw MountViolation("cannot \(action) from another region: \(failure.cause)")
                }
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }
}
