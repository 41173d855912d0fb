import Foundation
import Testing

extension Processes {
    /// `atoll compare -- COMMAND` on real mounts.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "cannot mount here: \(LiveMount.obstacle)"))
    struct CompareCommandTests {
        @Test func aCommandRunsOnEachKindFromEachRegionAndLeavesNothing() async throws {
            let cluster = try LocalCluster(regions: ["north", "east"], map: "toy")
            defer { cluster.end() }
            try FileManager.default.createDirectory(at: cluster.folder.appendingPathComponent("in"), withIntermediateDirectories: true)
            _ = try cluster.write("in/seed", "from the input\n")
            // `mkdir` fails if a run sees an earlier run's files. The last run fails on purpose.
            let script = "mkdir new && head -c 300000 /dev/urandom > new/data && cat seed - && test $ATOLL_COMPARE_RUN != nfs-east"
            let result = cluster.run(["compare", "--input", "in", "--report", "out", "--json", "--", "sh", "-c", script])
            #expect(result.status == 1 && result.errors.contains("failed in 1 of 4 runs"), "\(result.errors)")
            let report = LocalCluster.json(result)
            #expect((report["results"] as? [Any])?.isEmpty == true && report["faults"] as? [String: Any] == nil)
            let runs = try #require((report["program"] as? [String: Any])?["runs"] as? [[String: Any]], "\(result)")
            #expect(runs.count == 4)
            for run in runs {
                let name = "\(run["kind"] as? String ?? "")-\(run["region"] as? String ?? "")"
                let log = try String(contentsOf: cluster.folder.appendingPathComponent("out/command-\(name).log"), encoding: .utf8)
                #expect(log == "from the input\n")
                #expect(run["exit_code"] as? Int == (name == "nfs-east" ? 1 : 0))
                #expect((run["wan_bytes"] as? Int ?? 0 >= 300_000) == (name != "nfs-north"), "\(run)")
                #expect((run["commit_ms"] as? Double ?? 0 > 0) == name.hasPrefix("volume"), "\(run)")
                if name.hasSuffix("east") { #expect(run["wait_ms"] as? Double ?? 0 > 0, "\(run)") }
            }

            let missing = cluster.run(["compare", "--", "./absent"])
            #expect(missing.status == 1 && missing.errors.contains("cannot run the command"), "\(missing.errors)")
            #expect(cluster.run(["compare", "--simulated", "--", "true"]).status == 2)

            for signal in [SIGINT, SIGKILL] {
                let marker = cluster.folder.path + "/started-\(signal)"
                let running = try RunningCommand(
                    ["compare", "--", "sh", "-c", "pwd > \(marker).new; mv \(marker).new \(marker); sleep 600; true"],
                    cluster: cluster.directory, in: cluster.folder)
                try #require(await LocalCluster.eventually { FileManager.default.fileExists(atPath: marker) }, "\(running.output)")
                let mount = try String(contentsOfFile: marker, encoding: .utf8).trimmingCharacters(in: .newlines)
                running.signal(signal)
                #expect(await running.ends())
                #expect(await LocalCluster.eventually { [marker, mount].allSatisfy { LocalCluster.processes(mentioning: $0).isEmpty } })
                #expect(!LiveMount.shell("cat /proc/mounts", in: "/").output.contains(mount))
                if signal == SIGINT {
                    #expect(!(cluster.run(["nfs", "list"]).output + cluster.run(["volume", "list"]).output).contains("compare-"))
                } else {
                    rmdir(mount)
                    unlink(mount + ".log")
                    rmdir(URL(fileURLWithPath: mount).deletingLastPathComponent().path)
                }
            }
        }
    }
}
