import CLinux
import Console
import Experiments
import Foundation
import Primitives

/// Measures a directory through system calls; blocks its thread. It does the same wherever the directory is.
struct MountProbe: Sendable {
    let root: String
    /// Of the file that is read, and of the one that is written.
    let bytes: Int
    /// How long something that is done again and again goes on, in nanoseconds.
    var bound: Int64 = 1_000_000_000
    let stop: StopFlag

    private static let block = 4_096
    private static let piece = 1 << 20
    private static let filesLimit = 1_000

    private var file: String { root + "/read" }

    /// The file that is read.
    func prepare() throws { try write(file, BenchInput.random(bytes).bytes) }

    /// The same where it is longer than what memory holds.
    func prepareStream() throws {
        let open = try opened(file, O_WRONLY | O_CREAT | O_TRUNC)
        defer { close(open) }
        var place = 0
        while place < bytes {
            try stop.check()
            let piece = BenchInput.random(min(Self.piece, bytes - place), seed: UInt64(place + 1)).bytes
            guard pwrite(open, piece, piece.count, off_t(place)) == piece.count else {
                throw LocalFiles.failure("bench mount: write", file)
            }
            place += piece.count
        }
        guard fsync(open) == 0 else { throw LocalFiles.failure("bench mount: sync", file) }
    }

    /// In the measure's unit; `seed` tells rounds apart, so that none finds what another has stored.
    func run(_ measure: MountMeasure, seed: UInt64) throws -> Double {
        try stop.check()
        switch measure {
        case .statKnown: return try stats { lstat(file, $1) }
        case .statAsked: return try stats { open, _ in atoll_stat_anew(open) }
        case .randomKnown, .randomAsked: return try randomReads(asks: measure == .randomAsked, seed)
        case .orderlyKnown, .orderlyAsked: return try orderlyReads(asks: measure == .orderlyAsked)
        case .write:
            let path = "\(root)/written-\(seed)"
            let content = BenchInput.random(bytes, seed: seed).bytes
            defer { unlink(path) }
            let lap = try Lap.measure { try write(path, content) }
            return Double(bytes) / 1e6 / lap.wallSeconds
        case .create, .createDurable: return try creations(isDurable: measure == .createDurable, seed)
        }
    }

    /// All of the file, once and in order: seconds from before it was opened until the first `marks` bytes were there, and all of them.
    func readOnce(marks: [Int]) throws -> (marks: [Double], all: Double) {
        let began = BenchClock.nanoseconds
        func seconds() -> Double { Double(max(1, BenchClock.nanoseconds - began)) / 1e9 }
        let open = try opened(file, O_RDONLY)
        defer { close(open) }
        var buffer = [UInt8](repeating: 0, count: Self.piece)
        var times: [Double] = []
        var place = 0
        while place < bytes {
            try stop.check()
            let count = pread(open, &buffer, Self.piece, off_t(place))
            guard count > 0 else { throw LocalFiles.failure("bench mount: read", file) }
            place += count
            while times.count < marks.count, place >= marks[times.count] { times.append(seconds()) }
        }
        return (times, seconds())
    }

    // MARK: What is done

    /// Of the median: one that waits for a core says nothing.
    private func stats(_ call: (Int32, UnsafeMutablePointer<stat>) -> Int32) throws -> Double {
        let open = try opened(file, O_RDONLY)
        defer { close(open) }
        var status = stat()
        var times: [Int64] = []
        let end = BenchClock.nanoseconds + bound / 2
        while times.count < 100_000 {
            let began = BenchClock.nanoseconds
            guard began < end else { break }
            guard call(open, &status) == 0 else { throw LocalFiles.failure("bench mount: stat", file) }
            times.append(BenchClock.nanoseconds - began)
        }
        return 1_000 / max(1e-6, Latencies(times).milliseconds(0.5) ?? 0)
    }

    private func randomReads(asks: Bool, _ seed: UInt64) throws -> Double {
        let open = try opened(file, O_RDONLY)
        defer { close(open) }
        try know(open, asks: asks)
        // No readahead around what is asked for.
        posix_fadvise(open, 0, 0, Int32(POSIX_FADV_RANDOM))
        var chance = SeededGenerator(seed: seed)
        let places = (0..<bytes / Self.block).shuffled(using: &chance)
        var buffer = [UInt8](repeating: 0, count: Self.block)
        let began = BenchClock.nanoseconds
        var done = 0
        for place in places {
            guard BenchClock.nanoseconds < began + bound else { break }
            guard pread(open, &buffer, Self.block, off_t(place * Self.block)) == Self.block else {
                throw LocalFiles.failure("bench mount: read", file)
            }
            done += 1
        }
        return Double(done) * 1e9 / Double(max(1, BenchClock.nanoseconds - began))
    }

    private func orderlyReads(asks: Bool) throws -> Double {
        let open = try opened(file, O_RDONLY)
        defer { close(open) }
        try know(open, asks: asks)
        let began = BenchClock.nanoseconds
        let count = try readAll(open)
        return Double(count) * 1e3 / Double(max(1, BenchClock.nanoseconds - began))
    }

    /// The kernel has all of the file, or nothing of it.
    private func know(_ open: Int32, asks: Bool) throws {
        if asks {
            posix_fadvise(open, 0, 0, Int32(POSIX_FADV_DONTNEED))
        } else {
            _ = try readAll(open)
        }
    }

    /// Bytes from the beginning to the end.
    private func readAll(_ open: Int32) throws -> Int {
        var buffer = [UInt8](repeating: 0, count: Self.piece)
        var place = 0
        while true {
            let count = pread(open, &buffer, Self.piece, off_t(place))
            guard count >= 0 else { throw LocalFiles.failure("bench mount: read", file) }
            if count == 0 { return place }
            place += count
        }
    }

    private func write(_ path: String, _ content: [UInt8]) throws {
        let open = try opened(path, O_WRONLY | O_CREAT | O_TRUNC)
        defer { close(open) }
        var place = 0
        while place < content.count {
            try stop.check()
            let count = content.withUnsafeBytes { pwrite(open, $0.baseAddress! + place, min(Self.piece, $0.count - place), off_t(place)) }
            guard count > 0 else { throw LocalFiles.failure("bench mount: write", path) }
            place += count
        }
        guard fsync(open) == 0 else { throw LocalFiles.failure("bench mount: sync", path) }
    }

    private func creations(isDurable: Bool, _ seed: UInt64) throws -> Double {
        let folder = "\(root)/made-\(isDurable ? "durable-" : "")\(seed)"
        guard mkdir(folder, 0o755) == 0 else { throw LocalFiles.failure("bench mount: mkdir", folder) }
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let directory = try opened(folder, O_RDONLY)
        defer { close(directory) }
        let began = BenchClock.nanoseconds
        var made = 0
        while made < Self.filesLimit, BenchClock.nanoseconds < began + bound {
            let open = try opened("\(folder)/\(made)", O_WRONLY | O_CREAT | O_EXCL)
            if isDurable, fsync(open) != 0 || fsync(directory) != 0 { throw LocalFiles.failure("bench mount: sync", folder) }
            close(open)
            made += 1
        }
        return Double(made) * 1e9 / Double(max(1, BenchClock.nanoseconds - began))
    }

    private func opened(_ path: String, _ flags: Int32) throws -> Int32 {
        let file = open(path, flags | O_CLOEXEC, 0o644)
        guard file >= 0 else { throw LocalFiles.failure("bench mount: open", path) }
        return file
    }
}
