import FileAPI
import NIOCore
import NodeAPI
import Primitives
import S3Protocol
import Synchronization

/// Group commit: changes of a volume that arrive while one commit is in flight share the next.
///
/// A change joins a group only when its content is in memory, so a slow client delays no other. Larger content is streamed into a
/// session of its own and committed to the hidden directory; only its rename joins a group.
final class BucketWriter: Sendable {
    /// The largest body that is buffered, and the bound of all buffered bodies.
    private static let bodyLimit: UInt64 = 16 << 20
    private static let bufferLimit: UInt64 = 256 << 20
    /// Changes that may wait for one volume.
    private static let queueLimit = 16_384

    private struct Waiter {
        let changes: [Change]
        let continuation: CheckedContinuation<[Change.Outcome], Never>
    }

    private let service: any NodeService
    /// A volume has an entry while a group is in flight.
    private let queues = Mutex<[FilesystemID: [Waiter]]>([:])
    private let running = Mutex<[FilesystemID: (changes: [Change], task: Task<[Change.Outcome], Never>)]>([:])
    private let bufferedBytes = Mutex<UInt64>(0)

    init(service: any NodeService) { self.service = service }

    /// Returns when the changes are durable. They may be run several times.
    func apply(_ changes: [Change], to bucket: FilesystemID) async -> [Change.Outcome] {
        guard bucket.kind == .volume else { return await ChangeGroup(changes: changes, bucket: bucket, service: service).run() }
        return await withTaskCancellationHandler {
            await enqueue(changes, for: bucket)
        } onCancel: {
            for change in changes { change.client.leave() }
            if let group = running.withLock({ $0[bucket] }), group.changes.allSatisfy(\.client.hasLeft) { group.task.cancel() }
        }
    }

    private func enqueue(_ changes: [Change], for bucket: FilesystemID) async -> [Change.Outcome] {
        await withCheckedContinuation { continuation in
            queues.withLock { queues in
                guard queues[bucket, default: []].reduce(0, { $0 + $1.changes.count }) < Self.queueLimit else {
                    return continuation.resume(
                        returning: changes.map { _ in .failure(S3Error(.slowDown, "Too many changes are waiting.")) })
                }
                if queues[bucket] == nil { Task { await self.drain(bucket) } }
                queues[bucket, default: []].append(Waiter(changes: changes, continuation: continuation))
            }
        }
    }

    @discardableResult func apply(_ change: Change, to bucket: FilesystemID) async throws -> ObjectRecord {
        try await apply([change], to: bucket)[0].get() ?? ObjectRecord()
    }

    /// Applies a change whose file has the content that `produce` emits. `produce` is called at most once.
    func upload(
        _ change: Change, to bucket: FilesystemID, size: UInt64?, from produce: @escaping @Sendable (Emit) async throws -> ObjectRecord
    ) async throws -> ObjectRecord {
        var change = change
        guard bucket.kind == .volume, let size, size <= Self.bodyLimit, reserve(size) else {
            return try await stream(change, to: bucket, from: produce)
        }
        defer { bufferedBytes.withLock { $0 -= size } }
        var windows: [ByteBuffer] = []
        let record = try await produce { windows.append($0) }
        change.fill = { [windows] tree, path in
            try await tree.write(path) { emit in
                for window in windows { try await emit(window) }
                return record
            }
        }
        return try await apply(change, to: bucket)
    }

    private func stream(_ change: Change, to bucket: FilesystemID, from produce: @escaping @Sendable (Emit) async throws -> ObjectRecord)
        async throws -> ObjectRecord
    {
        // A volume session stays on the version at which the upload began, so it cannot publish safely.
        var first = bucket.kind == .volume ? Change { _, _ in } : change
        first.staged = Change.temporary(in: .s3Staging)
        first.fill = { tree, path in try await tree.write(path, from: produce) }
        let record = try await ChangeGroup(changes: [first], bucket: bucket, service: service).runOnce()[0].get() ?? ObjectRecord()
        guard bucket.kind == .volume else { return record }
        var second = change
        second.staged = first.staged
        try await apply(second, to: bucket)
        return record
    }

    private func reserve(_ size: UInt64) -> Bool {
        bufferedBytes.withLock { total in
            guard total + size <= Self.bufferLimit else { return false }
            total += size
            return true
        }
    }

    private func drain(_ bucket: FilesystemID) async {
        while true {
            let waiters = queues.withLock { queues in
                let waiting = queues[bucket] ?? []
                queues[bucket] = waiting.isEmpty ? nil : []
                return waiting
            }
            guard !waiters.isEmpty else { return }
            let group = ChangeGroup(changes: waiters.flatMap(\.changes), bucket: bucket, service: service)
            let task = Task { await group.run() }
            running.withLock { $0[bucket] = (group.changes, task) }
            var outcomes = await task.value[...]
            running.withLock { $0[bucket] = nil }
            for waiter in waiters {
                waiter.continuation.resume(returning: Array(outcomes.prefix(waiter.changes.count)))
                outcomes.removeFirst(waiter.changes.count)
            }
        }
    }
}
