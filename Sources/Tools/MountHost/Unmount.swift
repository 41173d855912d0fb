import Console
import Foundation
import LocalCluster

/// Unmounts a file system and waits until the mount process has committed its staged changes.
package enum Unmount {
    private static let bound = Duration.seconds(90)
    /// How long the kernel may take to tell the mount's process that it is over. It does not where another mount namespace
    /// (a container, a service) has a copy of the mount: the process is told then.
    private static let notice = Duration.seconds(2)

    package static let recoveryHint = "repeat this command or remount it at the same mount point to recover the staged changes"

    /// `lazy` detaches the mount even if files are open.
    package static func run(_ point: MountPoint, lazy: Bool) async throws {
        let record = MountRecord.read(point)
        KilledMount.release(record)
        // The mount removes its log when it ends.
        let log = record == nil ? nil : FileHandle(forReadingAtPath: MountRecord.base(point) + ".log")
        defer { repeatWriteWarning(from: log) }
        guard let there = point.mounted else {
            // The mount's process may be on its way out, and what it has to say is not to be lost.
            guard let record else {
                if Leftover.exists(at: point) { return try await publishLeftovers(at: point, record: nil) }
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
            if Leftover.exists(at: point) { return try await publishLeftovers(at: point, record: nil) }
            guard isStale, there.source.hasPrefix("volume/"), !there.isReadOnly else { return }
            throw CommandFailure(
                "unmount", point.path, "unmounted, but this user has no record of the mount here, so its staged changes are uncommitted",
                hint: "run `atoll unmount` as its user, in its mount namespace and at its original path, which `atoll doctor` shows")
        }
        try await finish(point, record, lazy: lazy)
    }

    private static func repeatWriteWarning(from log: FileHandle?) {
        guard let log, let end = try? log.seekToEnd() else { return }
        try? log.seek(toOffset: end - min(end, 64 << 10))
        let lines = String(decoding: (try? log.readToEnd()) ?? Data(), as: UTF8.self).split(separator: "\n")
        if let line = lines.last(where: { $0.hasPrefix(MountRun.writeWarning) }) { Terminal.error(String(line)) }
    }

    /// What is waited for, and what becomes of it for whoever does not want to.
    private static func patience(_ record: MountRecord, said log: String?) -> String {
        let waits = log?.split(separator: "\n").last { $0.hasPrefix("waits: ") }
        let loss = record.source.hasPrefix("volume/") ? "what was synced stays in its journal" : "the latest writes are lost"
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
        var (isTold, wasStopped) = (false, false)
        while await !record.process.waitUntilGone(.milliseconds(500)) {
            guard .now < end else {
                throw CommandFailure(
                    "unmount", point.path, "the mount process (\(record.owner.pid)) did not exit within 90 s", hint: "see `atoll status`")
            }
            if KilledMount.release(record) { continue }
            if record.process.state == .paused, !exchange(&wasStopped, with: true) {
                Terminal.error("the mount process (\(record.owner.pid)) is stopped; `kill -CONT \(record.owner.pid)` lets it finish")
            }
            // One that has nothing left to write only takes its leave.
            guard !isTold, MountRecord.read(point)?.state == "finishing" else { continue }
            Terminal.error(Self.patience(record, said: try? LocalFiles.text(MountRecord.base(point) + ".log")))
            isTold = true
        }
        guard let left = MountRecord.read(point) else { return try await publishLeftovers(at: point, record: nil) }
        if let failure = left.failure, !isRetry {
            var reported = left
            reported.wasReported = true
            try? reported.write(point)
            throw CommandFailure(
                "unmount", point.path, "unmounted, but some changes were not committed: \(failure)",
                hint: record.source.hasPrefix("volume/")
                    ? (left.isFinal == true ? "they cannot be recovered" : recoveryHint)
                    : "repeat the latest writes; a network file system does not stage changes")
        }
        try await publishLeftovers(at: point, record: left)
    }

    /// `record` is that of the last mount here, if it has left one.
    private static func publishLeftovers(at point: MountPoint, record: MountRecord?) async throws {
        var losses = EndedRecord.takeLosses(at: point)
        // The error has room for one cause.
        defer { for loss in losses { Terminal.error("warning: an earlier mount process here had exited and \(Terminal.escaped(loss))") } }
        for left in try Leftover.all(at: point, spoolLimit: .max) {
            if let loss = try await DeadMount(left: left).publish() { losses.append(loss) }
        }
        // That of a network file system stays, so that the next mount here ends its locks.
        if record?.source.hasPrefix("volume/") == true { MountRecord.remove(point) }
        losses += MountJournals.unidentified(at: point).map {
            "its changes in \($0) cannot be recovered: \(MountJournals.recordName) is damaged"
        }
        guard let loss = losses.popLast() else { return }
        throw CommandFailure(
            "unmount", point.path, "unmounted, but the mount process had exited and \(loss)",
            hint: "see `atoll volume history` for its last commit")
    }
}
