import Experiments
import Foundation
import Primitives
import Synchronization

/// The files of a threaded check, their models, and the threads that change them.
final class ThreadWorkload: Sendable {
    /// Everything that was synced or closed at one time.
    struct Floor: Sendable {
        fileprivate var shared: [SharedFile.Floor]
        fileprivate var replaced: [HistoryLink<ReplacedFile.Generation>]
    }

    /// The check of one file in a copy of the directory.
    struct FileCheck: Sendable {
        var name: String
        var sizeMax: Int
        /// Describes the fault in the file's content, which is nil for a missing file. Returns nil if the content is permitted.
        var fault: @Sendable ([UInt8]?) -> String?
    }

    struct Counts: Sendable {
        var operations: [ThreadWorker.Operation: Int] = [:]
        var overlapping = 0
        var total: Int { operations.values.reduce(0, +) }
    }

    private static let sizes = [12, 300, 5_000, 20_000, 70_000, 300_000, 1_500_000, PatternTable.fileSizeMax]

    let directory: String
    let table: PatternTable
    let shared: [SharedFile]
    let replacedByThread: [[ReplacedFile]]
    let commits: CommitCounter
    /// Suspends the threads between operations.
    let isPaused = Atomic(false)

    private let threadSeeds: [UInt64]
    private let operations: Int
    private let stop: StopFlag
    private let started = Atomic(0)
    private let firstFailure = Mutex<(any Error)?>(nil)
    private let counts = Mutex(Counts())

    /// Creates the files in `directory`, which must be empty.
    init(in directory: String, seed: UInt64, threads: Int, operations: Int, stop: StopFlag) throws {
        var random = SeededGenerator(seed: seed)
        let (table, commits) = (PatternTable(seed: random.next()), CommitCounter())
        self.directory = directory
        self.table = table
        self.commits = commits
        self.operations = operations
        self.stop = stop
        shared = try Self.sizes.map { try SharedFile(name: "shared-\($0)", in: directory, sizeMax: $0, table, &random) }
        replacedByThread = try (0..<threads).map { thread in
            try ReplacedFile.Method.allCases.map { method in
                let file = ReplacedFile(name: "replaced-\(thread)-\(method.rawValue)", in: directory, method: method, commits: commits)
                try file.finish(file.begin(&random), table)
                return file
            }
        }
        threadSeeds = (0..<threads).map { _ in random.next() }
    }

    // MARK: Running

    var failure: (any Error)? { firstFailure.withLock { $0 } }
    var isStopped: Bool { failure != nil || (try? stop.check()) == nil }
    var progress: Int { min(operations, started.load(ordering: .relaxed)) }

    /// Stops the workload. Only the first failure is kept, because later ones may be its consequences.
    func fail(_ error: any Error) { firstFailure.withLock { if $0 == nil { $0 = error } } }

    func recordingFailure(_ body: () throws -> Void) {
        do { try body() } catch { fail(error) }
    }

    /// Returns the number of the next operation, or nil at the end.
    func nextOperation() -> Int? {
        while isPaused.load(ordering: .relaxed), !isStopped { usleep(10_000) }
        let number = started.add(1, ordering: .relaxed).oldValue
        return number < operations && !isStopped ? number : nil
    }

    /// Blocks until all operations have run, or the workload has stopped, and every file is closed.
    ///
    /// The threads get a descriptor table of their own. Otherwise each child process would inherit their descriptors and close them
    /// on `exec`, and a FUSE mount would see closes that the model does not.
    func run() -> Counts {
        Self.runThreads(1) { [self] _ in
            recordingFailure {
                try Self.unshareDescriptors()
                Self.runThreads(threadSeeds.count) { [self] index in
                    let worker = ThreadWorker(self, index: index, seed: threadSeeds[index])
                    worker.run()
                    let (done, overlapping) = (worker.counts, worker.overlapping)
                    counts.withLock { counts in
                        counts.operations.merge(done, uniquingKeysWith: +)
                        counts.overlapping += overlapping
                    }
                }
                for file in shared { recordingFailure { try file.closeShared() } }
            }
        }
        return counts.withLock { $0 }
    }

    /// New threads share the descriptor table of their creator. For that reason `body` must not start tasks or use dispatch queues.
    private static func runThreads(_ count: Int, _ body: @escaping @Sendable (Int) -> Void) {
        let finished = DispatchSemaphore(value: 0)
        for index in 0..<count {
            let thread = Thread {
                body(index)
                finished.signal()
            }
            thread.stackSize = 8 << 20
            thread.start()
        }
        for _ in 0..<count { finished.wait() }
    }

    /// Leaves the calling thread with a private table that holds only the standard descriptors.
    private static func unshareDescriptors() throws {
        typealias CloseRange = @convention(c) (UInt32, UInt32, Int32) -> Int32
        let closeRangeUnshare: Int32 = 2
        guard let symbol = dlsym(nil, "close_range"), unsafeBitCast(symbol, to: CloseRange.self)(3, .max, closeRangeUnshare) == 0 else {
            throw UnsupportedKernel()
        }
    }

    struct UnsupportedKernel: Error {}

    // MARK: Checking copies

    var floor: Floor { Floor(shared: shared.map(\.floor), replaced: replacedByThread.joined().map(\.floor)) }

    /// Returns the checks for a copy of the directory that was taken between `floor` and now.
    func checks(since floor: Floor) -> [FileCheck] {
        let table = table
        let first = zip(shared, floor.shared).map { file, floor in
            let inodes = file.permitted(since: floor)
            return FileCheck(name: file.name, sizeMax: file.sizeMax) { Self.fault(in: $0, inodes, table) }
        }
        let second = zip(replacedByThread.joined(), floor.replaced).map { file, floor in
            let permitted = file.permitted(since: floor)
            return FileCheck(name: file.name, sizeMax: ReplacedFile.sizeMax) { permitted.fault(in: $0, table) }
        }
        return first + second
    }

    private static func fault(in data: [UInt8]?, _ inodes: [PermittedContent], _ table: PatternTable) -> String? {
        guard let data else { return "the file is missing" }
        var faults: [String] = []
        for inode in inodes {
            guard let fault = data.withUnsafeBytes({ inode.fault(in: $0, readFrom: 0..<Int.max, table) }) else { return nil }
            faults.append(fault)
        }
        return faults.joined(separator: "; as the next file of that name: ")
    }

    /// Reads a whole file past the page cache, up to one byte beyond `sizeMax`. Returns nil if it does not exist.
    static func content(of path: String, name: String, sizeMax: Int) throws -> [UInt8]? {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0, errno == ENOENT { return nil }
        try MountViolation.require(descriptor, "open", name)
        defer { close(descriptor) }
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
        return try [UInt8](unsafeUninitializedCapacity: sizeMax + 1) { buffer, count in
            while count <= sizeMax {
                let length = try MountViolation.require(read(descriptor, buffer.baseAddress! + count, sizeMax + 1 - count), "read", name)
                if length == 0 { break }
                count += length
            }
        }
    }
}
