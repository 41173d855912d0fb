package import APISchema
import CLinux
import Console
import FUSEMount
import FileAPI
import Foundation
import Primitives

/// `volume warm` of a mount point. The mount caches each large file on request. An older one does so when the file is read.
package enum MountWarming {
    private static let operation = "volume warm"

    package static func run(_ text: String, below path: String, within limit: Duration?) async throws -> WarmReport {
        let cancelTimer = limit.map { Interruption.enforce($0, after: $0, operation) }
        defer { cancelTimer?() }
        let point = MountPoint(text)
        guard let reply = try point.request(.sessionStatus, for: operation), case .session(let status) = try await reply.value(operation)
        else {
            throw CommandFailure(operation, point.path, "no volume is mounted there", hint: "see `findmnt -t fuse.atoll`")
        }
        guard let capacity = reply.cacheBytes else {
            throw CommandFailure(operation, point.path, "the mount has no disk cache", hint: "mount it with --cache-size")
        }
        guard let relative = FilePath(path) else { throw CommandFailure.usage(operation, path, "a path cannot contain \"..\"") }
        let progress = ProgressLine("warm \(point.path)", total: nil)
        defer { progress.end() }
        var (report, pending) = (WarmReport(), [point.path + relative.description])
        var buffer = [UInt8](repeating: 0, count: 4 << 20)
        var (root, seen) = (stat(), Set<ino_t>())
        var (cached, refusals) = ([String](), [String]())
        guard stat(point.path, &root) == 0 else { throw readFailure(point.path) }
        while let next = pending.popLast() {
            var found = stat()
            guard lstat(next, &found) == 0 else { throw readFailure(next) }
            if found.st_mode & S_IFMT == S_IFLNK {
                guard let target = try target(of: next), stat(target, &found) == 0, found.st_dev == root.st_dev else {
                    report.brokenLinks += 1
                    continue
                }
                pending.append(target)
                continue
            }
            guard found.st_dev == root.st_dev, seen.insert(found.st_ino).inserted else { continue }
            if found.st_mode & S_IFMT == S_IFDIR { pending += try LocalFiles.names(next, operation).map { next + "/" + $0 } }
            guard found.st_mode & S_IFMT == S_IFREG else { continue }
            if found.st_size > 1 << 20, let refusal = try ask(MountControl.cacheAttribute, of: next) {
                if refusal.isEmpty { cached.append(next) } else { refusals.append(refusal) }
                progress.add(found.st_size)
            } else {
                try readWhole(next, into: &buffer, progress)
            }
            report.files += 1
        }
        refusals += try cached.compactMap { try ask(MountControl.cachedAttribute, of: $0) }.filter { !$0.isEmpty }
        let mount = try MountTold.read(.statistics, point.path, operation, as: MountStatistics.self)
        if case let count = refusals.count, count > 0, mount.passthrough?.active == true {
            let cause = Set(refusals).sorted().joined(separator: "; ")
            throw CommandFailure(
                operation, point.path, "\(count) file\(count == 1 ? "" : "s") could not be cached: \(cause)",
                hint: "the mount still serves them; check --cache-size and the cache's disk, and warm it again")
        }
        if let after = try point.request(.sessionStatus, for: operation), after.uncachedChunks > reply.uncachedChunks {
            refusals.append("the cache's disk is full or slow")
        }
        if !refusals.isEmpty {
            progress.end()
            Terminal.error(
                "warning: the mount could not cache some of this: \(Terminal.escaped(Set(refusals).sorted().joined(separator: "; ")))")
        }
        (report.version, report.bytes, report.cacheBytes) = (status.version.rawValue, progress.done, capacity)
        return report
    }

    /// A mount reports a refused token as EACCES.
    private static func readFailure(_ path: String) -> CommandFailure {
        let isRefused = errno == EACCES
        var failure = LocalFiles.failure("read", path)
        if isRefused { failure.hint += ", and that the mount's token has not expired or been revoked" }
        return failure
    }

    /// The path without links. Nil if the link leads to nothing.
    private static func target(of link: String) throws -> String? {
        guard let resolved = realpath(link, nil) else {
            guard [ENOENT, ENOTDIR, ELOOP, ENAMETOOLONG].contains(errno) else { throw readFailure(link) }
            return nil
        }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// Returns the value of one of `MountControl`'s cache attributes, or nil if the file has to be read instead.
    private static func ask(_ attribute: String, of path: String) throws -> String? {
        // While it is open, the mount keeps the file even if it moves to another version.
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw readFailure(path) }
        defer { close(file) }
        var value = [UInt8](repeating: 0, count: 8_192)
        let count = fgetxattr(file, attribute, &value, value.count)
        guard count < 0 else { return String(decoding: value[..<count], as: UTF8.self) }
        guard errno == ENODATA || errno == EOPNOTSUPP else { throw readFailure(path) }
        return nil
    }

    private static func readWhole(_ path: String, into buffer: inout [UInt8], _ progress: ProgressLine) throws {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw readFailure(path) }
        defer { close(file) }
        // Pages that the kernel has would not reach the mount.
        posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED)
        while case let count = read(file, &buffer, buffer.count), count != 0 {
            if count > 0 { progress.add(count) } else if errno != EINTR { throw readFailure(path) }
        }
    }
}
