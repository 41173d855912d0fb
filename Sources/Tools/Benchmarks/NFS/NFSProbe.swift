import APISchema
import Console
import Foundation
import Primitives

/// Works in a directory through system calls and takes the time of each; blocks its thread. It does the same whoever serves the directory.
package struct NFSProbe: Sendable {
    let root: String
    /// How many files, reads or connections.
    let count: Int
    /// Of the file that is written and read in order.
    let bytes: Int
    /// Tells contents apart, so that no server has stored them before.
    let seed: UInt64
    /// Which of them are done now; nil: all.
    var part: Range<Int>?

    static let block = 4_096
    private static let piece = 1 << 20
    static let filesPerDirectory = 10
    private static let callsInTurn = 100

    /// Runs `measure` in the directories, in turns if there are several, and prints the laps as JSON for `ClientKernel`.
    package static func report(_ measure: NFSMeasure, in directories: [String], count: Int, bytes: Int, seed: UInt64) throws {
        let probes = directories.map { NFSProbe(root: $0, count: count, bytes: bytes, seed: seed) }
        let laps = probes.count == 1 ? [try probes[0].run(measure)] : try inTurns(measure, probes)
        Show.json { $0.object { $0.field("laps", laps) } }
    }

    private var large: String { root + "/large" }
    private func file(_ number: Int) -> String { "\(root)/files/\(number)" }
    private func planted(_ number: Int) -> String { "\(root)/tree/\(number / Self.filesPerDirectory)/\(number)" }

    func run(_ measure: NFSMeasure) throws -> NFSLap {
        switch measure {
        case .write, .writeSynced: return try writeInOrder(isSynced: measure == .writeSynced)
        case .read: return try readInOrder()
        case .random: return try readAtRandom()
        case .create:
            try folder("files")
            return try each { close(try opened(file($0), O_WRONLY | O_CREAT | O_EXCL)) }
        case .stat:
            var status = stat()
            return try each { try check(lstat(file($0), &status), file($0)) }
        case .remove: return try each { try check(unlink(file($0)), file($0)) }
        case .createWriteClose:
            try folder("files")
            let content = BenchInput.random(Self.block, seed: seed).bytes
            return try each { try write(content, $0, to: file($0)) }
        case .openReadClose: return try each { try readWhole(file($0)) }
        case .openAgain: return try each { _ in try readWhole(file(0)) }
        case .settle:
            // Servers give leave to keep a file that is opened again and has been left alone for a while.
            return try each { _ in
                try readWhole(file(0))
                usleep(1_000_000)
            }
        case .rename: return try each { try check(Foundation.rename(planted($0), planted($0) + "-renamed"), planted($0)) }
        case .makeDirectory:
            try folder("folders")
            return try each { try check(mkdir("\(root)/folders/\($0)", 0o755), "\(root)/folders/\($0)") }
        case .plant: return try plant()
        case .walk: return try walk()
        case .connect: return try each { _ in try connect() }
        }
    }

    /// The same in several directories, which take turns every hundred calls: a machine that is shared changes its pace within a second.
    static func inTurns(_ measure: NFSMeasure, _ probes: [NFSProbe]) throws -> [NFSLap] {
        var laps = probes.map { _ in NFSLap() }
        for (turn, first) in stride(from: 0, to: probes.map(\.count).max() ?? 0, by: callsInTurn).enumerated() {
            for place in probes.indices.map({ ($0 + turn) % probes.count }) {
                var probe = probes[place]
                probe.part = first..<first + callsInTurn
                let lap = try probe.run(measure)
                laps[place].seconds += lap.seconds
                laps[place].nanoseconds += lap.nanoseconds
            }
        }
        return laps
    }

    /// The time of each of `count` calls, or of so many, and of all.
    private func each(_ times: Int? = nil, _ body: (Int) throws -> Void) throws -> NFSLap {
        let all = 0..<(times ?? count)
        let numbers = part?.clamped(to: all) ?? all
        var lap = NFSLap()
        lap.nanoseconds.reserveCapacity(numbers.count)
        let began = BenchClock.nanoseconds
        var last = began
        for number in numbers {
            try body(number)
            let now = BenchClock.nanoseconds
            lap.nanoseconds.append(now - last)
            last = now
        }
        lap.seconds = Double(last - began) / 1e9
        return lap
    }

    // MARK: One large file

    private func writeInOrder(isSynced: Bool) throws -> NFSLap {
        let content = BenchInput.random(bytes, seed: seed).bytes
        let open = try opened(large, O_WRONLY | O_CREAT | O_TRUNC)
        defer { close(open) }
        var lap = try each(pieces) { number in
            let (place, length) = (number * Self.piece, min(Self.piece, bytes - number * Self.piece))
            let written = content.withUnsafeBytes { pwrite(open, $0.baseAddress! + place, length, off_t(place)) }
            guard written == length else { throw failure(large) }
            if isSynced { try check(fsync(open), large) }
        }
        let began = BenchClock.nanoseconds
        try check(fsync(open), large)
        lap.seconds += Double(BenchClock.nanoseconds - began) / 1e9
        lap.bytes = bytes
        // Without fsync a call says only how fast the client's own memory is.
        if !isSynced { lap.nanoseconds = [] }
        return lap
    }

    private func readInOrder() throws -> NFSLap {
        var buffer = [UInt8](repeating: 0, count: Self.piece)
        let open = try openedAnew()
        defer { close(open) }
        var lap = try each(pieces) { number in
            let length = min(Self.piece, bytes - number * Self.piece)
            guard pread(open, &buffer, length, off_t(number * Self.piece)) == length else { throw failure(large) }
        }
        lap.bytes = bytes
        return lap
    }

    private var pieces: Int { (bytes + Self.piece - 1) / Self.piece }

    /// The client has no pages of it.
    private func openedAnew() throws -> Int32 {
        let open = try opened(large, O_RDONLY)
        posix_fadvise(open, 0, 0, Int32(POSIX_FADV_DONTNEED))
        return open
    }

    private func readAtRandom() throws -> NFSLap {
        let open = try openedAnew()
        defer { close(open) }
        // No readahead around what is asked for.
        posix_fadvise(open, 0, 0, Int32(POSIX_FADV_RANDOM))
        var chance = SeededGenerator(seed: seed)
        let places = (0..<bytes / Self.block).shuffled(using: &chance).prefix(count)
        var buffer = [UInt8](repeating: 0, count: Self.block)
        return try each(places.count) { number in
            guard pread(open, &buffer, Self.block, off_t(places[number] * Self.block)) == Self.block else { throw failure(large) }
        }
    }

    // MARK: Small files

    /// Each file's content is its own.
    private func write(_ content: [UInt8], _ number: Int, to path: String) throws {
        var content = content
        content.withUnsafeMutableBytes { $0.storeBytes(of: number, as: Int.self) }
        let open = try opened(path, O_WRONLY | O_CREAT | O_EXCL)
        let written = Foundation.write(open, content, content.count)
        guard close(open) == 0, written == content.count else { throw failure(path) }
    }

    private func readWhole(_ path: String) throws {
        var buffer = [UInt8](repeating: 0, count: Self.block)
        let open = try opened(path, O_RDONLY)
        defer { close(open) }
        guard read(open, &buffer, buffer.count) == buffer.count else { throw failure(path) }
    }

    private func plant() throws -> NFSLap {
        try folder("tree")
        let content = BenchInput.random(Self.block, seed: seed).bytes
        return try each { number in
            if number % Self.filesPerDirectory == 0 { try folder("tree/\(number / Self.filesPerDirectory)") }
            try write(content, number, to: planted(number))
        }
    }

    /// One time for all of it.
    private func walk() throws -> NFSLap {
        let began = BenchClock.nanoseconds
        var (seen, waiting) = (0, [root + "/tree"])
        while let directory = waiting.popLast() {
            for name in try LocalFiles.names(directory, "bench nfs: list") {
                var status = stat()
                try check(lstat("\(directory)/\(name)", &status), "\(directory)/\(name)")
                if status.st_mode & S_IFMT == S_IFDIR { waiting.append("\(directory)/\(name)") } else { seen += 1 }
            }
        }
        guard seen == count else { throw CommandFailure("bench nfs", root, "a walk found \(seen) of \(count) files") }
        return NFSLap(seconds: Double(BenchClock.nanoseconds - began) / 1e9)
    }

    // MARK: Calls

    private func connect() throws {
        let file = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard file >= 0 else { throw failure("a socket") }
        defer { close(file) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(ClientKernel.firstPort).bigEndian
        address.sin_addr.s_addr = inet_addr(ClientKernel.serverAddress)
        let result = withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { Foundation.connect(file, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) }
        }
        try check(result, ClientKernel.serverAddress)
    }

    private func folder(_ name: String) throws {
        guard mkdir("\(root)/\(name)", 0o755) == 0 || errno == EEXIST else { throw failure("\(root)/\(name)") }
    }

    private func opened(_ path: String, _ flags: Int32) throws -> Int32 {
        let file = open(path, flags | O_CLOEXEC, 0o644)
        guard file >= 0 else { throw failure(path) }
        return file
    }

    private func check(_ result: Int32, _ path: String) throws { guard result == 0 else { throw failure(path) } }

    private func failure(_ path: String) -> CommandFailure { LocalFiles.failure("bench nfs", path) }
}

/// What one run of the probe took.
struct NFSLap: Sendable, JSONEncodable {
    var seconds = 0.0
    var bytes = 0
    /// Of each call, where they were timed.
    var nanoseconds: [Int64] = []

    var megabytesPerSecond: Double { Double(bytes) / 1e6 / max(seconds, 1e-9) }
    /// The median of single calls; where they were not timed, the mean of so many.
    func milliseconds(of count: Int) -> Double { Latencies(nanoseconds).milliseconds(0.5) ?? seconds * 1e3 / Double(max(1, count)) }
    var perSecond: Double { Double(nanoseconds.count) / max(seconds, 1e-9) }

    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("seconds", seconds)
            $0.field("bytes", bytes)
            $0.key("nanoseconds")
            $0.array { for time in nanoseconds { $0.value(time) } }
        }
    }

    static func parse(_ text: String) throws -> [NFSLap] {
        try JSONParser.parse(Array(text.utf8)).array("laps").map { json in
            NFSLap(
                seconds: try json.real("seconds"), bytes: Int(try json.unsigned("bytes")),
                nanoseconds: try json.array("nanoseconds").map { $0.int64 ?? 0 })
        }
    }
}
