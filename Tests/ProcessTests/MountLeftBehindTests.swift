import CLinux
import Foundation
import Testing

extension Processes {
    /// What a killed mount of a volume had staged, taken up by the next one at the same place.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountLeftBehindTests {
        private func killed(_ mount: LiveMount) async throws {
            kill(try #require(mount.process), SIGKILL)
            let isStale = await LocalCluster.eventually(within: 10) { access(mount.path, F_OK) != 0 && errno == ENOTCONN }
            try #require(isStale)
        }

        /// A file was open, and what was written to it not flushed. It is there, and is published without anybody asking.
        @Test func filesThatWereOpen() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let first = try LiveMount(cluster, "volume/data", at: "v", ["--commit-every", "0"])
            defer { first.end() }
            let text = String(repeating: "a line of a log\n", count: (2 << 20) / 16 + 1)
            let file = open(first.at("log"), O_WRONLY | O_CREAT, 0o644)
            #expect(text.utf8.withContiguousStorageIfAvailable { write(file, $0.baseAddress, $0.count) } == text.utf8.count)
            // The node has the bytes; no close and no sync came with them.
            #expect(await LocalCluster.eventually { first.statistics?.of(.writebehind).bytes == UInt64(text.utf8.count) })
            try await killed(first)
            close(file)

            let second = try LiveMount(cluster, "volume/data", at: "v", ["--commit-every", "1"])
            defer { second.end() }
            #expect(second.mounted.errors.contains("recovered"), "\(second.mounted)")
            #expect(second.text("log") == text)
            #expect(LiveMount.shell("echo more >> log", in: second.path).status == 0)
            let isPublished = await LocalCluster.eventually(within: 30) {
                cluster.run(["volume", "get", "data", "/log", "-"]).output == text + "more\n"
            }
            #expect(isPublished, "\(second.log)")
        }

        /// The session had moved to another node of the region than the one that is asked now.
        @Test func anotherNodeHasIt() async throws {
            let cluster = try LocalCluster(regions: ["a"], nodesPerRegion: 3)
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let first = try LiveMount(cluster, "volume/data", at: "v", ["--commit-every", "0", "--on-unreachable", "block"])
            defer { first.end() }
            try first.write("staged", "not committed")
            let address = try #require(first.record["address"] as? String)
            let node = try #require(cluster.nodes.first { $0.http == address })
            #expect(cluster.run(["fault", "kill", node.name]).status == 0)
            let hasMoved = await LocalCluster.eventually { first.text("staged") != nil && first.record["address"] as? String != address }
            try #require(hasMoved, "\(first.log)")
            let restarted = cluster.run(["fault", "restart", node.name])
            #expect(restarted.status == 0, "\(restarted)")
            try await killed(first)

            let second = try LiveMount(cluster, "volume/data", at: "v", ["--commit-every", "0"])
            defer { second.end() }
            #expect(second.mounted.errors.contains("recovered"), "\(second.mounted)")
            #expect(second.text("staged") == "not committed")
            #expect(second.unmount().status == 0)
            #expect(cluster.run(["volume", "get", "data", "/staged", "-"]).output == "not committed")
        }

        @Test func ofACommandThatWasKilled() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let place = cluster.folder.path + "/place"
            #expect(mkdir(place, 0o755) == 0)
            // Commits in the background leave out what is open for writing.
            let script = "exec 5>'\(place)/file'; echo text >&5; echo $$ ready; exec sleep 30"
            let command = try RunningCommand(
                ["run", "--mount", "volume/data:\(place)", "--", "/bin/sh", "-c", script], cluster: cluster.directory, in: cluster.folder)
            #expect(await command.says("ready"), "\(command.output)")
            command.signal(SIGKILL)
            // The program has its caller's descriptors, among them the one by whose closing Foundation learns of a child's end.
            let ready = try #require(command.output.split(separator: "\n").first { $0.hasSuffix(" ready") })
            kill(try #require(pid_t(ready.dropLast(6))), SIGKILL)
            #expect(await command.ends(within: 30))
            let next = cluster.run(["run", "--mount", "volume/data:\(place)", "--", "cat", place + "/file"])
            #expect(next.status == 0 && next.output == "text\n" && next.errors.contains("recovered"), "\(next)")
            #expect(cluster.run(["volume", "get", "data", "/file", "-"]).output == "text\n")
        }
    }
}
