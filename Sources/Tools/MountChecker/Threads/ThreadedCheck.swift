import Console
import Experiments
import Foundation
import Primitives

/// `atoll check mount --threads`: runs a `ThreadWorkload` in a new directory, with commits and faults alongside.
struct ThreadedCheck: Sendable {
    struct Outcome: Sendable {
        var counts = ThreadWorkload.Counts()
        var duration = Duration.zero
        var commits = 0
        var versions = 0
        var faults = 0
    }

    /// Explicit commits run only in the first part of each cycle. The rest leaves time for several background commits in a row.
    private static let (cycle, explicitPart) = (Duration.seconds(6), Duration.seconds(2))
    /// How long a file that was removed while open may remain after its last close.
    private static let releaseTimeout = Duration.seconds(30)

    /// The directory to work in. With `versions`, it must be the mount point.
    let root: String
    let seed: UInt64
    let threads: Int
    let operations: Int
    let stop: StopFlag
    var versions: (any PublishedVersions)?
    /// Injects faults until it is cancelled, and returns their number.
    var faults: (@Sendable () async throws -> Int)?

    /// Throws a `MountViolation` at the first wrong result. Removes its directory in any case.
    func run() async throws -> Outcome {
        let folder = "threads-\(seed)-\(UInt32.random(in: 0 ... .max))"
        let directory = root + "/" + folder
        guard mkdir(directory, 0o755) == 0 else { throw LocalFiles.failure("check mount: mkdir", directory) }
        let result: Result<Outcome, any Error>
        do { result = .success(try await run(in: folder)) } catch { result = .failure(error) }
        try await Interruptible.thread { Self.remove(directory) }
        return try result.get()
    }

    private func run(in folder: String) async throws -> Outcome {
        let workload = try await Interruptible.thread {
            try ThreadWorkload(in: root + "/" + folder, seed: seed, threads: threads, operations: operations, stop: stop)
        }
        let check = versions.map { VersionCheck($0, of: workload, folder: folder) }
        try await commit(workload, check, byCommand: false)
        let verifier = Task { await Self.recordingFailure(in: workload) { try await check?.verify() } }
        let finished = StopFlag()
        let committer = Task { await Self.recordingFailure(in: workload) { try await commitRepeatedly(workload, check, until: finished) } }
        let injector = Task { await Self.recordingFailure(in: workload) { try await faults?() ?? 0 } }
        let reporter = Task { try await reportProgress(of: workload) }

        var outcome = Outcome()
        let start = ContinuousClock.now
        outcome.counts = try await Interruptible.thread { workload.run() }
        outcome.duration = .now - start
        finished.set()
        injector.cancel()
        reporter.cancel()
        outcome.faults = await injector.value ?? 0
        _ = await committer.value
        if !workload.isStopped { await Self.recordingFailure(in: workload) { try await checkFinalState(workload, check) } }
        check?.close()
        _ = await verifier.value

        try stop.check()
        if workload.failure is ThreadWorkload.UnsupportedKernel {
            throw CommandFailure("check mount", "--threads", "close_range(2) is unavailable", hint: "use Linux 5.9 or later")
        }
        if let failure = workload.failure { throw failure }
        outcome.commits = workload.commits.value / 2
        outcome.versions = check?.count ?? 0
        return outcome
    }

    @discardableResult
    private static func recordingFailure<Value>(in workload: ThreadWorkload, _ body: () async throws -> Value) async -> Value? {
        do { return try await body() } catch {
            workload.fail(error)
            return nil
        }
    }

    private func reportProgress(of workload: ThreadWorkload) async throws {
        while true {
            try await Task.sleep(for: Terminal.progressPause)
            Terminal.progress("\(root): \(workload.progress) of \(operations) operations")
        }
    }

    // MARK: Commits

    private func commitRepeatedly(_ workload: ThreadWorkload, _ check: VersionCheck?, until finished: StopFlag) async throws {
        var random = SeededGenerator(seed: seed)
        var cycleStart = ContinuousClock.now
        while (try? finished.check()) != nil, !workload.isStopped {
            try await Task.sleep(for: .milliseconds(50))
            if .now - cycleStart > Self.cycle { cycleStart = .now }
            if .now - cycleStart < Self.explicitPart, random.below(4) == 0, check?.hasBacklog != true {
                try await commit(workload, check, byCommand: random.below(2) == 0)
            } else {
                try await check?.observe()
            }
        }
    }

    private func commit(_ workload: ThreadWorkload, _ check: VersionCheck?, byCommand: Bool) async throws {
        let floor = workload.floor
        workload.commits.advance()
        if byCommand, let versions {
            try await versions.commit()
        } else {
            try await Interruptible.thread {
                let descriptor = try MountViolation.require(open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC), "open", root)
                defer { close(descriptor) }
                try MountViolation.require(fsync(descriptor), "sync", root)
            }
        }
        workload.commits.advance()
        try await check?.observe(committed: floor)
    }

    // MARK: The end

    /// Every file is closed, so the model permits one state. The directory and the last version must both have it.
    private func checkFinalState(_ workload: ThreadWorkload, _ check: VersionCheck?) async throws {
        let checks = workload.checks(since: workload.floor)
        let names = Set(checks.map(\.name))
        try await Interruptible.thread {
            for check in checks {
                let data = try ThreadWorkload.content(of: workload.directory + "/" + check.name, name: check.name, sizeMax: check.sizeMax)
                if let fault = check.fault(data) { throw MountViolation("after the last close: \(check.name): \(fault)") }
            }
            let deadline = ContinuousClock.now + Self.releaseTimeout
            while let name = names.symmetricDifference(try LocalFiles.names(workload.directory, "check mount")).min() {
                try stop.check()
                guard ContinuousClock.now < deadline else {
                    throw MountViolation("after the last close: the listing \(names.contains(name) ? "lacks" : "still has") \(name)")
                }
                usleep(10_000)
            }
        }
        try await commit(workload, check, byCommand: false)
        try await check?.requireNames(names)
    }

    /// Only warns if it fails, because an error would hide the result of the check.
    private static func remove(_ directory: String) {
        let deadline = ContinuousClock.now + .seconds(10)
        while true {
            for name in (try? LocalFiles.names(directory, "check mount")) ?? [] { unlink(directory + "/" + name) }
            if rmdir(directory) == 0 { return }
            guard errno == ENOTEMPTY, ContinuousClock.now < deadline else {
                return Terminal.error("warning: cannot remove \(directory); remove it by hand")
            }
            usleep(10_000)
        }
    }
}
