import CLinux
import Foundation
import Testing

extension Processes {
    /// What programs do on a mount, recorded there and replayed on another map.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountRecordTests {
        private func text(_ file: URL) -> String { (try? String(contentsOf: file, encoding: .utf8)) ?? "" }

        /// The mount's process is killed besides: what was done until then is in the trace.
        @Test func whatProgramsDoIsReplayedElsewhere() async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let trace = cluster.folder.appendingPathComponent("mine.jsonl")
            let far = try LiveMount(cluster, "nfs/share", at: "far", ["--region", "b", "--record", trace.path])
            defer { far.end() }
            let script = """
                mkdir job && echo one > job/part && mv job/part job/whole && cat job/whole && test ! -e job/none \
                && flock job/whole true && chmod 600 job/whole
                """
            let done = LiveMount.shell(script, in: far.path)
            #expect(done.status == 0 && done.output == "one\n", "\(done)")
            // The kernel releases a file, and its lock, after close(2) has returned, so that close may be recorded last.
            let isWritten = await LocalCluster.eventually(within: 10) {
                let afterLock = text(trace).components(separatedBy: #""op":"lock""#).dropFirst().joined()
                return afterLock.contains(#""op":"setattr","path":"job/whole""#) && afterLock.contains(#""op":"close","path":"job/whole""#)
            }
            #expect(isWritten, "\(text(trace))")
            kill(try #require(far.process), SIGKILL)

            let replayed = cluster.run([
                "compare", "--simulated", "--map", "toy", "--trace", trace.path, "--no-faults", "--report", "elsewhere", "--json",
            ])
            #expect(replayed.status == 0, "\(replayed)")
            let report = LocalCluster.json(replayed)
            let passes = (report["verdict"] as? [String: Any])?["passes"] as? [[String: Any]] ?? []
            #expect(Set(passes.compactMap { $0["region"] as? String }) == ["east", "north", "south"], "\(passes)")
            let rows = report["results"] as? [[String: Any]] ?? []
            #expect(rows.allSatisfy { $0["errors"] as? Int == 0 }, "\(report["notes"] ?? "")\n\(text(trace))")
            for (kind, operations) in [
                ("nfs", ["missing", "mkdir", "open", "write", "close", "rename", "acquire-lock", "unlock", "setattr"]),
                ("volume", ["missing", "mkdir", "open", "write", "close", "rename", "setattr"]),
            ] {
                for operation in operations {
                    let found = rows.filter { $0["kind"] as? String == kind && $0["operation"] as? String == operation }
                    #expect(
                        found.contains { $0["region"] as? String == "north" && $0["samples"] as? Int ?? 0 >= 1 }, "\(kind) \(operation)")
                }
            }
            // 20 ms away from where it lives, a lock takes a round trip.
            let lock = rows.first { $0["operation"] as? String == "acquire-lock" && $0["region"] as? String == "north" }
            #expect(lock?["p50_ms"] as? Double ?? 0 > 18, "\(lock ?? [:])")
        }

        @Test func aProgramOfItsOwnIsRecorded() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            for name in ["data", "other"] { #expect(cluster.run(["volume", "create", name]).status == 0) }
            let place = cluster.folder.path + "/data"
            func run(_ more: [String] = []) -> CommandResult {
                cluster.run(
                    ["run", "--mount", "volume/data:\(place)", "--record", "run.jsonl"] + more + [
                        "--", "/bin/sh", "-c", "echo x > \(place)/x",
                    ])
            }
            let first = run()
            #expect(first.status == 0, "\(first)")
            let lines = text(cluster.folder.appendingPathComponent("run.jsonl")).split(separator: "\n")
            #expect(lines.contains { $0.contains(#""op":"write","path":"x","offset":0,"bytes":2"#) }, "\(lines)")
            #expect(lines.contains { $0.contains(#""op":"commit""#) }, "\(lines)")
            let again = run()
            #expect(again.status == 1 && again.errors.contains("File exists"), "\(again)")
            let two = run(["--mount", "volume/other:\(cluster.folder.path)/other"])
            #expect(two.status == 2 && two.errors.contains("a trace covers one file system"), "\(two)")
        }
    }
}
