import CLinux
import FileAPI
import Foundation
import Simulation

/// The calls of a history as a program makes them, by system calls below a directory. What it holds open belongs to this process.
struct DirectoryCalls {
    /// Names that a mount gives to files that were removed while they are open (docs/guides/mounts.md).
    static let hiddenPrefix = ".atoll-open-"

    /// Of the history at hand; its absolute paths and targets begin there.
    private var root = ""
    private var held: [Int: Int32] = [:]

    private struct Refused: Error {}

    mutating func perform(_ kind: POSIXCall.Kind, in root: String) -> POSIXAnswer {
        self.root = root
        do { return try execute(kind) } catch {
            let number = errno
            return .failed(FileFailure.Code(rawValue: UInt32(number)) ?? .ioError)
        }
    }

    mutating func releaseAll() {
        for file in held.values { close(file) }
        held = [:]
    }

    private func at(_ path: String) -> String { path == "/" ? root : root + path }

    @discardableResult
    private func check<Number: BinaryInteger>(_ result: Number) throws -> Int {
        guard result >= 0 else { throw Refused() }
        return Int(result)
    }

    /// errno stays that of `body`, unless only the close failed.
    private func with<Result>(_ path: String, _ flags: Int32, _ body: (Int32) throws -> Result) throws -> Result {
        let file = Int32(try check(open(at(path), flags | O_CLOEXEC, 0o644)))
        do {
            let result = try body(file)
            try check(close(file))
            return result
        } catch {
            let number = errno
            close(file)
            errno = number
            throw error
        }
    }

    private mutating func execute(_ kind: POSIXCall.Kind) throws -> POSIXAnswer {
        switch kind {
        case .create(let path, let exclusive): try with(path, O_RDWR | O_CREAT | (exclusive ? O_EXCL : 0)) { _ in }
        case .write(let path, let offset, let length, let tag):
            try with(path, O_WRONLY | (offset == nil ? O_APPEND : 0)) { try write($0, offset, POSIXCall.bytes(tag, length)) }
        case .read(let path): return .bytes(try with(path, O_RDONLY) { try content($0) })
        case .truncate(let path, let size): try check(Foundation.truncate(at(path), off_t(size)))
        case .makeDirectory(let path): try check(mkdir(at(path), 0o755))
        case .remove(let path):
            var status = stat()
            try check(lstat(at(path), &status))
            try check(status.st_mode & S_IFMT == S_IFDIR ? rmdir(at(path)) : unlink(at(path)))
        case .rename(let from, let to, let noReplace):
            try check(noReplace ? atoll_rename(at(from), at(to), 1) : Foundation.rename(at(from), at(to)))
        case .link(let old, let new): try check(Foundation.link(at(old), at(new)))
        case .symlink(let target, let path): try check(Foundation.symlink(target.hasPrefix("/") ? root + target : target, at(path)))
        case .readLink(let path): return .bytes(withoutRoot(try target(at(path))))
        case .stat(let path, let follow): return try attributes(at(path), follow: follow)
        case .list(let path): return .names(try names(at(path)).filter { !$0.hasPrefix(Self.hiddenPrefix) }.sorted())
        case .setMode(let path, let mode): try check(chmod(at(path), mode))
        case .setModified(let path, let time):
            // UTIME_OMIT leaves the time of access alone.
            let times = [
                timespec(tv_sec: 0, tv_nsec: (1 << 30) - 2),
                timespec(tv_sec: Int(time / 1_000_000_000), tv_nsec: Int(time % 1_000_000_000)),
            ]
            try check(utimensat(AT_FDCWD, at(path), times, 0))
        case .setXattr, .getXattr, .removeXattr, .listXattrs: return try attribute(kind)
        case .hold, .readHeld, .writeHeld, .release: return try heldFile(kind)
        case .readMapped, .writeMapped, .punch, .allocate: return try range(kind)
        }
        return .done
    }

    private func attribute(_ kind: POSIXCall.Kind) throws -> POSIXAnswer {
        var buffer = [UInt8](repeating: 0, count: 4_096)
        switch kind {
        case .setXattr(let path, let name, let tag):
            let value = POSIXCall.bytes(tag, 9)
            try check(setxattr(at(path), name, value, value.count, 0))
        case .getXattr(let path, let name):
            let count = try check(getxattr(at(path), name, &buffer, buffer.count))
            return .bytes(Array(buffer.prefix(count)))
        case .removeXattr(let path, let name): try check(removexattr(at(path), name))
        case .listXattrs(let path):
            let count = try buffer.withUnsafeMutableBytes { room in
                try check(listxattr(at(path), room.baseAddress?.assumingMemoryBound(to: CChar.self), room.count))
            }
            let names = buffer.prefix(count).split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
            return .names(names.filter { $0.hasPrefix("user.") }.sorted())
        default: break
        }
        return .done
    }

    private mutating func heldFile(_ kind: POSIXCall.Kind) throws -> POSIXAnswer {
        switch kind {
        case .hold(let path, let slot): held[slot] = Int32(try check(open(at(path), O_RDWR | O_CLOEXEC)))
        case .readHeld(let slot): return .bytes(try content(held[slot] ?? -1))
        case .writeHeld(let slot, let offset, let length, let tag): try write(held[slot] ?? -1, offset, POSIXCall.bytes(tag, length))
        case .release(let slot): try check(close(held.removeValue(forKey: slot) ?? -1))
        default: break
        }
        return .done
    }

    // MARK: Content

    private func write(_ file: Int32, _ offset: Int?, _ bytes: [UInt8]) throws {
        let count = try check(offset.map { pwrite(file, bytes, bytes.count, off_t($0)) } ?? Foundation.write(file, bytes, bytes.count))
        guard count == bytes.count else {
            errno = EIO
            throw Refused()
        }
    }

    private func content(_ file: Int32) throws -> [UInt8] {
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 5_000)
        while true {
            let count = try check(pread(file, &buffer, buffer.count, off_t(bytes.count)))
            if count == 0 { return bytes }
            bytes += buffer.prefix(count)
        }
    }

    private func size(_ file: Int32) throws -> Int {
        var status = stat()
        try check(fstat(file, &status))
        return Int(status.st_size)
    }

    private func range(_ kind: POSIXCall.Kind) throws -> POSIXAnswer {
        switch kind {
        case .readMapped(let path):
            return .bytes(try with(path, O_RDONLY) { file in try mapped(file, PROT_READ) { Array($0) } ?? [] })
        case .writeMapped(let path, let offset, let length, let tag):
            try with(path, O_RDWR) { file in
                _ = try mapped(file, PROT_READ | PROT_WRITE) { room in
                    let bytes = POSIXCall.bytes(tag, length).prefix(max(0, room.count - offset))
                    if !bytes.isEmpty { UnsafeMutableRawBufferPointer(rebasing: room[offset...]).copyBytes(from: bytes) }
                    // Written now: later it would overtake a time that is set.
                    try check(msync(room.baseAddress, room.count, Int32(MS_SYNC)))
                }
            }
        case .punch(let path, let offset, let length):
            let (keepSize, punch): (Int32, Int32) = (1, 2)
            try with(path, O_RDWR) { file in
                try check(atoll_fallocate(file, keepSize | punch, Int64(offset), Int64(length)))
                try checkHoles(file)
            }
        case .allocate(let path, let offset, let length, let keepsSize):
            try with(path, O_RDWR) { file in
                try check(atoll_fallocate(file, keepsSize ? 1 : 0, Int64(offset), Int64(length)))
                try checkHoles(file)
            }
        default: break
        }
        return .done
    }

    /// The whole file in memory; nil of an empty one, which can not be mapped.
    private func mapped<Result>(_ file: Int32, _ protection: Int32, _ body: (UnsafeMutableRawBufferPointer) throws -> Result) throws
        -> Result?
    {
        let size = try size(file)
        guard size > 0 else {
            // A directory that was opened for reading has a size of its own, or none.
            var byte: UInt8 = 0
            try check(pread(file, &byte, 1, 0))
            return nil
        }
        guard let map = mmap(nil, size, protection, MAP_SHARED, file, 0), map != MAP_FAILED else {
            // mmap(2) says ENODEV of a directory, and read(2) what it is.
            let number = errno
            var byte: UInt8 = 0
            try check(pread(file, &byte, 1, 0))
            errno = number
            throw Refused()
        }
        defer { munmap(map, size) }
        return try body(UnsafeMutableRawBufferPointer(start: map, count: size))
    }

    /// What lseek(2) calls a hole reads as zeros.
    private func checkHoles(_ file: Int32) throws {
        let (seekData, seekHole): (Int32, Int32) = (3, 4)
        let bytes = try content(file)
        var place = 0
        while place < bytes.count {
            let hole = Int(lseek(file, off_t(place), seekHole))
            guard hole >= 0, hole < bytes.count else { return }
            let next = Int(lseek(file, off_t(hole), seekData))
            let end = next < 0 ? bytes.count : min(next, bytes.count)
            guard end > hole, bytes[hole..<end].allSatisfy({ $0 == 0 }) else {
                errno = EILSEQ
                throw Refused()
            }
            place = end
        }
    }

    // MARK: Names

    private func target(_ path: String) throws -> [UInt8] {
        var buffer = [CChar](repeating: 0, count: 8_192)
        let count = try check(Foundation.readlink(path, &buffer, buffer.count))
        return buffer.prefix(count).map { UInt8(bitPattern: $0) }
    }

    private func withoutRoot(_ target: [UInt8]) -> [UInt8] {
        target.starts(with: root.utf8) ? Array(target.dropFirst(root.utf8.count)) : target
    }

    private func names(_ path: String) throws -> [String] {
        guard let stream = opendir(path) else { throw Refused() }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
            if name != ".", name != ".." { names.append(name) }
        }
        return names
    }

    private func attributes(_ path: String, follow: Bool) throws -> POSIXAnswer {
        var status = stat()
        try check(follow ? stat(path, &status) : lstat(path, &status))
        let type: FileType
        var size: Int? = Int(status.st_size)
        switch status.st_mode & S_IFMT {
        case S_IFDIR: (type, size) = (.directory, nil)
        case S_IFLNK: (type, size) = (.symlink, withoutRoot(try target(path)).count)
        default: type = .file
        }
        let modified = Int64(status.st_mtim.tv_sec) * 1_000_000_000 + Int64(status.st_mtim.tv_nsec)
        return .attributes(
            POSIXAnswer.Attributes(
                type: type, mode: status.st_mode & 0o7777, links: UInt32(status.st_nlink), size: size, modified: modified))
    }
}
