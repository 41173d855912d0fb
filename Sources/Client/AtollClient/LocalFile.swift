import FileAPI
import Foundation

/// A file on this machine, read or written sequentially. Its I/O runs on a dispatch queue, so that a slow disk blocks no task.
final class LocalFile: Sendable {
    private let descriptor: Int32
    private let path: String
    private let queue = DispatchQueue(label: "atoll.client.file")

    convenience init(reading path: String) throws { try self.init(path, O_RDONLY) }
    convenience init(creating path: String) throws { try self.init(path, O_WRONLY | O_CREAT | O_EXCL) }

    private init(_ path: String, _ flags: Int32) throws {
        // O_NONBLOCK keeps a FIFO without a writer from blocking for ever; the type check then rejects it.
        let descriptor = open(path, flags | O_CLOEXEC | O_NONBLOCK, 0o666)
        guard descriptor >= 0 else { throw Self.failure(errno, path) }
        self.descriptor = descriptor
        self.path = path
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw Self.failure(errno, path) }
        let type = status.st_mode & S_IFMT
        guard type != S_IFDIR else { throw Self.failure(EISDIR, path) }
        guard type == S_IFREG else { throw FileFailure(.invalid, "local file \(path) is not a regular file") }
    }

    deinit { close(descriptor) }

    static func path(of url: URL) throws -> String {
        guard url.isFileURL else { throw FileFailure(.invalid, "\(url) is not a file URL") }
        return url.path
    }

    /// Returns no bytes at the end of the file.
    func read(upTo count: Int) async throws -> [UInt8] {
        try await onQueue { [self] in
            try [UInt8](unsafeUninitializedCapacity: count) { buffer, length in
                length = try checked { Glibc.read(descriptor, buffer.baseAddress, count) }
            }
        }
    }

    func write(_ bytes: some Sendable & ContiguousBytes) async throws {
        try await onQueue { [self] in
            try bytes.withUnsafeBytes { bytes in
                var done = 0
                while done < bytes.count { done += try checked { Glibc.write(descriptor, bytes.baseAddress! + done, bytes.count - done) } }
            }
        }
    }

    /// Syncs the file first, so that a crash cannot leave `destination` incomplete.
    func move(to destination: String) async throws {
        try await onQueue { [self] in
            _ = try checked { Int(fsync(descriptor)) }
            guard rename(path, destination) == 0 else { throw Self.failure(errno, destination) }
        }
    }

    func remove() { unlink(path) }

    private func onQueue<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
        try await withCheckedThrowingContinuation { done in queue.async { done.resume(with: Result { try body() }) } }
    }

    private func checked(_ call: () -> Int) throws -> Int {
        while true {
            let result = call()
            if result >= 0 { return result }
            guard errno == EINTR else { throw Self.failure(errno, path) }
        }
    }

    /// The raw values of the API's codes are Linux's error numbers.
    private static func failure(_ number: Int32, _ path: String) -> FileFailure {
        FileFailure(FileFailure.Code(rawValue: UInt32(number)) ?? .ioError, "local file \(path): \(String(cString: strerror(number)))")
    }
}
