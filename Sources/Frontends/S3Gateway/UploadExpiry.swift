import APISchema
import FileAPI
import HTTPAPI
import Logging
import NodeAPI
import Primitives

/// Removes abandoned multipart uploads, and the temporary files of a node that crashed, in the file systems that this node leads.
struct UploadExpiry: Sendable {
    let service: any NodeService
    let writer: BucketWriter
    let seconds: Int
    let logger: Logger

    func run() async {
        while (try? await Task.sleep(for: .seconds(min(3_600, seconds)))) != nil {
            let status = await service.status()
            for bucket in status.groups.filter({ $0.leader == status.node }).compactMap(\.filesystem) where !Task.isCancelled {
                do { try await expire(in: bucket) } catch {
                    logger.info("cannot expire S3 uploads", metadata: ["filesystem": "\(bucket)", "error": "\(error)"])
                }
            }
        }
    }

    /// A temporary file gets two hours, because its request may be waiting for replication.
    private func isExpired(_ entry: FileEntry) -> Bool {
        let name = String(decoding: entry.name, as: UTF8.self)
        let age = WallTime.now().seconds - entry.attributes.changed.seconds
        return name.hasPrefix(Change.temporaryPrefix) ? age > 7_200 : Upload.isID(name) && age > seconds
    }

    private func expire(in bucket: FilesystemID) async throws {
        let entries = try await Tree(bucket, service, readOnly: true).closing { try await $0.entries(of: .s3Staging) }
        let changes = entries.filter(isExpired).map { entry in
            Change { tree, _ in try await tree.remove(FilePath.s3Staging.appending(entry.name), recursive: true) }
        }
        guard !changes.isEmpty else { return }
        for result in await writer.apply(changes, to: bucket) { _ = try result.get() }
        logger.info("removed abandoned S3 uploads", metadata: ["filesystem": "\(bucket)", "uploads": "\(changes.count)"])
    }
}
