import APIClient
import Console
import FileAPI
import NIOCore
import Primitives
import Synchronization
import Transfers

/// The hidden copies of an import's objects, until they are renamed to their paths.
final class StagedObjects: Sendable {
    typealias Item = ImportSource.Item

    /// Holds `Item.fingerprint`. It is set last, and so also marks a complete copy.
    private static let attribute = Array("user.atoll.import".utf8)
    /// Small objects that are written in one request; at most 8 MiB.
    private static let batchCount = 128
    private static let rememberedLimit = 1_000_000

    let directory: FilePath
    private let source: ImportSource
    private let session: TreeSession
    private let progress: ProgressLine
    /// The copies that this run has made or checked, which need no further lookup.
    private let known = Mutex<Set<Digest>>([])

    init(in directory: FilePath, _ source: ImportSource, _ session: TreeSession, progress: ProgressLine) {
        (self.directory, self.source, self.session, self.progress) = (directory, source, session, progress)
    }

    func path(of item: Item) -> FilePath { directory.appending(Array(SHA256.hash(Array(item.object.key.utf8)).hex.utf8)) }

    func isKnown(_ item: Item) -> Bool { known.withLock { $0.contains(Self.identity(of: item)) } }

    /// Whether the file is a copy of this version of the object, and has not been modified since.
    func isCopy(of item: Item, at path: FilePath) async throws -> Bool {
        do throws(FileFailure) {
            let found = try await session.stat(path, followLinks: false)
            guard found.type == .file, found.size == item.object.size, found.modified == item.modified else { return false }
            return try await session.xattr(Self.attribute, of: path) == item.fingerprint
        } catch {
            guard [.notFound, .noData, .notDirectory].contains(error.code) else { throw error }
            return false
        }
    }

    /// Copies the objects, and returns those that are archived instead. With `mayExist`, it first looks for an earlier copy of each.
    func stage(_ items: [Item], mayExist: Bool) async throws -> [Item] {
        var missing = items
        if mayExist {
            let found = try await items.concurrentMap(width: 16) { try await self.isCopy(of: $0, at: self.path(of: $0)) }
            missing = zip(items, found).filter { !$1 }.map(\.0)
            remember(zip(items, found).filter { $1 }.map(\.0))
        }
        let (small, large) = (missing.filter(Self.isSmall), missing.filter { !Self.isSmall($0) })
        let batches = stride(from: 0, to: small.count, by: Self.batchCount).map { Array(small[$0...].prefix(Self.batchCount)) }
        let ofBatches = try await batches.concurrentMap(width: 3) { try await self.copy(small: $0) }
        let ofLarge = try await large.concurrentMap { try await self.copy(large: $0) ? [] : [$0] }
        return Array((ofBatches + ofLarge).joined())
    }

    private static func isSmall(_ item: Item) -> Bool { item.object.size <= ChangeBatch.fileLimit }

    private static func identity(of item: Item) -> Digest {
        SHA256.hash(item.fingerprint + Array(" \(item.modified.nanoseconds) \(item.object.key)".utf8))
    }

    private func remember(_ items: [Item]) {
        let identities = items.map(Self.identity)
        known.withLock { if $0.count < Self.rememberedLimit { $0.formUnion(identities) } }
    }

    /// Returns the archived objects. After a failure, the objects that had arrived are still written, for the next run.
    private func copy(small items: [Item]) async throws -> [Item] {
        let arrived = Mutex<[(item: Item, content: ByteBuffer)]>([])
        let archived: [Bool]
        do {
            archived = try await items.concurrentMap(width: 16) { item in
                var content = ByteBuffer()
                guard try await self.source.read(item, { content = $1 }) else { return true }
                arrived.withLock { $0.append((item, content)) }
                return false
            }
        } catch {
            let copies = arrived.withLock { $0 }
            // In a task of its own, because this one may be cancelled.
            await Task { try? await Bounded.run(.seconds(5)) { try await self.write(copies) } }.value
            throw error
        }
        try await write(arrived.withLock { $0 }.sorted { $0.item.path < $1.item.path })
        return zip(items, archived).filter { $1 }.map(\.0)
    }

    private func write(_ copies: [(item: Item, content: ByteBuffer)]) async throws {
        var writer = BatchWriter()
        for (item, content) in copies {
            let path = path(of: item)
            content.withUnsafeReadableBytes { writer.put($0, at: path, PutOptions(force: true, modified: item.modified)) }
            writer.add(.setXattr(path: path, name: Self.attribute, value: item.fingerprint), at: path)
        }
        do throws(BatchWriter.Failure) { try await writer.send(by: session.client, session: session.id) } catch { throw error.cause }
        progress.add(copies.reduce(0) { $0 + $1.content.readableBytes })
        remember(copies.map(\.item))
    }

    /// Returns false if the object is archived.
    private func copy(large item: Item) async throws -> Bool {
        let path = path(of: item)
        let handle = try await session.open(path, .replace(mode: 0o644, refuseExisting: false)).handle
        let isWhole = try await source.read(item) { offset, bytes in
            _ = try await session.perform(.write(handle: handle, offset: offset), payload: bytes)
            progress.add(bytes.readableBytes)
        }
        try await session.perform(.close(handle: handle, abandon: !isWhole))
        guard isWhole else { return false }
        try await session.perform(.setAttributes(path: path, changes: AttributeChanges(modified: item.modified)))
        try await session.perform(.setXattr(path: path, name: Self.attribute, value: item.fingerprint))
        remember([item])
        return true
    }
}
