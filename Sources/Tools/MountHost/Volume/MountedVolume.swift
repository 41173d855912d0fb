import APIClient
import CLinux
import Console
import FUSEMount
import FileAPI
import Foundation
import LocalCluster
import Primitives

/// The session of a mount whose process is of an earlier version, and takes no requests (`MountPoint.request`). The command pauses that
/// mount and calls its node directly.
struct MountedVolume {
    /// The extended attributes by which such a mount flushes, pauses and resumes.
    private static let (settlingAttribute, lendingAttribute, renewingAttribute) = ("atoll.settled", "atoll.lent", "atoll.renewed")

    let record: MountRecord
    private let point: MountPoint

    /// Nil where it is a name.
    init?(_ text: String, _ operation: String) throws {
        guard text.contains("/") else { return nil }
        point = MountPoint(text)
        guard let record = MountRecord.serving(point) else {
            throw CommandFailure(
                operation, point.path, "no volume is mounted there",
                hint: Self.hint(forUnmounted: text))
        }
        guard record.source.hasPrefix("volume/") else {
            throw CommandFailure(
                operation, point.path, "it is a network file system: it has no commits or versions, and every change is visible immediately"
            )
        }
        self.record = record
    }

    static func hint(forUnmounted text: String) -> String {
        guard FilesystemName(text).kind != .volume else {
            return "this path exists; to name the volume instead, use \(text.dropFirst("volume/".count))"
        }
        return "`atoll mount volume/NAME \(MountPoint(text).path)` mounts one; `findmnt -t fuse.atoll` shows what is mounted"
    }

    /// The node that has the session, with the mount's own token unless --token-file names another.
    func target(_ target: ClientTarget, _ operation: String) throws -> ClientTarget {
        let cluster = target.cluster
        guard cluster.endpoint == nil else { return target }
        let endpoint = ProcessInfo.processInfo.environment["ATOLL_ENDPOINT"]
        if let endpoint, APIAddress.isSecure(endpoint), !APIAddress.isSecure(record.address) {
            throw CommandFailure(
                operation, point.path, "ATOLL_ENDPOINT asks for HTTPS, but this mount uses plain HTTP",
                hint: "remount it, or pass --endpoint \(record.address) to send the token unencrypted")
        }
        let directory = ClusterDirectory(cluster.dataDirectory)
        record.restoreTrust()
        var node = Node(endpoint: record.address, tokenFile: cluster.tokenFile)
        if let file = record.tokenFile, Self.isReadableFile(file) {
            node.tokenFile = cluster.tokenFile ?? file
        } else if LocalFiles.exists(directory.tokenFile), endpoint == nil {
            node.tokenFile = cluster.tokenFile ?? directory.tokenFile
        }
        var target = target
        (target.cluster, target.region) = (node, nil)
        return target
    }

    struct Node: ClusterSelection {
        let endpoint: String?
        var tokenFile: String?
        var dataDirectory: String? { nil }
    }

    /// False for a pipe such as `<(…)`, which only the mount could read.
    static func isReadableFile(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && access(path, R_OK) == 0
    }

    /// The node has what programs wrote there, of files that are still open too. The session may be another node's by then.
    func settled(_ operation: String) throws -> MountedVolume? {
        var refusal = [UInt8](repeating: 0, count: 1_024)
        let length = getxattr(point.path, Self.settlingAttribute, &refusal, refusal.count)
        guard length >= 0 else { throw point.unresponsive(operation) }
        guard length == 0 else {
            throw CommandFailure(operation, point.path, String(decoding: refusal[..<length], as: UTF8.self))
        }
        return try MountedVolume(point.path, operation)
    }

    /// Its programs change nothing until `giveBack`. No path may be looked at meanwhile: one that waits holds the kernel's lock of its directory.
    func borrow() { _ = getxattr(point.path, Self.lendingAttribute, nil, 0) }

    /// Its session may have moved to another version: programs see that from here on, whatever the kernel had kept.
    func giveBack() { _ = getxattr(point.path, Self.renewingAttribute, nil, 0) }

    func session(_ connection: Connection, _ operation: String) throws -> SessionID {
        guard connection.client.address == record.address, let session = record.session(through: record.address) else {
            throw CommandFailure(
                operation, point.path, "its session is on the node at \(record.address), not on \(connection.client.address)",
                hint: "select that node with --endpoint")
        }
        return session
    }
}
