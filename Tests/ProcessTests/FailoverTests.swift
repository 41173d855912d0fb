import APIClient
import APISchema
import Foundation
import NIOCore
import Primitives
import Testing

extension Processes {
    /// How soon a lost node is noticed and replaced, on the map of the world, by real processes. The bounds here are wide,
    /// because other work may share the machine; the figures are printed. The promised ones are held against exact times
    /// in `SimulationTests`.
    @Suite(.serialized) struct FailoverTests {
        @Test func commitsGoOnWhenTheLeaderIsLost() async throws {
            let cluster = try LocalCluster(regions: ["us-east-1", "eu-west-1", "ap-northeast-1"], map: "aws")
            defer { cluster.end() }
            let first = cluster.client(cluster.nodes[0])
            let volume = try await first.createFilesystem(NewFilesystem(kind: .volume, name: "data")).id
            _ = try await LocalCluster.put(first, volume, "begin", [1])
            await first.shutdown()
            // Twice: whoever leads, then whoever took over.
            for round in 0..<2 {
                let found = await LocalCluster.eventually { await cluster.leader(of: volume) != nil }
                #expect(found)
                let leader = try #require(await cluster.leader(of: volume))
                let survivor = cluster.nodes.first { $0.name != leader.name }!
                let client = cluster.client(survivor, options: APIClientOptions(timeout: .seconds(5), retryFor: .zero))
                let warm = await LocalCluster.eventually {
                    (try? await LocalCluster.put(client, volume, "warm\(round)", [0], force: true)) != nil
                }
                #expect(warm)
                #expect(cluster.run(["fault", "kill", leader.name]).status == 0)
                let (works, took) = await seconds {
                    await LocalCluster.eventually(within: 30) {
                        (try? await LocalCluster.put(client, volume, "after\(round)", [1], force: true)) != nil
                    }
                }
                measured("commits go on after the leader was killed (aws)", took, "s")
                #expect(works && took < 10, "\(took) s")

                let others = cluster.nodes.filter { $0.name != leader.name }
                let (seen, seenTook) = await seconds {
                    await LocalCluster.eventually(within: 30) {
                        for node in others { if await cluster.view(of: node)[leader.id] != "dead" { return false } }
                        return true
                    }
                }
                measured("all others see the killed node dead (aws)", took + seenTook, "s")
                #expect(seen && took + seenTook < 15, "\(took + seenTook) s")
                #expect(cluster.run(["fault", "restart", leader.name]).status == 0)
                let alive = await LocalCluster.eventually(within: 30) {
                    for node in others { if await cluster.view(of: node)[leader.id] != "alive" { return false } }
                    return true
                }
                #expect(alive, "a node that is back is not seen alive")
                await client.shutdown()
            }
            #expect(await cluster.digestsDiffer() == "")
        }

        /// Nothing is written: a killed node is noticed by gossip alone, by name, in what `atoll members --json` says.
        @Test func aKilledNodeIsSeenByAll() async throws {
            let cluster = try LocalCluster(regions: ["us-east-1", "eu-west-1", "ap-northeast-1", "us-west-2", "sa-east-1"], map: "aws")
            defer { cluster.end() }
            func views() -> [String: [UInt64: String]] {
                var out: [String: [UInt64: String]] = [:]
                for view in LocalCluster.json(cluster.run(["members", "--json"]))["views"] as? [[String: Any]] ?? [] {
                    var row: [UInt64: String] = [:]
                    for member in view["members"] as? [[String: Any]] ?? [] {
                        row[(member["id"] as? NSNumber)?.uint64Value ?? 0] = member["status"] as? String
                    }
                    out[view["name"] as? String ?? ""] = row
                }
                return out
            }
            let together = await LocalCluster.eventually {
                views().values.filter { $0.count == 5 && $0.values.allSatisfy { $0 == "alive" } }.count == 5
            }
            #expect(together, "\(views())")
            let victim = cluster.nodes[3]
            #expect(cluster.run(["fault", "kill", victim.name]).status == 0)
            let (seen, took) = await seconds {
                await LocalCluster.eventually(within: 30) {
                    let now = views()
                    return now.count == 4 && now.values.allSatisfy { $0[victim.id] == "dead" }
                }
            }
            measured("all four others see the killed node dead (aws, 5 regions)", took, "s")
            #expect(seen && took < 15, "\(took) s")
            // Nobody else was taken for dead; on a busy machine somebody may be suspected for a moment.
            for (name, view) in views() { #expect(view.filter { $0.value == "dead" }.map(\.key) == [victim.id], "\(name) sees \(view)") }
        }
    }
}
