import Console
import Foundation
import LocalCluster

/// Unmounts a file system and waits until the mount process has committed its staged changes.
package enum Unmount {
    private static let bound = Duration.seconds(90)
    /// How long the kernel may take to tell the mount's process that it is over. It does not where another mount namespace
    /// (a container, a service) has a copy of the mount: the process is told then.
    private static let notice = Duration.seconds(2)

    /// `lazy` detaches the mount even if files are open.
    package static func run(_ point: MountPoint, lazy: Bool) async throws {
        let record = MountRecord.read(point)
        guard let there = point.mounted else {
            // The mount's process may be on its way out, and what it has to say is not to be lost.
            guard let record else {
                throw CommandFailure("unmount", point.path, "nothing is mounted there", hint: "see `findmnt -t fuse.atoll`")
            }
            return try await finish(point, record, lazy: lazy)
        }
        guard there.isOurs else {
            throw CommandFailure(
                "unmount", point.path, "\(there.source) (\(there.type)) is mounted there and is not an Atoll mount", hint: "use umount")
        }
        let isStale = point.isStale
        guard point.unmount(lazily: lazy || isStale) else {
            let isBusy = errno == EBUSY
            throw CommandFailure(
                "unmount", point.path, isBusy ? "it is busy: a program has a file or its working directory there" : MountPoint.words,
                hint: isBusy ? "stop it (`fuser -vm \(point.path)` shows it), or use --lazy" : "run it as the user who mounted it")
        }
        if isStale { Terminal.error("removed a stale mount of \(there.source) at \(point.path): its process had exited") }
        guard let record else {
            guard isStale, there.source.hasPrefix("volume/"), !there.isReadOnly else { return }
            throw CommandFailure(
                "unmount", point.path, "unmounted, but this user has no record of the mount here, so its staged changes are uncommitted",
                hint: "within 15 minutes of its exit, run `atoll unmount` as its user and in its mount namespace to commit them")
        }
        try await finish(point, record, lazy: lazy)
    }

    /// What is waited for, and what becomes of it for whoever does not want to.
    private static func patience(_ record: MountRecord, said log: String?) -> String {
        let waits = log?.split(separator: "\n").last { $0.hasPrefix("waits: ") }
        let loss = record.source.hasPrefix("volume/") ? "the node keeps staged changes for 15 minutes" : "the latest writes are lost"
        return
            "the mount process (\(record.owner.pid)) flushes writes to \(record.source) for \(Int(MountRun.lastCommit.components.seconds)) s"
            + " at most\(waits.map { "; it \($0)" } ?? ""); `kill -9 \(record.owner.pid)` aborts the flush: \(loss)"
    }

    private static func finish(_ point: MountPoint, _ record: MountRecord, lazy: Bool) async throws {
        if let warning = record.warning { Terminal.error(warning) }
        // An earlier `atoll unmount` has reported the failure, so this one tries the commit again.
        let isRetry = record.failure != nil && record.wasReported == true && record.source.hasPrefix("volume/")
        if await !record.process.waitUntilGone(Self.notice) {
            if lazy {
                return Terminal.error("the mount process (\(record.owner.pid)) will commit and exit when the last open file is closed")
            }
            record.process.signal(SIGTERM)
        }
        let end = ContinuousClock.now + Self.bound
        var isTold = false
        while await !record.process.waitUntilGone(.milliseconds(500)) {
            guard .now < end else {
                throw CommandFailure(
                    "unmount", point.path, "the mount process (\(record.owner.pid)) did not exit within 90 s", hint: "see `atoll status`")
            }
            // One that has nothing left to write only takes its leave.
            guard !isTold, MountRecord.read(point)?.state == "finishing" else { continue }
            Terminal.error(Self.patience(record, said: try? LocalFiles.text(MountRecord.base(point) + ".log")))
            isTold = true
        }
        guard let left = MountRecord.read(point) else { return }
        if let failure = left.failure, !isRetry {
            var reported = left
            reported.wasReported = true
            try? reported.write(point)
            throw CommandFailure(
                "unmount", point.path, "unmounted, but some changes were not committed: \(failure)",
                hint: record.source.hasPrefix("volume/")
                    ? "within 15 minutes, repeat this command or remount it at the same mount point to recover the staged changes"
                    : "repeat the latest writes; a network file system does not stage changes")
        }
        // Of a network file system its locks are left, which the next mount here ends.
        guard record.source.hasPrefix("volume/") else { return }
        guard left.readOnly != true else { return MountRecord.remove(point) }
        try await DeadMount(record: left, point: point).publish()
    }
}
