import Foundation
import Testing

extension Processes {
    /// `atoll bench` with sizes that tell nothing: that it runs to its end, says all that it is asked for, and leaves nothing.
    @Suite(.serialized) struct BenchTests {
        private func bench(_ arguments: [String]) throws -> (result: CommandResult, left: [String]) {
            let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-bench-\(UInt64.random(in: 0 ... .max))")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let result = LocalCluster.run(["bench"] + arguments + ["--scratch", folder.path], in: folder, limit: 300)
            let files = try FileManager.default.contentsOfDirectory(atPath: folder.path)
            return (result, files + LocalCluster.processes(mentioning: folder.path).map { "process \($0)" })
        }

        /// Every figure must be there and be one.
        private func figures(_ fields: [String: Any], _ names: [String], _ where: String) {
            for name in names {
                let value =
                    (fields[name] as? NSNumber)?.doubleValue
                    ?? (fields[name] as? [String: Any])?["median"].flatMap { ($0 as? NSNumber)?.doubleValue }
                #expect(value.map { $0.isFinite && $0 >= 0 } ?? false, "\(`where`): \(name) is \(String(describing: fields[name]))")
            }
        }

        @Test func chunks() throws {
            let arguments = ["chunks", "--bytes", "\(2 << 20)", "--rounds", "1", "--input", LocalCluster.program]
            let (result, left) = try bench(arguments + ["--json"])
            #expect(result.status == 0 && left == [], "\(result.errors) \(left)")
            let report = LocalCluster.json(result)
            for name in ["build", "machine", "disk"] { #expect((report[name] as? String)?.isEmpty == false, "\(name)") }
            figures(report, ["cores_used_by_others"], "the report")
            let inputs = try #require(report["inputs"] as? [[String: Any]])
            #expect(inputs.count == 2)
            for input in inputs {
                let steps = ["sequential_chunk_hash_compress", "ingest", "sequential_chunk_hash", "ingest_known", "plain_write_fdatasync"]
                figures(
                    input,
                    ["bytes", "chunks", "stored_bytes", "rounds", "ingest_share_per_core", "ingest_known_share_per_core", "cores_used"]
                        + ["ingest_over_plain_write", "ingest_known_ceiling_mb_per_s"]
                        + steps.flatMap { ["\($0)_mb_per_cpu_s", "\($0)_mb_per_s"] }, "\(input["input"] ?? "")")
                #expect((input["bytes"] as? NSNumber)?.intValue == 2 << 20)
            }
            let table = try bench(arguments)
            #expect(table.result.status == 0 && table.left == [], "\(table.result.errors) \(table.left)")
            // A row a step and input, with its two figures.
            let rows = table.result.output.split(separator: "\n").map { $0.split(separator: "\t") }
            #expect(rows.count { $0.count == 3 } == 10, "\(table.result.output)")
            for words in ["ingest into a new store, durable", "ingest of duplicate data", "GB/s", "(target "] {
                #expect(table.result.output.contains(words), "\(words): \(table.result.output)")
            }
        }

        @Test(.long) func raft() throws {
            let (result, left) = try bench(["raft", "--seconds", "0.2", "--json"])
            #expect(result.status == 0 && left == [], "\(result.errors) \(left)")
            let report = LocalCluster.json(result)
            for name in ["build", "machine", "disk"] { #expect((report[name] as? String)?.isEmpty == false, "\(name)") }
            figures(report, ["seconds_per_loop", "cores_used_by_others"], "the report")
            for name in ["fdatasync_alone", "fdatasync_three_writers"] {
                figures(try #require(report[name] as? [String: Any]), ["count", "p50_ms", "p99_ms", "disk_p50_ms", "disk_p99_ms"], name)
            }
            let loops = try #require(report["loops"] as? [[String: Any]])
            let skipped = (report["skipped_clients"] as? [Any])?.count ?? 0
            #expect(loops.count >= 7 - 2 * skipped && !loops.isEmpty, "\(loops)")
            let counts = loops.compactMap { ($0["clients"] as? NSNumber)?.intValue }
            #expect(counts.contains(1) && counts.contains(64), "\(counts)")
            for loop in loops {
                let name = "\(loop["clients"] ?? "") \(loop["request"] ?? "")"
                figures(loop, ["per_s", "count", "seconds", "failed", "leader_log_syncs"], name)
                // Where nothing was answered within the time there is nothing to divide by.
                let hasAnswers = (loop["count"] as? NSNumber)?.intValue != 0
                if hasAnswers { figures(loop, ["p50_ms", "p99_ms", "client_cpu_us", "nodes_cpu_us"], name) }
            }
        }

        /// As a table; where a process may open too few files, the loop that needs more is left out, and that is said.
        @Test func raftAsATable() throws {
            let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-bench-\(UInt64.random(in: 0 ... .max))")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let result = LiveNetwork.shell(
                "ulimit -n 600 && exec timeout --signal KILL 200 '\(LocalCluster.program)' bench raft --seconds 0.2 --scratch '\(folder.path)'"
            )
            #expect(result.status == 0, "\(result)")
            let rows = result.output.split(separator: "\n").map { $0.split(separator: "\t", omittingEmptySubsequences: false) }
            #expect(rows.count { $0.count == 11 } == 5, "\(result.output)")
            for words in ["round trip: state of a session", "replicated change", "volume: one change and its commit", "by three writers"] {
                #expect(result.output.contains(words), "\(words): \(result.output)")
            }
            #expect(result.errors.contains("1000 clients left out"), "\(result.errors)")
        }

        @Test(.long, .enabled(if: LiveMount.obstacle.isEmpty, "cannot mount here: \(LiveMount.obstacle)"))
        func mount() throws {
            let sizes =
                ["--bytes", "1048576", "--stream", "1048576", "--files", "10", "--rounds", "1", "--seconds", "0.02"]
                + ["--rates", "400", "--ways", "20"]
            let (result, left) = try bench(["mount", "--json"] + sizes)
            #expect(result.status == 0 && left == [], "\(result.errors) \(left)")
            let report = LocalCluster.json(result)
            let rows = try #require(report["comparison"] as? [[String: Any]])
            #expect(rows.count == 9)
            let hasPassthrough = report["no_passthrough"] is NSNull
            if !hasPassthrough { print("no passthrough is measured: \(report["no_passthrough"] ?? "")") }
            for row in rows {
                let shares = hasPassthrough ? ["passthrough", "nfs_share", "volume_share"] : []
                figures(row, ["nfs", "volume"] + shares, "\(row["measure"] ?? "")")
            }
            figures(try #require(report["far"] as? [String: Any]), ["mb_per_s", "link_mb_per_s", "share"], "far")
            let trees = try #require(report["trees"] as? [[String: Any]])
            #expect(trees.map { $0["mount"] as? String } == ["nfs/bench", "volume/bench-volume"])
            for tree in trees {
                let steps = try #require(tree["steps"] as? [[String: Any]])
                #expect(steps.first?["step"] as? String == "copy in")
                #expect(Set(steps.compactMap { $0["region"] as? String }) == ["us-east-1", "eu-west-1"])
                for step in steps { figures(step, ["seconds", "requests", "node_operations", "far_round_trips"], "\(step["step"] ?? "")") }
            }
            let memory = try #require(report["memory"] as? [[String: Any]])
            #expect(memory.count == 6)
            for row in memory { figures(row, ["first_bytes", "peak_bytes"], "\(row["mount"] ?? "")") }
            let cold = try #require(report["cold"] as? [[String: Any]])
            #expect(cold.map { $0["mount"] as? String } == ["nfs/cold-nfs", "volume/cold-volume"])
            for row in cold {
                figures(row, ["bytes_here_before", "first_mib_s", "seconds"], "\(row["mount"] ?? "")")
                // So small a file of a volume may be there before it is read.
                let wasHere = (row["bytes_here_before"] as? NSNumber)?.intValue == 1 << 20
                for name in ["share", "crossings"] { #expect((row[name] is NSNull) == wasHere, "\(row)") }
            }
            // That of a network file system comes only when it is read: all of it, in one of a fetch's three rounds.
            let crossings = try #require(cold.first?["crossings"] as? NSNumber).doubleValue
            #expect((1..<4).contains(crossings), "\(cold)")
            let table = try bench(["mount", "--parts", "local", "--parts", "far"] + sizes)
            #expect(table.result.status == 0 && table.left == [], "\(table.result.errors) \(table.left)")
            let lines = table.result.output.split(separator: "\n").map { $0.split(separator: "\t", omittingEmptySubsequences: false) }
            #expect(lines.count { $0.count == 8 } == 9 && table.result.output.contains("(aim 90 %)"), "\(table.result.output)")
        }

        /// Times are not looked at, but what is counted.
        @Test(.long, .enabled(if: KernelClient.obstacle.isEmpty, "no kernel client: \(KernelClient.obstacle)"))
        func nfs() throws {
            let sizes = ["--bytes", "1048576", "--files", "10", "--rounds", "1", "--calls", "4", "--ways", "5"]
            let (result, left) = try bench(["nfs", "--json"] + sizes)
            #expect(result.status == 0 && left == [], "\(result.errors) \(left)")
            let report = LocalCluster.json(result)
            let rows = try #require(report["comparison"] as? [[String: Any]])
            #expect(
                rows.compactMap { $0["measure"] as? String } == ["write", "write-synced", "read", "random", "create", "stat", "remove"])
            let hasGanesha = report["no_other_server"] is NSNull
            if !hasGanesha { print("no other server is measured: \(report["no_other_server"] ?? "")") }
            for row in rows {
                let name = "\(row["measure"] ?? "")"
                let servers = try #require(row["servers"] as? [[String: Any]])
                #expect(servers.count == (hasGanesha ? 3 : 1))
                for server in servers { figures(server, ["speed"] + (name == "write" ? [] : ["p50_ms", "p99_ms"]), name) }
                if hasGanesha { figures(row, ["ratio"], name) }
                // Where the disk has a cache, it is written out for each change.
                if let flushes = servers[0]["flushes_per_call"] as? NSNumber { #expect(flushes.doubleValue >= 0.5, "\(name)") }
            }
            let distances = try #require(report["distances"] as? [[String: Any]])
            #expect(distances.count == 8)
            func count(_ measure: String, _ client: String, _ name: String) throws -> Double {
                let row = try #require(distances.first { $0["measure"] as? String == measure })
                return try #require(((row[client] as? [String: Any])?[name] as? NSNumber)?.doubleValue)
            }
            for row in distances {
                let name = "\(row["measure"] ?? "")"
                figures(row, ["way_ms", "model_round_trips", "model_ms"], name)
                for client in ["far_server", "near_node"] {
                    figures(try #require(row[client] as? [String: Any]), ["requests", "far_round_trips", "ms"], "\(name) \(client)")
                }
            }
            // OPEN, READ and CLOSE of each file at least; one that a client may keep is opened without asking.
            #expect(try count("open-read-close", "far_server", "requests") >= 3)
            #expect(try count("open-again", "near_node", "requests") < count("open-again", "near_node_without_delegations", "requests"))
            let outages = try #require(report["failover"] as? [[String: Any]])
            #expect(outages.map { $0["killed"] as? String } == ["server", "leader"])
            for outage in outages {
                figures(outage, ["ms"], "failover")
                #expect((outage["parts"] as? [[String: Any]])?.count == 4)
            }
            #expect(LocalCluster.run(["bench", "nfs", "--ways", "5", "5"]).status == 2)
        }

        @Test func namespace() throws {
            let result = LocalCluster.run(["bench", "namespace", "--files", "1000", "--json"])
            #expect(result.status == 0, "\(result.errors)")
            let report = LocalCluster.json(result)
            figures(report, ["files", "digest_ms", "cores_used_by_others"], "report")
            let commands = try #require(report["commands"] as? [[String: Any]])
            #expect(commands.count == 5)
            for command in commands { figures(command, ["per_s"], "\(command["command"] ?? "")") }
            #expect(LocalCluster.run(["bench", "namespace", "--files", "1"]).status == 2)
        }

        /// Beside the sources: scenarios are found by the working directory.
        @Test func simulator() throws {
            let sources = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("../..")
            let result = LocalCluster.run(["bench", "simulator", "gossip-15", "steady-3", "--json"], in: sources, limit: 300)
            #expect(result.status == 0, "\(result.errors)")
            let runs = try #require(LocalCluster.json(result)["runs"] as? [[String: Any]])
            #expect(runs.map { $0["scenario"] as? String } == ["gossip-15", "steady-3"])
            for run in runs {
                figures(run, ["events", "wall_s", "simulated_s"], "\(run["scenario"] ?? "")")
                #expect((run["violations"] as? [Any])?.isEmpty == true, "\(run)")
            }
            let table = LocalCluster.run(["bench", "simulator", "gossip-15"], in: sources, limit: 300)
            // A row of its own, without titles: this is no terminal.
            let row = table.output.split(separator: "\n").first { $0.hasPrefix("gossip-15\t") }
            #expect(table.status == 0 && row?.split(separator: "\t", omittingEmptySubsequences: false).count == 8, "\(table)")
            for (arguments, word) in [(["--seed", "-1"], "give 0 to 9223372036854775807"), (["gossip-51"], "gossip-51")] {
                let none = LocalCluster.run(["bench", "simulator"] + arguments)
                #expect(none.status == 2 && none.errors.contains(word), "\(none)")
            }
        }
    }
}
