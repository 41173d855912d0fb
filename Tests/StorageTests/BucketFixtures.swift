import Foundation
import S3Client
import Storage
import StorageSimulation
import Synchronization
import Testing

enum TestBucket {
    /// An empty prefix on the real server that Tests/S3Tests names in `ATOLL_TEST_BUCKET`; otherwise the simulator's bucket.
    static func make() throws -> any ObjectStore {
        guard let url = ProcessInfo.processInfo.environment["ATOLL_TEST_BUCKET"] else { return SimulatedObjectStore(seed: 1) }
        return try S3ObjectStore(BucketAddress(url: "\(url)/\(UUID().uuidString)"), credentialsFile: nil)
    }
}

extension Sample {
    static func store(in objects: any ObjectStore, prefix: String = "node-1/", owner: UInt64 = 1, cacheBytes: UInt64) -> ChunkStoreOptions {
        var options = smallStore
        options.bucket = BucketOptions(store: objects, prefix: prefix, owner: owner, cacheBytes: cacheBytes)
        options.bucket?.blockBytes = 4_096
        options.bucket?.sealAfter = .zero
        options.bucket?.readBackoff = .zero
        return options
    }
}

extension ChunkStore {
    /// Does nothing without a bucket.
    func uploadAll() throws {
        guard let uploader = PackUploader(self) else { return }
        let deadline = ContinuousClock.now + .seconds(120)
        while let usage = bucketStatistics, usage.backlogBytes > 0 || usage.pendingDeletions > 0 {
            try #require(ContinuousClock.now < deadline)
            if try !uploader.step() { usleep(1_000) }
        }
    }
}

/// A thread that uploads as a node's do.
final class BackgroundUploads: Sendable {
    private let isStopped = Atomic(false)
    private let ended = DispatchSemaphore(value: 0)

    init(_ uploader: PackUploader) {
        Thread.detachNewThread { [self] in
            while !isStopped.load(ordering: .relaxed) {
                if (try? uploader.step()) != true { uploader.waitForWork(timeout: .milliseconds(2)) }
            }
            ended.signal()
        }
    }

    func stop() {
        isStopped.store(true, ordering: .relaxed)
        ended.wait()
    }
}
