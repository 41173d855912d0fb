import APIClient
import APISchema
import AtollClient
import Console
import FUSEMount
import FileAPI
import FileService
import Primitives

/// Moves a read-only mount to each new version, or with a tag, once that version is complete in the mount's region.
///
/// It reloads to exactly the reported version, which may be older. Each move renews the mount's version hold, which is one log entry.
struct Follower: Sendable {
    let volume: FilesystemID
    /// As it was when the mount started on its version.
    let tag: VersionTag?
    let subPath: FilePath?
    let files: MountedFiles
    let endpoint: SessionEndpoint
    let nodes: RegionNodes
    let reporter: FollowerReporter
    /// Set if each version is to be in the disk cache before the mount moves to it.
    let warmer: CacheWarmer?

    /// Runs until it is cancelled. `start` is the version that the mount shows, and `root` its mounted directory.
    func run(from start: VersionID, root: InodeID) async {
        async let _ = reporter.run()
        let firstWarming = Task { await warmUntilDone(start, root: root) }
        defer { firstWarming.cancel() }
        var cursor: UInt64? = tag?.revision ?? start.rawValue
        var (losses, lastCause, pause) = (endpoint.snapshot.losses, "", Duration.milliseconds(50))
        while !Task.isCancelled {
            // After a failover has lost the snapshot, the mount must load one even if nothing is new.
            if exchange(&losses, with: endpoint.snapshot.losses) != losses { cursor = nil }
            do {
                cursor = try await advance(after: cursor) { firstWarming.cancel() }
                (lastCause, pause) = ("", .milliseconds(50))
            } catch {
                let cause = (error as? FileFailure)?.cause ?? "\(error)"
                if exchange(&lastCause, with: cause) != cause, !Task.isCancelled {
                    Terminal.error("cannot follow, and will retry: \(Terminal.escaped(cause))")
                }
                // Starts a failover if the node is gone.
                _ = try? await files.commits.sessionStatus(within: .seconds(10))
                try? await Task.sleep(for: pause)
                pause = min(pause * 2, .seconds(2))
            }
        }
    }

    /// Waits for news, moves the mount, and returns the next cursor. `willMove` is called once there is a version to move to.
    private func advance(after cursor: UInt64?, willMove: () -> Void) async throws -> UInt64? {
        let client = nodes.node(endpoint.link.node.address).client
        var report = try await client.watch(volume, tag: tag?.name, after: cursor)
        guard var version = report.versions.last?.version else { return report.cursor }
        // The tag may have been rolled back while that version arrived.
        if let tag, case let later = try await client.watch(volume, tag: tag.name, after: report.cursor, wait: .zero),
            let newer = later.versions.last?.version
        {
            (report, version) = (later, newer)
        }
        if let root = try await root(in: version, client) {
            willMove()
            guard try await warm(version, root: root, unlessTagMovesAfter: report.cursor, client) else { return cursor }
            try await files.commits.move(to: version, root: root, within: APILimits.timeout)
            await reporter.moved(to: version, cursor: report.cursor)
        } else {
            Terminal.error("warning: skipped \(version), which has no directory \(Terminal.escaped((subPath ?? .root).description))")
        }
        return report.cursor
    }

    // MARK: Warming

    /// Returns false if the tag has left the version meanwhile. A mount that follows every version does not give up for a newer one,
    /// because it might then never move.
    private func warm(_ version: VersionID, root: InodeID, unlessTagMovesAfter cursor: UInt64?, _ client: APIClient) async throws -> Bool {
        guard warmer != nil else { return true }
        return try await withThrowingTaskGroup(of: Bool.self) { group in
            defer { group.cancelAll() }
            group.addTask {
                try await warm(version, root: root, client)
                return true
            }
            if let tag {
                group.addTask {
                    while try await client.watch(volume, tag: tag.name, after: cursor).versions.isEmpty {}
                    return false
                }
            }
            return try await group.next() ?? true
        }
    }

    private func warmUntilDone(_ version: VersionID, root: InodeID) async {
        var hasWarned = false
        repeat {
            do { return try await warm(version, root: root, nodes.node(endpoint.link.node.address).client) } catch {
                guard !Task.isCancelled, !exchange(&hasWarned, with: true) else { continue }
                let cause = (error as? FileFailure)?.cause ?? "\(error)"
                Terminal.error("cannot warm \(version), and will retry: \(Terminal.escaped(cause))")
            }
        } while (try? await Task.sleep(for: .seconds(2))) != nil
    }

    /// A cache that is too small must not stop a release, so that only causes a warning.
    private func warm(_ version: VersionID, root: InodeID, _ client: APIClient) async throws {
        guard let warmer else { return }
        let session = try await client.session(on: volume, options: SessionOptions(readOnly: true, version: version))
        // A task of its own, because this one may be cancelled.
        defer { Task { await session.close() } }
        let left = try await warmer.run(on: session, below: root)
        guard left.files > 0 else { return }
        let cause = left.causes.sorted().joined(separator: "; ")
        let files = "\(left.files) file\(left.files == 1 ? "" : "s") (\(Show.bytes(left.bytes)))"
        Terminal.error("warning: \(version) is not fully warm: \(files) could not be cached: \(Terminal.escaped(cause))")
    }

    // MARK: The mounted directory

    /// The mounted directory in `version`: a release often replaces it. Nil if there is none.
    private func root(in version: VersionID, _ client: APIClient) async throws -> InodeID? {
        guard let subPath, !subPath.isRoot else { return .root }
        let session = try await client.session(on: volume, options: SessionOptions(readOnly: true, version: version))
        return try await session.closing { session async throws -> InodeID? in
            do {
                let value = try await session.perform(.stat(path: subPath, followLinks: true)).value
                guard case .attributes(let found) = value, found.type == .directory else { return nil }
                return found.inode
            } catch let failure as FileFailure where [.notFound, .notDirectory, .tooManySymlinks].contains(failure.code) {
                return nil
            }
        }
    }
}
