import APISchema
import Console
import Foundation
import Primitives

/// Announces in a bucket that a run deletes objects. A bucket has no lock, and a backup on another machine may rely on such an object.
///
/// The deleting run writes the notice before it reads the manifests. A backup reads the notice before it starts and after it has
/// written its manifest. So either the run sees that manifest, or the backup sees that the notice has changed.
struct DeletionNotice: Equatable, Sendable {
    private let run: String
    private let machine: String
    private var isFinished: Bool

    /// The scope of a bucket store's local lock.
    private static var thisMachine: String {
        let network = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/ns/net")) ?? ""
        let boot = FileHandle(forReadingAtPath: "/proc/sys/kernel/random/boot_id").flatMap { try? $0.read(upToCount: 36) }
        let instance = boot.map { String(decoding: $0, as: UTF8.self) } ?? DirectoryStore.randomName()
        return "\(LocalUser.host) \(instance) \(network)"
    }

    /// Nil if nothing was ever deleted, or the store has a lock.
    static func read(_ store: any BackupStore) async throws -> DeletionNotice? {
        guard store.isBucket, let bytes = try await store.read(.deletionNotice) else { return nil }
        let json = try? JSONParser.parse(bytes)
        return DeletionNotice(
            run: json?["run"]?.text ?? "", machine: json?["machine"]?.text ?? "", isFinished: json?["finished"]?.flag == true)
    }

    /// Call it with the store's local lock, which shows that no run on this machine is in progress.
    static func beforeBackup(_ store: any BackupStore, _ operation: String) async throws -> DeletionNotice? {
        guard let notice = try await read(store) else { return nil }
        guard notice.isFinished || notice.machine == thisMachine else {
            throw CommandFailure(
                operation, store.location, "old backups are being deleted from \(notice.machine.prefix { $0 != " " })",
                hint: "wait; if that run was interrupted, run `atoll backup \(store.location) --keep N` again, on any machine")
        }
        return notice
    }

    static func begin(in store: any BackupStore) async throws -> DeletionNotice? {
        guard store.isBucket else { return nil }
        let notice = DeletionNotice(run: DirectoryStore.randomName(), machine: thisMachine, isFinished: false)
        try await notice.write(to: store)
        return notice
    }

    /// Throws if another run has taken over. Backups no longer wait for this one then.
    func requireCurrent(in store: any BackupStore, _ operation: String) async throws {
        guard try await Self.read(store) != self else { return }
        throw CommandFailure(operation, store.location, "another run has started to delete backups", hint: "let that one finish")
    }

    func finish(in store: any BackupStore) async throws {
        guard try await Self.read(store) == self else { return }
        var finished = self
        finished.isFinished = true
        try await finished.write(to: store)
    }

    private func write(to store: any BackupStore) async throws {
        let text = JSONWriter.text { writer in
            writer.object {
                $0.field("run", run)
                $0.field("machine", machine)
                $0.field("finished", isFinished)
            }
        }
        try await store.write(Array(text.utf8), to: .deletionNotice)
    }
}
