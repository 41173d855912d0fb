import AtollClient
import CFuse
import Chunks
import Console
import FileAPI
import Foundation
import LocalCluster
import Primitives

/// The journals of this user's volume mounts. Each is a directory, with a copy of its mount's record.
package enum MountJournals {
    /// A journal with changes whose mount has ended.
    package struct Abandoned: Sendable {
        package let path: String
        package let mountPoint: String
        /// `volume/data`
        package let source: String
        package let filesystem: String
        /// Whether it has all that its mount had acknowledged.
        package let isComplete: Bool
    }

    static let recordName = "mount.json"
    /// A journal without changes is deleted at this age, in seconds.
    private static let emptyLifetime = 86_400

    /// In order of preference. Unlike the records, they must outlast a reboot.
    private static var folders: [String] {
        let environment = ProcessInfo.processInfo.environment.filter { $0.value.hasPrefix("/") }
        if let chosen = environment["ATOLL_MOUNT_JOURNALS"] { return [chosen] }
        if let records = environment[MountRecord.folderVariable] { return [records + "/journals"] }
        // Root in a user namespace is another user outside it.
        let map = ((try? LocalFiles.text("/proc/self/uid_map")) ?? "").split(whereSeparator: \.isWhitespace)
        let user = geteuid() == 0 && map.count == 3 && map[0] == "0" ? String(map[1]) : "\(geteuid())"
        let own =
            user == "0"
            ? "/var/lib/atoll-journals"
            : (environment["XDG_STATE_HOME"] ?? environment["HOME"]?.appending("/.local/state"))?.appending("/atoll/journals")
        return [own, "/var/tmp/atoll-journals-\(user)"].compactMap(\.self)
    }

    /// Returns nil, with a warning, if no folder can hold it.
    static func create(for point: MountPoint, spoolLimit: UInt64) -> JournalFile? {
        removeEmpty()
        var refusals: [String] = []
        for folder in folders {
            do throws(FileFailure) { return try create(in: folder, for: point, spoolLimit: spoolLimit) } catch {
                refusals.append("\(folder) (\(error.cause))")
            }
        }
        Terminal.error(
            "warning: cannot create a journal in \(Terminal.escaped(refusals.joined(separator: " or "))): synced changes are lost if both "
                + "this mount and its node fail; set ATOLL_MOUNT_JOURNALS to a private directory on a local disk")
        return nil
    }

    private static func create(in folder: String, for point: MountPoint, spoolLimit: UInt64) throws(FileFailure) -> JournalFile {
        func refusal(_ cause: String) -> FileFailure { FileFailure(.ioError, operation: "create", object: folder, cause: cause) }
        guard !(folder + "/").hasPrefix(point.path + "/") else { throw refusal("it is inside the mount") }
        try? FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        guard LocalFiles.exists(folder) else { throw refusal("it cannot be created") }
        guard isUsable(folder) else { throw refusal("another user owns it or may write to it, or it is on a FUSE mount") }
        let path = "\(folder)/\(MountRecord.name(point))-\(String(UInt64.random(in: 0 ... .max), radix: 16))"
        guard mkdir(path, 0o700) == 0 else { throw refusal(String(cString: strerror(errno))) }
        do throws(FileFailure) {
            guard let journal = try JournalFile(at: path, spoolLimit: spoolLimit, checksum: CRC64.checksum) else {
                throw refusal("its file system has no locks")
            }
            return journal
        } catch {
            try? FileManager.default.removeItem(atPath: path)
            throw error
        }
    }

    /// The journals at `point` whose mounts have ended, oldest first. The caller owns them until it releases them.
    static func claim(at point: MountPoint, of filesystem: String?, spoolLimit: UInt64) throws -> [Leftover] {
        try ended(at: point).filter { filesystem == nil || $0.record.filesystem == filesystem }.compactMap { path, record in
            // A killed process closes its files a moment after it is gone.
            for _ in 0..<50 where LocalFiles.exists(path) {
                if let journal = try JournalFile(at: path, spoolLimit: spoolLimit, checksum: CRC64.checksum) {
                    return Leftover(point: point, record: record, journal: journal, lock: nil)
                }
                usleep(10_000)
            }
            return nil
        }
    }

    package static func abandoned(at point: MountPoint? = nil) -> [Abandoned] {
        ended(at: point).compactMap { path, record in
            guard case let (hasSaved, hasUnsaved) = JournalFile.changes(at: path), hasSaved || hasUnsaved else { return nil }
            return Abandoned(
                path: path, mountPoint: record.mountPoint, source: record.source, filesystem: record.filesystem, isComplete: !hasUnsaved)
        }
    }

    /// Whether a mount that has ended there may still be an exclusive writer.
    static func hasClaim(at point: MountPoint) -> Bool { ended(at: point).contains { $0.record.claim != nil } }

    /// The journals with changes whose record cannot be read, so that no mount can recover them.
    package static func unidentified(at point: MountPoint? = nil) -> [String] {
        paths(at: point).filter { path in
            // A mount that is starting has no record yet, and at first an empty log.
            MountRecord.read(path + "/" + recordName) == nil && logSize(path) > 0 && JournalFile.changes(at: path).hasSaved
        }
    }

    /// An ended mount may have had another ATOLL_MOUNT_JOURNALS, which its record names.
    private static func paths(at point: MountPoint?) -> [String] {
        let named = EndedRecord.all(at: point).compactMap { $0.record.journal.map { ($0 as NSString).deletingLastPathComponent } }
        var seen: Set<String> = []
        return (folders + named).filter { seen.insert(resolved($0)).inserted && isUsable($0) }.flatMap { folder in
            ((try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? [])
                .filter { $0.hasPrefix(point.map(MountRecord.name) ?? "") }.sorted().map { folder + "/" + $0 }
        }
    }

    private static func resolved(_ path: String) -> String { URL(fileURLWithPath: path).resolvingSymlinksInPath().path }

    private static func ended(at point: MountPoint?) -> [(path: String, record: MountRecord)] {
        paths(at: point).compactMap { path in MountRecord.read(path + "/" + recordName).map { (path: path, record: $0) } }
            .filter { $0.record.process.state == .gone }.sorted { (modified($0.path), $0.path) < (modified($1.path), $1.path) }
    }

    private static func removeEmpty() {
        for (path, record) in ended(at: nil) where time(nil) - modified(path) > emptyLifetime && record.claim == nil {
            guard JournalFile.changes(at: path) == (false, false) else { continue }
            // While a mount's record names it, its absence would count as a loss.
            guard !EndedRecord.all(at: nil).contains(where: { $0.names(journal: path) }) else { continue }
            (try? JournalFile(at: path, spoolLimit: 0, checksum: CRC64.checksum))?.remove()
        }
    }

    private static func logSize(_ path: String) -> Int {
        var status = stat()
        return stat(path + "/log", &status) == 0 ? status.st_size : 0
    }

    private static func modified(_ path: String) -> Int {
        var status = stat()
        return stat(path + "/log", &status) == 0 ? status.st_mtim.tv_sec : 0
    }

    /// Another user must not be able to plant a journal, and one inside a mount would end with that mount.
    private static func isUsable(_ folder: String) -> Bool {
        var status = stat()
        return stat(folder, &status) == 0 && status.st_uid == geteuid() && status.st_mode & 0o022 == 0 && atoll_is_on_fuse(folder) == 0
    }
}

extension JournalFile {
    func remove() { remove(with: MountJournals.recordName) }
}
