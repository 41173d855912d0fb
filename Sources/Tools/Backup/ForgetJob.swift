import APISchema
import Console
import FileAPI
import Primitives
import Transfers

/// `atoll backup --keep` and `--forget`: deletes backups, and then the objects that no remaining backup needs.
package struct ForgetJob: Sendable {
    private let operation = "backup"
    private let place: BackupPlace
    private var directory: String { place.location }
    /// A backup stays while it is among this many newest ones of any file system in it.
    private let keep: Int?
    private let named: [UInt64]
    private let isConfirmed: Bool
    private let json: Bool

    package init(_ place: BackupPlace, keep: Int?, named: [UInt64], isConfirmed: Bool, json: Bool) {
        (self.place, self.keep, self.named, self.isConfirmed, self.json) = (place, keep, named, isConfirmed, json)
    }

    package func run() async throws {
        // Opening for writing would create a store in a mistyped place.
        _ = try await place.open(operation)
        let store = try await place.open(writing: true, operation)
        let forgotten = try await choose(in: store)
        if !forgotten.isEmpty {
            let question = "Delete \(Self.listed(forgotten)) from \(directory)?"
            let shown = isConfirmed ? [] : try await manifests(forgotten, in: store)
            // The lock does not keep a user from moving the directory or its files.
            try await Terminal.confirm(question, yes: isConfirmed, operation: operation, object: directory) {
                try await manifests(try await choose(in: store), in: store) == shown
            }
        }
        try await resumable(operation) {
            let notice = try await DeletionNotice.begin(in: store)
            let result: Result<UInt64, any Error>
            do { result = .success(try await delete(forgotten, from: store, notice)) } catch { result = .failure(error) }
            // Requests of a cancelled run may still be in flight, so its notice stays.
            if !Task.isCancelled { try await notice?.finish(in: store) }
            show(forgotten, freed: try result.get())
        }
    }

    private func manifests(_ ids: [UInt64], in store: any BackupStore) async throws -> [[UInt8]?] {
        var found: [[UInt8]?] = []
        for id in ids { found.append(try await store.read(.manifest(id))) }
        return found
    }

    private func choose(in store: any BackupStore) async throws -> [UInt64] {
        let (all, unfinished) = (try await store.backups(), try await store.unfinishedDeletions())
        if let unknown = named.first(where: { !all.contains($0) && !unfinished.contains($0) }) {
            throw CommandFailure(operation, directory, "it has no backup \(unknown)", hint: "see `atoll backup \(directory) --list`")
        }
        var forgotten = Set(named)
        if let keep {
            var newer: [QualifiedName: Int] = [:]
            for id in all.reversed() where !named.contains(id) {
                let names = try await reading(id, store) { $0.filesystems.map(\.name) }
                if names.allSatisfy({ newer[$0, default: 0] >= keep }) { forgotten.insert(id) }
                for name in names { newer[name, default: 0] += 1 }
            }
        }
        guard !forgotten.isSuperset(of: all) else { throw noneWouldRemain }
        return forgotten.sorted()
    }

    private var noneWouldRemain: CommandFailure {
        CommandFailure(operation, directory, "no backup would remain", hint: "to delete everything, remove the directory")
    }

    /// Returns the bytes that it has freed. Deletes nothing unless every remaining backup has readable metadata and all its objects, at their sizes.
    private func delete(_ forgotten: [UInt64], from store: any BackupStore, _ notice: DeletionNotice?) async throws -> UInt64 {
        // The manifests are listed first, so the contents include the objects of each.
        let (ids, contents) = (try await store.backups(), try await store.contents())
        var needed = NeededKeys(store: store, contents: contents)
        for id in ids where !forgotten.contains(id) {
            try await reading(id, store) { try await needed.add($0) }
        }
        guard ids.contains(where: { !forgotten.contains($0) }) else { throw noneWouldRemain }
        let deleting = Set(try await store.unfinishedDeletions() + forgotten).sorted()
        let record = Array(JSONWriter.text { writer in writer.array { for id in deleting { $0.value(id) } } }.utf8)
        // The record only lets an interrupted command be repeated, and a full disk has no room for it until the manifests are gone.
        let isRecorded = forgotten.isEmpty ? true : (try? await store.write(record, to: .unfinishedDeletion)) != nil
        for id in forgotten { try await store.delete(.manifest(id)) }
        if !isRecorded { try? await store.write(record, to: .unfinishedDeletion) }
        let kept = Set(needed.keys.map(store.stored))
        let unused = contents.filter { !kept.contains($0.key) }
        for start in stride(from: 0, to: unused.count, by: 256) {
            try Task.checkCancellation()
            try await notice?.requireCurrent(in: store, operation)
            try await unused[start...].prefix(256).map(\.key).concurrentMap { try await store.delete($0) }
        }
        if !deleting.isEmpty { try await store.delete(.unfinishedDeletion) }
        return unused.reduce(0) { $0 + $1.size }
    }

    private func reading<Value>(_ id: UInt64, _ store: any BackupStore, _ body: (Manifest) async throws -> Value) async throws -> Value {
        do {
            return try await body(try Manifest(id: id, decoding: try await store.read(.manifest(id)) ?? []))
        } catch let damage as Damage {
            throw CommandFailure(
                operation, directory, "backup \(id) is damaged: \(damage.cause)", hint: "nothing was deleted; add --forget \(id)")
        }
    }

    private func show(_ forgotten: [UInt64], freed: UInt64) {
        guard json else { return Terminal.line("Deleted \(Self.listed(forgotten)), and freed \(Show.bytes(freed)).") }
        Show.json { writer in
            writer.object { writer in
                writer.key("forgotten")
                writer.array { for id in forgotten { $0.value(id) } }
                writer.field("freed_bytes", freed)
            }
        }
    }

    private static func listed(_ ids: [UInt64]) -> String {
        ids.isEmpty ? "no backup" : "backup\(ids.count == 1 ? "" : "s") " + ids.map(String.init).joined(separator: ", ")
    }
}
