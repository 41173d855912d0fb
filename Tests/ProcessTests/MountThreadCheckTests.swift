import Experiments
import Foundation
import Primitives
import Synchronization
import TestSupport
import Testing

@testable import MountChecker

private func withFolder<Value>(_ body: (URL) async throws -> Value) async throws -> Value {
    let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-threads-\(UInt64.random(in: 0 ... .max))")
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: folder) }
    return try await body(folder)
}

extension Processes {
    /// `atoll check mount --threads`. `ATOLL_THREAD_OPERATIONS` and `ATOLL_THREAD_SEED` select longer or other runs on mounts.
    @Suite(.serialized) struct MountThreadCheckTests {
        private static let operations = Tier.count("ATOLL_THREAD_OPERATIONS", quick: 1_000, long: 2_000)
        private static let seed = ProcessInfo.processInfo.environment["ATOLL_THREAD_SEED"] ?? "1"

        @Test func aLocalDirectoryPasses() async throws {
            try await withFolder { folder in
                let result = LocalCluster.run(["check", "mount", "--threads", "4", "--operations", "5000", folder.path])
                #expect(result.status == 0 && result.output.contains("5000 operations in 4 threads"), "\(result)")
                let left = try FileManager.default.contentsOfDirectory(atPath: folder.path)
                #expect(left.isEmpty)
            }
        }

        @Test(
            .enabled(if: LiveMount.obstacle.isEmpty, "cannot mount here: \(LiveMount.obstacle)"),
            arguments: Tier.cases([["--kind", "volume", "--faults", "1"], ["--kind", "nfs"], ["--kind", "volume"]], quick: 2))
        func aMountPasses(options: [String]) async throws {
            try await withFolder { folder in
                let words = ["check", "mount", "--threads", "4", "--operations", "\(Self.operations)", "--seed", Self.seed]
                let result = LocalCluster.run(words + options + ["--scratch", folder.path], limit: Double(180 + Self.operations / 20))
                #expect(result.status == 0 && result.output.contains("all matching the model"), "\(result)")
                #expect(result.output.contains("checked from another region") == options.contains("volume"), "\(result)")
                #expect(result.output.contains(" injected") == options.contains("--faults"), "\(result)")
                let left = try FileManager.default.contentsOfDirectory(atPath: folder.path)
                #expect(left.isEmpty)
            }
        }

        @Test(arguments: [["--threads", "0"], ["--threads", "2", "--parallel", "1"], ["--threads", "2", "first", "second"]])
        func invalidOptionsAreRefused(options: [String]) {
            let result = LocalCluster.run(["check", "mount"] + options)
            #expect(result.status == 2 && result.errors.contains("--threads"), "\(result)")
        }

        /// Starts an endless check, and passes it to `body` with the path of one shared file.
        private func withRunningCheck(_ body: (RunningCommand, String) async throws -> Void) async throws {
            try await withFolder { folder in
                let root = folder.appendingPathComponent("root").path
                try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
                let words = ["check", "mount", "--threads", "3", "--seed", "7", "--operations", "1000000000", root]
                let command = try RunningCommand(words, cluster: root, in: folder)
                func names() -> [String] { (try? FileManager.default.contentsOfDirectory(atPath: root)) ?? [] }
                let hasStarted = await LocalCluster.eventually { names().contains { access("\(root)/\($0)/replaced-2-unlink", F_OK) == 0 } }
                try #require(hasStarted, "\(command.output)")
                try await body(command, "\(root)/\(names()[0])/shared-5000")
                #expect(names().isEmpty)
            }
        }

        @Test func foreignBytesAreReported() async throws {
            try await withRunningCheck { command, path in
                let hasEnded = await LocalCluster.eventually {
                    let descriptor = open(path, O_WRONLY | O_CLOEXEC)
                    if descriptor >= 0 {
                        _ = pwrite(descriptor, "planted fault", 13, 0)
                        close(descriptor)
                    }
                    return !command.process.isRunning
                }
                try #require(hasEnded)
                #expect(command.process.terminationStatus == 1)
                #expect(command.output.contains("seed 7: "), "\(command.output)")
                #expect(command.output.contains("atoll check mount --threads 3 --seed 7 --operations 1000000000 /"), "\(command.output)")
            }
        }

        @Test func anInterruptRemovesTheFiles() async throws {
            try await withRunningCheck { command, _ in
                command.signal(SIGINT)
                #expect(await command.ends())
                #expect(command.output.contains("stopped by"), "\(command.output)")
            }
        }
    }

    /// Planted faults that the models of the threaded check must reject, next to the results that they must accept.
    @Suite(.serialized) struct MountThreadModelTests {
        private static let table = PatternTable(seed: 1)

        private func bytes(_ extent: PatternExtent) -> [UInt8] {
            Array(UnsafeRawBufferPointer(start: Self.table.address(of: extent, at: extent.start), count: extent.range.count))
        }

        private func accepts(_ data: [UInt8], _ inode: InodeModel, since mark: InodeModel.Mark) -> Bool {
            data.withUnsafeBytes { inode.permitted(0..<100, since: mark).fault(in: $0, readFrom: 0..<100, Self.table) == nil }
        }

        @Test func oldBytesArePermittedOnlyUntilTheWriteReturns() throws {
            var random = SeededGenerator(seed: 1)
            let (old, new) = (PatternTable.extent(0..<50, &random), PatternTable.extent(0..<50, &random))
            let torn = Array(bytes(new)[..<21] + bytes(old)[21...])
            let inode = InodeModel(name: "file", sizeMax: 100, content: old)
            #expect(!accepts(bytes(new), inode, since: inode.mark()))
            let write = try #require(inode.begin { ([new], $0) })
            #expect(inode.begin { ([old], $0) } == nil)
            let during = inode.mark()
            inode.release(write)
            for data in [bytes(old), bytes(new), torn] { #expect(accepts(data, inode, since: during)) }
            #expect(!accepts([UInt8](repeating: 0, count: 50), inode, since: during))
            #expect(accepts(bytes(new), inode, since: inode.mark()))
            for data in [bytes(old), torn, Array(bytes(new).dropLast())] { #expect(!accepts(data, inode, since: inode.mark())) }
        }

        @Test func aSyncedTruncationMustNotBeUndone() throws {
            var random = SeededGenerator(seed: 1)
            let old = PatternTable.extent(0..<50, &random)
            let inode = InodeModel(name: "file", sizeMax: 100, content: old)
            inode.release(try #require(inode.begin { _ in ([PatternExtent(start: 10, end: 50, shift: 0)], 10) }))
            #expect(accepts(bytes(old), inode, since: inode.durable))
            inode.synced(inode.mark())
            #expect(!accepts(bytes(old), inode, since: inode.durable))
            #expect(accepts(Array(bytes(old)[..<10]), inode, since: inode.durable))
        }

        @Test(arguments: ReplacedFile.Method.allCases)
        func onlyAnExplicitCommitMayPublishHalfAReplacement(method: ReplacedFile.Method) async throws {
            try await withFolder { folder in
                var random = SeededGenerator(seed: 1)
                let commits = CommitCounter()
                let file = ReplacedFile(name: "file", in: folder.path, method: method, commits: commits)
                func accepts(_ data: [UInt8]?) -> Bool { file.permitted(since: file.floor).fault(in: data, Self.table) == nil }
                let first = try file.begin(&random)
                try file.finish(first, Self.table)
                let second = try file.begin(&random)
                let half = Array(bytes(second.content)[..<4])
                #expect(accepts(bytes(first.content)) && !accepts(half) && !accepts([]))
                #expect(accepts(nil) == (method == .unlink))
                commits.advance()
                #expect(accepts(half) == (method != .rename))
                try file.finish(second, Self.table)
                #expect(accepts(bytes(second.content)) && !accepts(bytes(first.content)) && !accepts(half) && !accepts(nil))
            }
        }

        @Test(arguments: [nil, "shared-5000", "replaced-0-truncate"])
        func aVersionMustHaveEveryClosedFile(staleName: String?) async throws {
            try await withFolder { folder in
                let workload = try ThreadWorkload(in: folder.path, seed: 1, threads: 1, operations: 1_000, stop: StopFlag())
                let versions = CopiedVersions(staleName: staleName)
                let check = VersionCheck(versions, of: workload, folder: folder.path)
                try versions.publish(folder.path)
                try await check.observe(committed: workload.floor)
                _ = try await Interruptible.thread { workload.run() }
                try #require(workload.failure == nil)
                // The commit of version 2 may have begun before the workload. That of version 3 began after it.
                for _ in 0..<2 {
                    try await check.observe()
                    try versions.publish(folder.path)
                }
                try await check.observe()
                check.close()
                do {
                    try await check.verify()
                    #expect(staleName == nil)
                } catch let violation as MountViolation {
                    let name = try #require(staleName, "\(violation)")
                    #expect(violation.description.hasPrefix("version 3, from a background commit: \(name): "))
                }
            }
        }
    }
}

/// Versions that are copies of a local directory. The file `staleName` keeps the content of the first version.
private final class CopiedVersions: PublishedVersions {
    private let staleName: String?
    private let versions = Mutex<[[String: [UInt8]]]>([])

    init(staleName: String?) { self.staleName = staleName }

    func publish(_ directory: String) throws {
        var files: [String: [UInt8]] = [:]
        for name in try FileManager.default.contentsOfDirectory(atPath: directory) {
            let path = "\(directory)/\(name)"
            let stale = name == staleName ? versions.withLock { $0.first?[path] } : nil
            files[path] = try stale ?? Array(Data(contentsOf: URL(fileURLWithPath: path)))
        }
        versions.withLock { $0.append(files) }
    }

    func commit() {}
    func latest() -> UInt64 { versions.withLock { UInt64($0.count) } }
    func content(of path: String, in version: UInt64) -> [UInt8]? { versions.withLock { $0[Int(version) - 1][path] } }
    func names(in directory: String, of version: UInt64) -> [String] {
        versions.withLock { $0[Int(version) - 1].keys.map { String($0.dropFirst(directory.count + 1)) } }
    }
}
