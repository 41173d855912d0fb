import Console
import Foundation
import LocalCluster

/// The record of a writable volume mount that has ended without its last commit.
///
/// It may be the only trace of that mount's changes, so it stays until they have been recovered or reported as lost.
struct EndedRecord {
    /// Keeps other processes from recovering the same session.
    final class Lock: Sendable {
        private let descriptor: Int32

        fileprivate init(_ descriptor: Int32) { self.descriptor = descriptor }
        deinit { close(descriptor) }
    }

    let file: String
    let record: MountRecord

    /// Those of the host and of every `atoll run`, oldest first.
    static func all(at point: MountPoint?) -> [EndedRecord] {
        let prefix = point.map(MountRecord.name) ?? ""
        let files = ([MountRecord.machine] + MountRecord.runFolders).flatMap { (folder: String) -> [String] in
            let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
            return names.filter { $0.hasPrefix(prefix) && $0.hasSuffix(".json") }.map { folder + "/" + $0 }
        }
        return files.compactMap { file in MountRecord.read(file).map { EndedRecord(file: file, record: $0) } }
            .filter { $0.record.mayHaveChanges && $0.record.process.state == .gone }
            .sorted { $0.record.owner.startTime < $1.record.owner.startTime }
    }

    /// Removes the records at `point` whose journals no longer exist, and returns a description of each loss.
    static func takeLosses(at point: MountPoint) -> [String] {
        all(at: point).compactMap { ended in
            // A recovery removes the record before the journal, so a journal that it has removed is never reported.
            guard let journal = ended.record.journal, !LocalFiles.exists(journal), ended.remove() else { return nil }
            return "its journal \(journal) is missing: any uncommitted changes are lost"
        }
    }

    /// The last component is unique, and the directory may be reached by several paths.
    func names(journal path: String) -> Bool {
        record.journal.map { ($0 as NSString).lastPathComponent } == (path as NSString).lastPathComponent
    }

    /// Nil if another process has the lock, or has removed the record.
    func lock() -> Lock? {
        let descriptor = open(file, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        let lock = Lock(descriptor)
        return flock(descriptor, LOCK_EX | LOCK_NB) == 0 && MountRecord.read(file)?.owner == record.owner ? lock : nil
    }

    /// Returns false if it was gone.
    @discardableResult
    func remove() -> Bool {
        guard unlink(file) == 0 else { return false }
        let folder = (file as NSString).deletingLastPathComponent
        if (folder as NSString).lastPathComponent == "run-\(record.owner.pid)", record.owner.pid != getpid() { rmdir(folder) }
        return true
    }
}
