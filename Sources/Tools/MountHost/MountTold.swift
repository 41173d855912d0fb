import CLinux
import Console
package import FUSEMount
import Foundation

/// What a mount tells of itself, read as an attribute of its root: a file in it the kernel would look up first, and wait for a home region
/// that is away.
package enum MountTold {
    package static func read<Report: Decodable>(_ report: MountReport, _ path: String, _ operation: String, as type: Report.Type) throws
        -> Report
    {
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        var count = -1
        if let (root, names) = place(path) {
            let name = report == .explanation && !names.isEmpty ? "\(report.rawValue)/\(names)" : report.rawValue
            count = getxattr(root, name, &buffer, buffer.count)
        }
        // Behind a symbolic link, or where the path is longer than an attribute's name may be (255 bytes with ours).
        if count < 0 { count = getxattr(path, report.rawValue, &buffer, buffer.count) }
        guard count >= 0 else {
            let isElsewhere = [ENODATA, ENOTSUP].contains(errno)
            throw CommandFailure(
                operation, path, isElsewhere ? "it is not in an Atoll mount" : MountPoint.words,
                hint: isElsewhere ? "`findmnt -t fuse.atoll` shows what is mounted" : "")
        }
        do { return try JSONDecoder().decode(type, from: Data(buffer.prefix(count))) } catch {
            throw CommandFailure(operation, path, "cannot parse the mount's reply", hint: "it may run another version; remount it")
        }
    }

    /// `root` is the mount point itself, so the mount table need not be read.
    package static func cost(at root: String) throws -> MountCost {
        var buffer = [UInt8](repeating: 0, count: 256)
        let count = getxattr(root, MountReport.cost.rawValue, &buffer, buffer.count)
        guard count >= 0 else { throw CommandFailure("read the statistics of", root, MountPoint.words) }
        return try JSONDecoder().decode(MountCost.self, from: Data(buffer.prefix(count)))
    }

    package static func showJSON(_ report: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .prettyPrinted, .withoutEscapingSlashes]
        Terminal.line(String(decoding: try encoder.encode(report), as: UTF8.self))
    }

    /// The mount that a path leads into, and the names from there on, without a look at what is in it. Nil where it leads into none, or by `..`.
    private static func place(_ path: String) -> (root: String, names: String)? {
        let names = LocalFiles.absolute(path).split(separator: "/").filter { $0 != "." }
        guard !names.contains("..") else { return nil }
        for count in 1..<names.count + 1 {
            let point = MountPoint("/" + names.prefix(count).joined(separator: "/"))
            if point.mounted?.isOurs ?? false { return (point.path, names.dropFirst(count).joined(separator: "/")) }
        }
        return nil
    }
}
