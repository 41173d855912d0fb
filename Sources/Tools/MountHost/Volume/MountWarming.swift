package import APISchema
import CLinux
import Console
import FUSEMount
import FileAPI
import Foundation
import Primitives

/// `volume warm` of a mount point. The mount caches each large file on request.
package enum MountWarming {
    private static let operation = "volume warm"
    /// How often the warming starts again because the mount has moved to another version.
    private static let attempts = 3

    /// A C string, because names need not be UTF-8.
    private typealias Path = [CChar]

    package static func run(_ text: String, below path: String, within limit: Duration?) async throws -> WarmReport {
        let cancelTimer = limit.map { Interruption.enforce($0, after: $0, operation) }
        defer { cancelTimer?() }
        let point = MountPoint(text)
        guard let relative = FilePath(path) else { throw CommandFailure.usage(operation, path, "a path cannot contain \"..\"") }
        for _ in 0..<attempts {
            let before = try await state(of: point)
            guard let capacity = before.reply.cacheBytes else {
                throw CommandFailure(operation, point.path, "the mount has no disk cache", hint: "mount it with --cache-size")
            }
            let result = Result { try warm(Array((point.path + relative.description).utf8CString), in: point) }
            let after = try await state(of: point)
            var isComplete = false
            if case .success(let (_, refusals)) = result { isComplete = refusals.isEmpty }
            // The version of a writable mount also advances with its own commits, which replace no file.
            guard after.version == before.version || isComplete && point.isWritable else { continue }
            var (report, refusals) = try result.get()
            try reportShortfall(&refusals, hasDroppedChunks: after.reply.uncachedChunks > before.reply.uncachedChunks, point)
            (report.version, report.cacheBytes) = (before.version.rawValue, capacity)
            return report
        }
        throw CommandFailure(
            operation, point.path, "the mount keeps moving to other versions",
            hint: "to warm each version of a follower, mount it with --warm")
    }

    private static func state(of point: MountPoint) async throws -> (reply: MountReply, version: VersionID) {
        let reply = try point.request(.sessionStatus, for: operation)
        guard case .session(let status) = try await reply.value(operation) else { throw JSON.invalid("outcome", "is not a status") }
        return (reply, status.version)
    }

    /// Also returns the cause for each file that is not in the cache at the end.
    private static func warm(_ start: Path, in point: MountPoint) throws -> (WarmReport, refusals: [String]) {
        let progress = ProgressLine("warm \(point.path)", total: nil)
        defer { progress.end() }
        var (report, pending) = (WarmReport(), [start])
        var buffer = [UInt8](repeating: 0, count: 4 << 20)
        var (root, seen) = (stat(), Set<ino_t>())
        var (cached, refusals) = ([Path](), [String]())
        guard stat(point.path, &root) == 0 else { throw readFailure(Array(point.path.utf8CString)) }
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
            if found.st_mode & S_IFMT == S_IFDIR { pending += try entries(of: next) }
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
        report.bytes = progress.done
        return (report, refusals)
    }

    /// An error with passthrough, and otherwise a warning.
    private static func reportShortfall(_ refusals: inout [String], hasDroppedChunks: Bool, _ point: MountPoint) throws {
        let mount = try MountTold.read(.statistics, point.path, operation, as: MountStatistics.self)
        if case let count = refusals.count, count > 0, mount.passthrough?.active == true {
            let cause = Set(refusals).sorted().joined(separator: "; ")
            throw CommandFailure(
                operation, point.path, "\(count) file\(count == 1 ? "" : "s") could not be cached: \(cause)",
                hint: "the mount still serves them; check --cache-size and the cache's disk, and warm it again")
        }
        if hasDroppedChunks { refusals.append("the cache's disk is full or slow") }
        guard !refusals.isEmpty else { return }
        Terminal.error(
            "warning: the mount could not cache some of this: \(Terminal.escaped(Set(refusals).sorted().joined(separator: "; ")))")
    }

    /// A mount reports a refused token as EACCES.
    private static func readFailure(_ path: Path) -> CommandFailure {
        let isRefused = errno == EACCES
        var failure = LocalFiles.failure("read", String(decoding: path.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self))
        if isRefused { failure.hint += ", and that the mount's token has not expired or been revoked" }
        return failure
    }

    private static func entries(of directory: Path) throws -> [Path] {
        guard let stream = opendir(directory) else { throw readFailure(directory) }
        defer { closedir(stream) }
        let (slash, dot) = (CChar(UInt8(ascii: "/")), CChar(UInt8(ascii: ".")))
        let prefix: Path = directory.dropLast().last == slash ? directory.dropLast() : directory.dropLast() + [slash]
        var paths: [Path] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else { break }
            let name = copy(UnsafeRawPointer(entry) + MemoryLayout<dirent>.offset(of: \.d_name)!)
            if name != [dot, 0], name != [dot, dot, 0] { paths.append(prefix + name) }
        }
        guard errno == 0 else { throw readFailure(directory) }
        return paths
    }

    private static func copy(_ text: UnsafeRawPointer) -> Path {
        let start = text.assumingMemoryBound(to: CChar.self)
        return Array(UnsafeBufferPointer(start: start, count: Int(strlen(start)) + 1))
    }

    /// The path without links. Nil if the link leads to nothing.
    private static func target(of link: Path) throws -> Path? {
        guard let resolved = realpath(link, nil) else {
            guard [ENOENT, ENOTDIR, ELOOP, ENAMETOOLONG].contains(errno) else { throw readFailure(link) }
            return nil
        }
        defer { free(resolved) }
        return copy(resolved)
    }

    /// Returns the value of one of `MountControl`'s cache attributes, or nil if the file has to be read instead.
    private static func ask(_ attribute: String, of path: Path) throws -> String? {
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

    private static func readWhole(_ path: Path, into buffer: inout [UInt8], _ progress: ProgressLine) throws {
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

extension MountPoint {
    fileprivate var isWritable: Bool {
        var status = statvfs()
        return statvfs(path, &status) == 0 && status.f_flag & UInt(ST_RDONLY) == 0
    }
}
