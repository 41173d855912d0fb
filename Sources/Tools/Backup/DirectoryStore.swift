import Console
import Foundation
import Primitives

/// A backup store in a local directory. Its locks last until the process ends.
struct DirectoryStore: BackupStore {
    private static let marker = StoreMarker.name

    let location: String
    let id: String
    let isBucket = false
    private let operation: String

    /// Opens an existing store.
    init(reading path: String, _ operation: String) throws {
        guard FileStatus(path)?.isDirectory == true else {
            throw CommandFailure(operation, path, "there is no such directory", hint: "name a directory that `atoll backup` wrote")
        }
        guard let bytes = try Self.contents("\(path)/\(Self.marker)") else {
            throw CommandFailure(
                operation, path, "it is not an Atoll backup: \(Self.marker) is missing",
                hint: "name a directory that `atoll backup` wrote; \(StoreMarker.missingHint)")
        }
        location = path
        id = try StoreMarker(bytes, of: path, operation).id
        self.operation = operation
    }

    /// Opens a store as its only writer. A missing or empty directory becomes a new store.
    static func writing(_ path: String, creating new: StoreMarker, _ operation: String) throws -> DirectoryStore {
        try LocalFiles.makeDirectory(path, mode: 0o700)
        let names = try LocalFiles.names(path, operation)
        if names.contains(marker) {
            _ = try DirectoryStore(reading: path, operation)
        } else if !Set(names).isSubset(of: ["lost+found", "lock", "incoming"]) {
            throw CommandFailure(
                operation, path, "it is neither empty nor an Atoll backup",
                hint: "choose a new or empty directory; \(StoreMarker.missingHint)")
        }
        let lock = open("\(path)/lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else { throw LocalFiles.failure("write", path) }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 else {
            guard errno == EWOULDBLOCK else { throw LocalFiles.failure(operation, "\(path)/lock") }
            throw CommandFailure(operation, path, "another backup is writing to it", hint: "wait until that one ends")
        }
        try LocalFiles.makeDirectory("\(path)/incoming", mode: 0o700)
        for name in try LocalFiles.names("\(path)/incoming", operation) where name.hasSuffix(".part") { unlink("\(path)/incoming/\(name)") }
        if !LocalFiles.exists("\(path)/\(marker)") {
            try replace(marker, in: path, with: new.bytes)
            try sync(path)
            // The parent may be unreadable; its entry then becomes durable with the file system's next commit.
            try? sync("\(path)/..")
        }
        return try DirectoryStore(reading: path, operation)
    }

    func lockForRestore(_ backup: UInt64) throws {
        let file = open("\(location)/\(StoreKey.manifest(backup).path)", O_RDONLY | O_CLOEXEC)
        // Some file systems cannot lock a file that is open read-only. That must not prevent a restore.
        guard file >= 0, flock(file, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK else { return }
        throw CommandFailure(operation, location, "another restore of backup \(backup) is running", hint: "wait until that one ends")
    }

    func read(_ key: StoreKey) throws -> [UInt8]? { try Self.contents("\(location)/\(key.path)") }

    func holds(_ digest: Digest, size: UInt64) async throws -> Bool { try await isIntact(digest) }

    func write(_ bytes: [UInt8], to key: StoreKey) throws {
        // A user who has replaced the key may destroy the old one at once.
        if key == .marker || key == .markerCopy {
            try Self.replace(key.path, in: location, with: bytes)
            return try Self.sync(location)
        }
        guard case .manifest = key else { return try Self.replace(key.path, in: location, with: bytes) }
        for folder in ["\(location)/objects", "\(location)/slices"] where LocalFiles.exists(folder) {
            for name in try LocalFiles.names(folder, operation) { try Self.sync("\(folder)/\(name)") }
            try Self.sync(folder)
        }
        try LocalFiles.makeDirectory("\(location)/backups", mode: 0o700)
        try Self.sync(location)
        try Self.replace(key.path, in: location, with: bytes)
        try Self.sync("\(location)/backups")
    }

    func backups() throws -> [UInt64] {
        guard LocalFiles.exists("\(location)/backups") else { return [] }
        return try LocalFiles.names("\(location)/backups", operation).compactMap { UInt32($0) }.map { UInt64($0) }.sorted()
    }

    func contents() throws -> [(key: StoreKey, size: UInt64)] {
        var found: [(key: StoreKey, size: UInt64)] = []
        for top in ["objects", "slices"] where LocalFiles.exists("\(location)/\(top)") {
            for shard in try LocalFiles.names("\(location)/\(top)", operation)
            where FileStatus("\(location)/\(top)/\(shard)")?.isDirectory == true {
                for name in try LocalFiles.names("\(location)/\(top)/\(shard)", operation) {
                    guard let key = StoreKey(path: "\(top)/\(shard)/\(name)"), let status = FileStatus("\(location)/\(key.path)") else {
                        continue
                    }
                    found.append((key, status.size))
                }
            }
        }
        return found
    }

    func delete(_ key: StoreKey) throws {
        guard unlink("\(location)/\(key.path)") == 0 || errno == ENOENT else {
            throw LocalFiles.failure("delete", "\(location)/\(key.path)")
        }
        if case .manifest = key { try Self.sync("\(location)/backups") }
    }

    /// 16 hexadecimal digits.
    static func randomName() -> String { Hex.encode((0..<8).map { _ in UInt8.random(in: .min ... .max) }) }

    private static func contents(_ path: String) throws -> [UInt8]? {
        guard access(path, F_OK) == 0 || errno != ENOENT else { return nil }
        return try LocalFiles.read(path, limit: 1 << 30)
    }

    private static func replace(_ name: String, in root: String, with bytes: [UInt8]) throws {
        let (temporary, path) = ("\(root)/incoming/\(randomName()).part", "\(root)/\(name)")
        let file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw LocalFiles.failure("write", root) }
        defer {
            close(file)
            unlink(temporary)
        }
        var done = 0
        while done < bytes.count {
            let count = bytes.withUnsafeBytes { Foundation.write(file, $0.baseAddress! + done, bytes.count - done) }
            if count > 0 { done += count } else if errno != EINTR { throw LocalFiles.failure("write", root) }
        }
        guard fsync(file) == 0 else { throw LocalFiles.failure("write", root) }
        if rename(temporary, path) == 0 { return }
        try LocalFiles.makeDirectory("\(root)/" + name.split(separator: "/").dropLast().joined(separator: "/"), mode: 0o700)
        guard rename(temporary, path) == 0 else { throw LocalFiles.failure("write", path) }
    }

    private static func sync(_ folder: String) throws {
        let file = open(folder, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw LocalFiles.failure("open", folder) }
        defer { close(file) }
        // EINVAL: the file system cannot sync directories.
        guard fsync(file) == 0 || errno == EINVAL else { throw LocalFiles.failure("write", folder) }
    }
}
