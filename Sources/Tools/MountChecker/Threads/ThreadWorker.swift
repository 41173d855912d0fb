import Foundation
import Primitives
import Synchronization

/// One thread of the threaded check. It draws operations from its seed and checks each result against the model.
final class ThreadWorker {
    enum Operation: String, CaseIterable, Sendable {
        case read, write, append, stat
        case mappedRead = "mapped read"
        case mappedWrite = "mapped write"
        case truncate
        case copy = "copy_file_range"
        case fsync, reopen
        case rename = "replace by rename"
        case replacementStep = "replacement step"
        case replacementRead = "replacement read"

        /// The share of all operations, in thousandths.
        var weight: Int {
            switch self {
            case .read: 380
            case .write: 300
            case .append, .stat, .mappedRead, .reopen: 30
            case .mappedWrite: 50
            case .truncate, .fsync: 25
            case .copy: 15
            case .rename: 2
            case .replacementStep: 60
            case .replacementRead: 23
            }
        }
    }

    private typealias CopyFileRange =
        @convention(c) (Int32, UnsafeMutablePointer<Int>, Int32, UnsafeMutablePointer<Int>, Int, UInt32) -> Int

    /// Swift's Glibc module does not declare `copy_file_range`.
    private static let copyFileRange = unsafeBitCast(dlsym(nil, "copy_file_range"), to: CopyFileRange.self)
    private static let choices = Operation.allCases.flatMap { Array(repeating: $0, count: $0.weight) }
    private static let lengthMax = 2 << 20
    /// Half of all operations go to one file, which changes after this many operations.
    private static let hotPeriod = 250

    private(set) var counts: [Operation: Int] = [:]
    /// Operations that began while another one on the same inode was in flight.
    private(set) var overlapping = 0

    private let workload: ThreadWorkload
    private let table: PatternTable
    private let replaced: [ReplacedFile]
    private var random: SeededGenerator
    private let buffer = UnsafeMutableRawPointer.allocate(byteCount: ThreadWorker.lengthMax, alignment: 16)
    private var pipeEnds: [Int32] = [-1, -1]
    /// A descriptor that only this thread uses.
    private var own: SharedDescriptor?
    private var draft: (file: ReplacedFile, state: ReplacedFile.Draft)?

    init(_ workload: ThreadWorkload, index: Int, seed: UInt64) {
        self.workload = workload
        table = workload.table
        replaced = workload.replacedByThread[index]
        random = SeededGenerator(seed: seed)
    }

    deinit { buffer.deallocate() }

    /// Runs until the workload ends, then closes this thread's descriptors.
    func run() {
        workload.recordingFailure {
            try MountViolation.require(pipe(&pipeEnds), "pipe", "check mount")
            while let number = workload.nextOperation() {
                while !workload.isStopped {
                    let operation = Self.choices[random.below(Self.choices.count)]
                    guard try perform(operation, number) else { continue }
                    counts[operation, default: 0] += 1
                    break
                }
            }
        }
        workload.recordingFailure { try own.take()?.release() }
        workload.recordingFailure { if let draft = draft.take() { try draft.file.finish(draft.state, table) } }
        for end in pipeEnds { close(end) }
    }

    /// Returns false if the operation is impossible now, as after a conflict with a change in flight.
    private func perform(_ operation: Operation, _ number: Int) throws -> Bool {
        let files = workload.shared
        let file = files[random.below(2) == 0 ? number / Self.hotPeriod % files.count : random.below(files.count)]
        switch operation {
        case .read where random.below(16) == 0: return try using(file.open(O_RDONLY), read)
        case .read: return try using(descriptor(of: file), read)
        case .write: return try using(descriptor(of: file), write)
        case .append: return try using(own?.appends == true ? ownDescriptor() : file.open(O_RDWR | O_APPEND), write)
        case .stat: return try using(descriptor(of: file), checkSize)
        case .mappedRead: return try using(descriptor(of: file), readMapped)
        case .mappedWrite: return try using(descriptor(of: file), writeMapped)
        case .truncate: return try using(descriptor(of: file), truncate)
        case .copy:
            return try using(descriptor(of: file)) { target in
                guard random.below(2) == 0 else { return try copy(from: target, to: target) }
                return try using(files[random.below(files.count)].open(O_RDONLY)) { try copy(from: $0, to: target) }
            }
        case .fsync: return try using(descriptor(of: file), synchronize)
        case .reopen where random.below(2) == 0: return try file.closeShared()
        case .reopen:
            try own.take()?.release()
            own = try file.open(random.below(3) == 0 ? O_RDWR | O_APPEND : O_RDWR)
            return true
        case .rename:
            let file = files[random.below(files.count)]
            return try file.replace(with: PatternTable.extent(0..<random.below(file.sizeMax + 1), &random), table)
        case .replacementStep: try advanceReplacement()
        case .replacementRead: try readReplacement()
        }
        return true
    }

    // MARK: Descriptors

    private func ownDescriptor() -> SharedDescriptor? {
        own?.retain()
        return own
    }

    private func descriptor(of file: SharedFile) throws -> SharedDescriptor? {
        if let own, !own.appends, random.below(4) == 0 { return ownDescriptor() }
        return try file.acquire()
    }

    /// Runs `body`, then releases the descriptor.
    private func using(_ descriptor: SharedDescriptor?, _ body: (SharedDescriptor) throws -> Bool) throws -> Bool {
        guard let descriptor else { return false }
        let overlaps = descriptor.inode.activeCount.add(1, ordering: .relaxed).oldValue > 0
        let before = overlapping
        let result = Result { try body(descriptor) }
        let released = Result { try descriptor.release() }
        descriptor.inode.activeCount.subtract(1, ordering: .relaxed)
        let isDone = try result.get()
        try released.get()
        // A copy uses two descriptors and counts once.
        if isDone, overlaps { overlapping = before + 1 }
        return isDone
    }

    // MARK: Ranges

    private func length(upTo limit: Int) -> Int {
        let bound =
            switch random.below(1_000) {
            case 0..<500: 200
            case 500..<950: 5_000
            case 950..<997: 70_000
            default: Self.lengthMax
            }
        return 1 + random.below(min(bound, limit))
    }

    /// Returns a range in `0..<limit`, which must not be empty. Most are near either end of the file, so that operations meet.
    private func range(size: Int, limit: Int) -> Range<Int> {
        let count = length(upTo: limit)
        let offset =
            switch random.below(8) {
            case 0..<2: random.below(min(size, 16_384) + 1)
            case 2..<4: size - random.below(min(size, 16_384) + 1)
            case 4: size + random.below(5_000)
            default: random.below(size + 1)
            }
        let start = min(random.below(4) == 0 ? offset & ~4_095 : offset, limit - count)
        return start..<start + count
    }

    // MARK: Reads

    private func read(_ file: SharedDescriptor) throws -> Bool {
        let range = range(size: file.inode.size, limit: file.inode.sizeMax)
        // Without this, the kernel's page cache would serve almost every read.
        if random.below(4) == 0 { posix_fadvise(file.number, range.lowerBound & ~4_095, range.count + 8_192, POSIX_FADV_DONTNEED) }
        let mark = file.inode.mark()
        let count = try MountViolation.require(pread(file.number, buffer, range.count, range.lowerBound), "pread", file.inode.name)
        try check("pread", range, count: count, of: file.inode, since: mark)
        return true
    }

    private func readMapped(_ file: SharedDescriptor) throws -> Bool {
        let size = file.inode.size
        guard size > 0 else { return false }
        let range = range(size: size, limit: size)
        // A truncation would make the access fault.
        guard let frozen = file.inode.freeze(range) else { return false }
        defer { file.inode.release(frozen.reservation) }
        let mark = file.inode.mark()
        try transfer(range.count, from: file.map() + range.lowerBound, to: buffer, name: file.inode.name)
        try check("mapped read", range, count: range.count, of: file.inode, since: mark)
        return true
    }

    private func check(_ call: String, _ range: Range<Int>, count: Int, of inode: InodeModel, since mark: InodeModel.Mark) throws {
        let data = UnsafeRawBufferPointer(start: buffer, count: count)
        guard let fault = inode.permitted(range, since: mark).fault(in: data, readFrom: range, table) else { return }
        throw MountViolation("\(inode.name): \(call) of \(range.count) bytes at \(range.lowerBound): \(fault)")
    }

    private func checkSize(_ file: SharedDescriptor) throws -> Bool {
        let mark = file.inode.mark()
        var status = stat()
        try MountViolation.require(fstat(file.number, &status), "fstat", file.inode.name)
        let permitted = file.inode.permitted(0..<0, since: mark)
        guard permitted.sizes.contains(status.st_size) else {
            throw MountViolation("\(file.inode.name): fstat reports \(status.st_size) bytes, but the size must be \(permitted.sizeText)")
        }
        return true
    }

    /// Copies to or from a mapping through a pipe. A failed page fault is then EFAULT, where `memcpy` would raise SIGBUS.
    private func transfer(_ count: Int, from source: UnsafeRawPointer, to target: UnsafeMutableRawPointer, name: String) throws {
        for offset in stride(from: 0, to: count, by: 4_096) {
            let length = min(4_096, count - offset)
            guard Foundation.write(pipeEnds[1], source + offset, length) == length,
                Foundation.read(pipeEnds[0], target + offset, length) == length
            else { throw MountViolation("\(name): an access to a mapped page within the file failed, which raises SIGBUS in a program") }
        }
    }

    // MARK: Changes

    private func write(_ file: SharedDescriptor) throws -> Bool {
        var extent = PatternExtent(start: 0, end: 0, shift: 0)
        let limit = file.inode.sizeMax
        let reservation = file.inode.begin { size in
            if file.appends, size == limit { return nil }
            let range = file.appends ? size..<size + length(upTo: limit - size) : range(size: size, limit: limit)
            extent = PatternTable.extent(range, &random)
            return ([extent], max(size, extent.end))
        }
        guard let reservation else { return false }
        try table.write(extent, extent.range, to: file.number, appending: file.appends, name: file.inode.name)
        file.inode.release(reservation)
        return true
    }

    private func writeMapped(_ file: SharedDescriptor) throws -> Bool {
        var extent = PatternExtent(start: 0, end: 0, shift: 0)
        let reservation = file.inode.begin { size in
            guard size > 0 else { return nil }
            extent = PatternTable.extent(range(size: size, limit: size), &random)
            return ([extent], size)
        }
        guard let reservation else { return false }
        let data = table.address(of: extent, at: extent.start)
        try transfer(extent.range.count, from: data, to: file.map() + extent.start, name: file.inode.name)
        file.inode.release(reservation)
        return true
    }

    private func truncate(_ file: SharedDescriptor) throws -> Bool {
        var target = 0
        let limit = file.inode.sizeMax
        let reservation = file.inode.begin { size in
            switch random.below(limit > Self.lengthMax ? 200 : 10) {
            case 0: target = 0
            case 1, 2: target = random.below(limit + 1)
            case let choice: target = choice % 3 == 0 ? min(limit, size + length(upTo: limit)) : max(0, size - length(upTo: limit))
            }
            return target == size ? nil : ([PatternExtent(start: min(target, size), end: max(target, size), shift: 0)], target)
        }
        guard let reservation else { return false }
        try MountViolation.require(ftruncate(file.number, target), "ftruncate", file.inode.name)
        file.inode.release(reservation)
        return true
    }

    private func copy(from source: SharedDescriptor, to target: SharedDescriptor) throws -> Bool {
        let sourceSize = source.inode.size
        guard sourceSize > 0 else { return false }
        let start = range(size: sourceSize, limit: sourceSize).lowerBound
        let count = length(upTo: min(sourceSize - start, target.inode.sizeMax))
        guard let frozen = source.inode.freeze(start..<start + count) else { return false }
        defer { source.inode.release(frozen.reservation) }
        var (from, to) = (start, 0)
        let reservation = target.inode.begin(wholePages: true) { size in
            to = min(range(size: size, limit: target.inode.sizeMax).lowerBound, target.inode.sizeMax - count)
            let distance = to - start
            let moved = frozen.extents.map { PatternExtent(start: $0.start + distance, end: $0.end + distance, shift: $0.shift - distance) }
            return (moved, max(size, to + count))
        }
        guard let reservation else { return false }
        while from < start + count {
            let result = Self.copyFileRange(source.number, &from, target.number, &to, start + count - from, 0)
            guard try MountViolation.require(result, "copy_file_range", target.inode.name) > 0 else {
                throw MountViolation("\(source.inode.name): copy_file_range ended at \(from), but the size is at least \(start + count)")
            }
        }
        target.inode.release(reservation)
        return true
    }

    private func synchronize(_ file: SharedDescriptor) throws -> Bool {
        let mark = file.inode.mark()
        try MountViolation.require(random.below(2) == 0 ? fsync(file.number) : fdatasync(file.number), "fsync", file.inode.name)
        file.inode.synced(mark)
        return true
    }

    // MARK: Replacements

    private func advanceReplacement() throws {
        guard var current = draft.take() else {
            let file = replaced[random.below(replaced.count)]
            draft = (file, try file.begin(&random))
            return
        }
        guard random.below(3) > 0 else { return try current.file.finish(current.state, table) }
        defer { draft = current }
        try current.file.write(&current.state, count: 1 + random.below(current.state.content.end / 2), table)
    }

    /// Reads a file that is replaced by rename, or one of this thread's that it is not writing.
    private func readReplacement() throws {
        let candidates = workload.replacedByThread[random.below(workload.replacedByThread.count)].filter { $0.method == .rename }
        let files = candidates + replaced.filter { $0.method != .rename && $0 !== draft?.file }
        let file = files[random.below(files.count)]
        let floor = file.floor
        let data = try ThreadWorkload.content(of: file.path, name: file.name, sizeMax: ReplacedFile.sizeMax)
        if let fault = file.permitted(since: floor).fault(in: data, table) { throw MountViolation("\(file.name): read: \(fault)") }
    }
}
