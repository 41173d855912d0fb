import Primitives
import Synchronization

/// The versions of a volume that only the mount under test changes. Paths are relative to the mount point.
protocol PublishedVersions: Sendable {
    /// Commits the mount's changes. The `sync` of the mount point is the other way to do so.
    func commit() async throws
    /// Returns the latest version, linearizably.
    func latest() async throws -> UInt64
    /// Returns nil if the file does not exist in that version.
    func content(of path: String, in version: UInt64) async throws -> [UInt8]?
    func names(in directory: String, of version: UInt64) async throws -> [String]
}

/// Checks that each published version is a state that a crash could have left.
///
/// A version must contain everything that was synced or closed before its commit began. That time is known for an explicit commit.
/// For a background commit there is a lower bound: a mount commits serially, so commit `n` began after version `n - 1` was published,
/// and thus after the start of every query that returned `n - 2`.
///
/// One task calls `observe`, while another one runs `verify`.
final class VersionCheck: Sendable {
    private struct Pending: Sendable {
        var version: UInt64
        var isExplicit: Bool
        var checks: [ThreadWorkload.FileCheck]
    }

    private struct State {
        /// The latest version that was queued.
        var latest: UInt64?
        /// The floors of versions `latest + 1` and `latest + 2`.
        var next: ThreadWorkload.Floor
        var afterNext: ThreadWorkload.Floor
        var queue: [Pending] = []
        var isClosed = false
        var count = 0
    }

    /// The workload pauses while more versions than this wait to be read.
    private static let backlogMax = 4

    private let source: any PublishedVersions
    private let workload: ThreadWorkload
    private let folder: String
    private let state: Mutex<State>

    /// `folder` is the workload's directory in the volume.
    init(_ source: any PublishedVersions, of workload: ThreadWorkload, folder: String) {
        self.source = source
        self.workload = workload
        self.folder = folder
        let floor = workload.floor
        state = Mutex(State(next: floor, afterNext: floor))
    }

    /// The number of distinct versions that were queued.
    var count: Int { state.withLock { $0.count } }
    var hasBacklog: Bool { state.withLock { $0.queue.count > 1 } }

    /// Queues the versions that are new since the last call. The first call must follow an explicit commit.
    ///
    /// - Parameter committed: The floor at the start of an explicit commit that has just returned.
    func observe(committed: ThreadWorkload.Floor? = nil) async throws {
        let floor = workload.floor
        let latest = try await source.latest()
        try state.withLock { state in
            let known = state.latest ?? latest - 1
            guard latest >= known else { throw MountViolation("the latest version went back from v\(known) to v\(latest)") }
            for version in known + 1..<latest + 1 {
                if version < latest || committed == nil {
                    state.queue.append(Pending(version: version, isExplicit: false, checks: workload.checks(since: state.next)))
                }
                state.next = state.afterNext
                state.count += 1
            }
            // A commit that published nothing claims that the previous version is complete, so that one is checked again.
            if let committed {
                state.queue.append(Pending(version: latest, isExplicit: true, checks: workload.checks(since: committed)))
                state.next = committed
            }
            state.afterNext = floor
            state.latest = latest
            workload.isPaused.store(state.queue.count > Self.backlogMax, ordering: .relaxed)
        }
    }

    /// Lets `verify` return once the queue is empty.
    func close() { state.withLock { $0.isClosed = true } }

    func verify() async throws {
        while !workload.isStopped {
            let (pending, isClosed) = state.withLock { ($0.queue.first, $0.isClosed) }
            guard let pending else {
                if isClosed { return }
                try await Task.sleep(for: .milliseconds(10))
                continue
            }
            for check in pending.checks {
                guard let fault = check.fault(try await source.content(of: "\(folder)/\(check.name)", in: pending.version)) else {
                    continue
                }
                let kind = pending.isExplicit ? "after an explicit commit" : "from a background commit"
                throw MountViolation("version \(pending.version), \(kind): \(check.name): \(fault)")
            }
            state.withLock { _ = $0.queue.removeFirst() }
        }
    }

    /// Checks that the last observed version has exactly these names.
    func requireNames(_ expected: Set<String>) async throws {
        guard let latest = state.withLock({ $0.latest }) else { return }
        let difference = expected.symmetricDifference(try await source.names(in: folder, of: latest)).sorted()
        guard difference.isEmpty else {
            throw MountViolation("the last version, \(latest), and the mount differ in these names: \(difference.joined(separator: ", "))")
        }
    }
}
