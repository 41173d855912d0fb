import Foundation
import TestSupport
import Testing

extension Processes {
    /// Random operations of several processes against a model: `atoll check mount`. `ATOLL_MOUNT_OPERATIONS` makes them more.
    @Suite(.serialized) struct MountHistoryTests {
        private static let operations = Tier.count("ATOLL_MOUNT_OPERATIONS", quick: 400, long: 1_000)

        private func check(_ words: [String]) throws -> CommandResult {
            let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-histories-\(UInt64.random(in: 0 ... .max))")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let place = words.contains("--kind") ? ["--scratch", folder.path] : [folder.path]
            let result = LocalCluster.run(["check", "mount"] + words + place, in: folder, limit: Double(120 + Self.operations / 10))
            #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
            return result
        }

        /// The model is right where the kernel's own file systems behave as it does.
        @Test func aLocalDirectoryBehavesAsTheModel() throws {
            let result = try check(["--operations", "4000"])
            #expect(result.status == 0 && result.output.contains("all matching the model"), "\(result)")
        }

        @Test(arguments: ["-1", "9223372036854775808"]) func aSeedOutOfRangeIsRefused(seed: String) throws {
            let result = try check(["--seed", seed])
            #expect(result.status == 2 && result.errors.contains("'\(seed)' is invalid for '--seed <seed>': give 0 to"), "\(result)")
        }

        @Test(
            .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"), arguments: ["nfs", "volume"])
        func aMountBehavesAsTheModel(kind: String) throws {
            let result = try check(["--operations", "\(Self.operations)", "--kind", kind])
            #expect(result.status == 0 && result.output.contains("all matching the model"), "\(result)")
        }

        @Test(
            .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"), arguments: ["nfs", "volume"])
        func aMountBehavesSoThoughNodesAndLinksFail(kind: String) throws {
            let result = try check(["--operations", "\(Self.operations)", "--kind", kind, "--faults", "2"])
            #expect(result.status == 0 && result.output.contains(" injected"), "\(result)")
        }

        @Test(.long, .enabled(if: LiveMount.obstacle.isEmpty, "cannot mount here: \(LiveMount.obstacle)"))
        func twoMountsAreConsistentWhileListed() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share"]).status == 0)
            let first = try LiveMount(cluster, "nfs/share", at: "first")
            defer { first.end() }
            let second = try LiveMount(cluster, "nfs/share", at: "second")
            defer { second.end() }
            let result = cluster.run(["check", "mount", "--operations", "3000", first.path, second.path])
            #expect(result.status == 0 && result.output.contains("0 of 300 reads wrong, 0 of 300 appended lines lost"), "\(result)")
            let unrelated = cluster.run(["check", "mount", first.path, cluster.folder.path])
            #expect(unrelated.status == 1 && unrelated.errors.contains("two mounts of one network file system"), "\(unrelated)")
            #expect(cluster.run(["nfs", "ls", "share"]).output.isEmpty)
        }

        /// However it ends, its mount and its nodes end with it.
        @Test(
            .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"), arguments: [SIGKILL, SIGTERM])
        func nothingStaysMounted(signal: Int32) async throws {
            let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-histories-\(UInt64.random(in: 0 ... .max))")
            let scratch = folder.appendingPathComponent("scratch").path
            try FileManager.default.createDirectory(atPath: scratch, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let command = try RunningCommand(
                ["check", "mount", "--kind", "nfs", "--operations", "100000000", "--scratch", scratch], cluster: scratch, in: folder)
            func mounts() -> Int { LiveMount.shell("grep ' \(scratch)/' /proc/mounts").output.split(separator: "\n").count }
            let isMounted = await LocalCluster.eventually { mounts() == 1 }
            try #require(isMounted, "\(command.output)")
            command.signal(signal)
            // timeout(1) sends it twice.
            if signal == SIGTERM { command.signal(signal) }
            #expect(await command.ends(within: 120))
            let isOver = await LocalCluster.eventually { mounts() == 0 && LocalCluster.processes(mentioning: scratch).isEmpty }
            #expect(isOver, "\(LocalCluster.processes(mentioning: scratch)) \(command.output)")
            guard signal == SIGTERM else { return }
            #expect(command.output.contains("stopped by SIGTERM"), "\(command.output)")
            #expect(try FileManager.default.contentsOfDirectory(atPath: scratch).isEmpty)
        }
    }
}
