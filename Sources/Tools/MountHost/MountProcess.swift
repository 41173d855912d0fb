import Console
import Foundation
import LocalCluster

/// The process of an `atoll mount`, as an unmount sees it.
struct MountProcess {
    private static let bound = Duration.seconds(90)
    /// How long the kernel may take to tell the mount's process that it is over. It does not where another mount namespace
    /// (a container, a service) has a copy of the mount: the process is told then.
    private static let notice = Duration.seconds(2)

    let record: MountRecord
    /// The path of its record and of its log, without the extension.
    let base: String

    /// Nil once it has ended without an error.
    var latestRecord: MountRecord? { MountRecord.read(base + ".json").flatMap { $0.owner == record.owner ? $0 : nil } }

    /// Whether its own mount namespace has the file system at any path.
    var isMounted: Bool { MountTable(of: "\(record.owner.pid)")?.entries.contains { $0.device == record.device } ?? false }

    /// The process that serves `mount`. Its environment leads to its record, which sudo, cron or systemd would look for elsewhere.
    ///
    /// The kernel reuses a device number as soon as its mount is gone, so the record of a process that is still ending can have it too.
    static func serving(_ mount: MountPoint.Mounted, at point: MountPoint) -> MountProcess? {
        let found = all(withDeviceOf: mount).filter { $0.record.state == "serving" }
        guard let newest = found.max(by: { $0.record.owner.startTime < $1.record.owner.startTime }) else { return nil }
        guard let own = MountRecord.read(point), own.device == mount.device, own.owner.boot == newest.record.owner.boot else {
            return newest
        }
        return own.owner.startTime > newest.record.owner.startTime ? nil : newest
    }

    private static func all(withDeviceOf mount: MountPoint.Mounted) -> [MountProcess] {
        var found: [MountProcess] = []
        func names(_ folder: String) -> [String] { (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? [] }
        func strings(_ file: String) -> [String] {
            ((try? LocalFiles.read(file)) ?? []).split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
        }
        for pid in names("/proc").compactMap({ Int32($0) }) {
            var status = stat()
            // Reading the command line of another program can block while that program waits for a mount.
            guard stat("/proc/\(pid)", &status) == 0, status.st_uid == mount.user,
                (try? LocalFiles.text("/proc/\(pid)/comm"))?.hasPrefix("atoll") == true,
                strings("/proc/\(pid)/cmdline").dropFirst().first == "mount"
            else { continue }
            var environment: [String: String] = [:]
            for pair in strings("/proc/\(pid)/environ").map({ $0.split(separator: "=", maxSplits: 1) }) where pair.count == 2 {
                environment[String(pair[0])] = String(pair[1])
            }
            let folder = MountRecord.machine(of: status.st_uid, environment: environment)
            for name in names(folder) where name.hasSuffix(".json") {
                guard let record = MountRecord.read("\(folder)/\(name)"), record.owner.pid == pid, record.device == mount.device else {
                    continue
                }
                found.append(MountProcess(record: record, base: "\(folder)/\(name.dropLast(".json".count))"))
            }
        }
        return found
    }

    /// Call after the unmount. Returns false if `lazy` leaves the process running.
    func waitForExit(lazy: Bool) async throws -> Bool {
        if await !record.process.waitUntilGone(Self.notice) {
            if lazy, record.readOnly == true {
                Terminal.error("the mount process (\(record.owner.pid)) will exit when the last open file is closed")
                return false
            }
            if lazy {
                Terminal.error(
                    "the mount process (\(record.owner.pid)) will commit and exit when the last open file is closed; nothing is "
                        + "confirmed as stored until `atoll unmount \(Terminal.escaped(record.mountPoint))` has succeeded")
                return false
            }
            // One that is committing may have had a SIGTERM already, and a second one would kill it.
            if latestRecord?.state != "finishing" { record.process.signal(SIGTERM) }
        }
        let end = ContinuousClock.now + Self.bound
        var (isTold, wasStopped) = (false, false)
        while await !record.process.waitUntilGone(.milliseconds(500)) {
            guard .now < end else {
                throw CommandFailure(
                    "unmount", record.mountPoint, "the mount process (\(record.owner.pid)) did not exit within 90 s",
                    hint: "see `atoll status`")
            }
            if KilledMount.release(record) { continue }
            if record.process.state == .paused, !exchange(&wasStopped, with: true) {
                Terminal.error("the mount process (\(record.owner.pid)) is stopped; `kill -CONT \(record.owner.pid)` lets it finish")
            }
            // One that has nothing left to write only takes its leave.
            guard !isTold, latestRecord?.state == "finishing" else { continue }
            Terminal.error(Terminal.escaped(Self.patience(record, said: try? LocalFiles.text(base + ".log"))))
            isTold = true
        }
        return true
    }

    /// What is waited for, and what becomes of it for whoever does not want to.
    private static func patience(_ record: MountRecord, said log: String?) -> String {
        let waits = log?.split(separator: "\n").last { $0.hasPrefix("waits: ") }
        let loss = record.source.hasPrefix("volume/") ? "what was synced stays in its journal" : "the latest writes are lost"
        return
            "the mount process (\(record.owner.pid)) flushes writes to \(record.source) for \(Int(MountRun.lastCommit.components.seconds)) s"
            + " at most\(waits.map { "; it \($0)" } ?? ""); `kill -9 \(record.owner.pid)` aborts the flush: \(loss)"
    }
}
