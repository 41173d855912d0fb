import APIClient
import Experiments
import Foundation
import Primitives
import Testing

extension Processes {
    /// `atoll compare --writes`: its refusals, and its byte counts beside those of a running cluster.
    @Suite(.serialized) struct BillCommandTests {
        @Test(arguments: [
            ("--reads eu-west-1=1/day", "--reads needs --writes"),
            ("--zones 3", "--zones needs --writes"), ("--writes us-east-1=1GB/day --zones 4", "--zones 4: give 1 to 3"),
            ("--writes us-east-1=1GB/day --keep-for year", "invalid duration"),
            ("--writes moon=1GB/day", "region moon: the map aws has no such region"),
            ("--writes us-east-1=1GB/day --seed 2", "--seed has no effect on the monthly bill"),
            ("--writes us-east-1=1GB/day --regions eu-west-1", "us-east-1 is not among the simulated regions"),
        ])
        func mistakesAreNamed(line: String, expected: String) {
            let result = LocalCluster.run(["compare"] + line.components(separatedBy: " "), in: FileManager.default.temporaryDirectory)
            #expect(result.status == 2 && result.errors.contains(expected) && result.output.isEmpty, "\(result.errors)")
        }

        @Test func repeatedOptionsAddUp() throws {
            let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-bill-\(UInt64.random(in: 0 ... .max))")
            defer { try? FileManager.default.removeItem(at: folder) }
            let line = "compare --map toy --json --writes north=2MB/day --writes east=2MB/day --reads east=1/day --reads south=1/day"
            let result = LocalCluster.run(line.components(separatedBy: " ") + ["--report", folder.path])
            let bill = try #require(LocalCluster.json(result)["bill"] as? [String: Any], "\(result.errors)")
            #expect(["writes", "reads"].map { (bill[$0] as? [Any])?.count } == [2, 2])
        }

        /// Bytes by link, as `from>to`, and the bytes in all chunk stores, as `stored`.
        private func counters(_ cluster: LocalCluster) async throws -> [String: Double] {
            var out: [String: Double] = [:]
            for node in cluster.nodes {
                let client = cluster.client(node)
                let metrics = try await client.metrics()
                await client.shutdown()
                for (region, bytes) in LiveCluster.bytesOut(metrics) where region.name != node.region {
                    out["\(node.region)>\(region.name)", default: 0] += Double(bytes)
                }
                for line in metrics.split(separator: "\n") where line.hasPrefix("atoll_chunk_stored_bytes") {
                    out["stored", default: 0] += line.split(separator: " ").last.flatMap { Double($0) } ?? 0
                }
            }
            return out
        }

        /// Runs each layout's own command, and then the month's load: two writes, and each version read twice in the east and once in the
        /// south, on new mounts. Each link and the stored bytes must agree with the bill within 3 % plus 256 KiB for heartbeats.
        @Test(.long, .enabled(if: LiveMount.obstacle.isEmpty, "\(LiveMount.obstacle)"))
        func byteCountsMatchALiveCluster() async throws {
            let cluster = try LocalCluster(regions: ["north", "east", "south"])
            defer { cluster.end() }
            let load = ["--writes", "north=2x12MiB/month", "--reads", "east=4/month,south=2/month", "--map", "toy", "--primary", "north"]
            let result = cluster.run(["compare", "--json"] + load)
            let bill = try #require(LocalCluster.json(result)["bill"] as? [String: Any], "\(result.errors)")
            let layouts = try #require(bill["layouts"] as? [[String: Any]])
            #expect(layouts.count == 3)
            for (index, layout) in layouts.enumerated() {
                let name = try #require(layout["kind"] as? String)
                let create = try #require(layout["command"] as? String).components(separatedBy: " ").dropFirst()
                let kind = try #require(create.first)
                let created = cluster.run(create.map { $0 == "NAME" ? name : $0 })
                try #require(created.status == 0, "\(created.errors)")
                let before = try await counters(cluster)
                for version in 0..<2 {
                    let content = LocalCluster.noise(12 << 20, seed: UInt64(2 * index + version + 1))
                    let file = try cluster.write("model", content)
                    let options = ["--region", "north", "--force"] + (kind == "volume" ? ["--wait", "all"] : [])
                    let put = cluster.run([kind, "put", name, file, "/model"] + options)
                    try #require(put.status == 0, "\(put.errors)")
                    for (read, region) in ["east", "south", "east"].enumerated() {
                        let mount = try LiveMount(cluster, "\(kind)/\(name)", at: "\(name)-\(version)-\(read)", ["--region", region])
                        defer { mount.end() }
                        #expect(LiveMount.shell("cmp '\(file)' '\(mount.at("model"))'").status == 0)
                        #expect(mount.unmount().status == 0)
                    }
                }
                let cost = try #require(layout["cost"] as? [String: Any])
                // The network file system holds its replaced file until garbage collection, as a snapshot would for longer.
                var expected = ["stored": try #require(cost["stored_bytes"] as? Double)]
                for link in try #require(cost["traffic"] as? [[String: Any]]) {
                    expected["\(link["from"] ?? "")>\(link["to"] ?? "")"] = link["bytes"] as? Double
                }
                let after = try await counters(cluster)
                for key in Set(after.keys).union(expected.keys).sorted() {
                    let (live, billed) = (after[key, default: 0] - before[key, default: 0], expected[key, default: 0])
                    #expect(abs(live - billed) <= 0.03 * billed + 262_144, "\(name), \(key): \(live) live, \(billed) billed")
                    if billed > 0 { measured("\(name), \(key), live ÷ billed", live / billed * 100, "%") }
                }
            }
        }
    }
}
