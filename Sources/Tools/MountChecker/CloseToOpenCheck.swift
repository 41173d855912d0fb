import Console
import Experiments
import Foundation

/// Checks close-to-open consistency between two mounts of one network file system: each open follows the other mount's close, so it
/// must see that content and size, whatever `BackgroundReader`s do meanwhile.
struct CloseToOpenCheck: Sendable {
    /// Rounds between two checks of the appended lines.
    private static let batchSize = 50
    private static let readers: [BackgroundReader] = [.lister, .lister, .poller, .follower]
    private static let name = "file"

    private let mounts: [String]
    private let seed: UInt64
    private let rounds: Int
    private let stop: StopFlag

    init(_ first: String, _ second: String, seed: UInt64, rounds: Int, stop: StopFlag) {
        mounts = [first, second]
        self.seed = seed
        self.rounds = rounds
        self.stop = stop
    }

    /// Prints the counts, and throws if any read was wrong or any line was lost.
    func run() async throws {
        let folder = "close-to-open-\(getpid())-\(UInt32.random(in: 0 ... .max))"
        let directories: [String] = mounts.map { $0 + "/" + folder }
        guard mkdir(directories[0], 0o755) == 0 else { throw LocalFiles.failure("check mount: mkdir", directories[0]) }
        defer { Self.remove(directories[0]) }
        guard LocalFiles.exists(directories[1]) else {
            throw CommandFailure(
                "check mount", mounts[1], "it does not show a directory created in \(mounts[0])",
                hint: "name two mounts of one network file system")
        }
        var wrong = 0
        var lost = 0
        for first in stride(from: 0, to: rounds, by: Self.batchSize) {
            let batch = first..<min(first + Self.batchSize, rounds)
            wrong += try await Self.withReaders(in: [directories[1]]) { try rewrite(batch, directories) }
            lost += try await Self.withReaders(in: directories) { try append(batch, directories) }
            if Terminal.errorIsTerminal { Terminal.progress("close-to-open: \(batch.upperBound) of \(rounds) rounds") }
        }
        if Terminal.errorIsTerminal { Terminal.errorPart("\r\u{1b}[K") }
        Terminal.line("close-to-open between two mounts: \(wrong) of \(rounds) reads wrong, \(lost) of \(rounds) appended lines lost")
        guard wrong == 0, lost == 0 else {
            throw CommandFailure(
                "check mount", "\(mounts[0]) and \(mounts[1])", "an open did not see the last close on the other mount",
                hint: "mount both again with the current version; if it still fails, report it")
        }
    }

    /// The first mount replaces the content, then the second reads it. Returns the number of wrong reads.
    private func rewrite(_ batch: Range<Int>, _ directories: [String]) throws -> Int {
        var wrong = 0
        for round in batch {
            try stop.check()
            let hash: UInt64 = (seed &+ UInt64(round)) &* 0x9e37_79b9_7f4a_7c15
            let size = Int(hash >> 32) % 20_000 + 1
            let content = [UInt8](repeating: UInt8(round % 255 + 1), count: size)
            try Self.store(content, in: directories[0], flags: O_CREAT | O_TRUNC)
            if try Self.load(in: directories[1]) != content { wrong += 1 }
        }
        return wrong
    }

    /// The mounts append one line each in turn. Returns the number of lines that are missing or out of place.
    private func append(_ batch: Range<Int>, _ directories: [String]) throws -> Int {
        try Self.store([], in: directories[1], flags: O_TRUNC)
        var lines: [[UInt8]] = []
        for round in batch {
            try stop.check()
            let line = Array("line \(1_000_000_000 + round)\n".utf8)
            try Self.store(line, in: directories[lines.count % 2], flags: O_APPEND)
            lines.append(line)
        }
        let content = try Self.load(in: directories[0])
        if content == Array(lines.joined()) { return 0 }
        let newline = UInt8(ascii: "\n")
        let found: Set<[UInt8]> = Set(content.split(separator: newline).map { Array($0) + [newline] })
        return max(1, lines.filter { !found.contains($0) }.count)
    }

    /// Runs `body` while `readers` work in each directory, all on threads of their own.
    private static func withReaders(in directories: [String], _ body: @escaping @Sendable () throws -> Int) async throws -> Int {
        let done = StopFlag()
        return try await withThrowingTaskGroup(of: Void.self, returning: Int.self) { group in
            defer { done.set() }
            for directory in directories {
                for reader in Self.readers {
                    group.addTask { try await Interruptible.thread { reader.run(on: Self.name, in: directory, until: done) } }
                }
            }
            return try await Interruptible.thread(body)
        }
    }

    /// Opens, writes and closes the file.
    private static func store(_ bytes: [UInt8], in directory: String, flags: Int32) throws {
        let path = directory + "/" + name
        let file = open(path, O_WRONLY | O_CLOEXEC | flags, 0o644)
        guard file >= 0 else { throw LocalFiles.failure("open", path) }
        guard Foundation.write(file, bytes, bytes.count) == bytes.count else {
            let failure = LocalFiles.failure("write", path)
            close(file)
            throw failure
        }
        guard close(file) == 0 else { throw LocalFiles.failure("write", path) }
    }

    /// Opens, reads and closes the file.
    private static func load(in directory: String) throws -> [UInt8] { try LocalFiles.read(directory + "/" + name) }

    /// The kernel reports the last close a moment late, and the directory may not be empty until then.
    private static func remove(_ directory: String) {
        unlink(directory + "/" + name)
        let deadline = ContinuousClock.now + .seconds(10)
        while rmdir(directory) != 0, errno == ENOTEMPTY, ContinuousClock.now < deadline { usleep(10_000) }
    }
}
