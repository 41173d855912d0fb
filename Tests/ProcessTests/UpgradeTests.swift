import APIClient
import APISchema
import Foundation
import Primitives
import Testing
import Transport

extension Processes {
    /// Opens a data directory that the first release wrote (`Fixtures/make-first-release.sh`).
    @Suite(.serialized) struct UpgradeTests {
        /// The output of `seq count`.
        private func numbers(_ count: Int) -> String { (1...count).map { "\($0)\n" }.joined() }

        /// Gives the stopped cluster the stored data, and new certificates for the cluster ID that the data belongs to.
        private func installFixture(in cluster: LocalCluster) throws {
            let node = cluster.directory + "/nodes/a-1"
            let authorityDirectory = cluster.directory + "/ca"
            let replacedID: String = try ClusterAuthority.load(from: authorityDirectory).clusterID
            for path in [node + "/data", node + "/tls", authorityDirectory] { try FileManager.default.removeItem(atPath: path) }

            let archive = URL(fileURLWithPath: #filePath).deletingLastPathComponent().path + "/Fixtures/first-release.tar.gz"
            let tar = Process()
            tar.executableURL = URL(fileURLWithPath: "/usr/bin/env")
            tar.arguments = ["tar", "-xzf", archive, "--no-same-owner", "-C", node]
            try tar.run()
            tar.waitUntilExit()
            try #require(tar.terminationStatus == 0)

            let storedID = try String(contentsOfFile: node + "/cluster-id", encoding: .utf8)
            let authority = try ClusterAuthority.create(clusterID: storedID)
            try authority.save(to: authorityDirectory)
            try authority.issue(node: NodeID(1)).save(to: node + "/tls")
            for path in [cluster.directory + "/cluster.json", node + "/config.yaml"] {
                let text = try String(contentsOfFile: path, encoding: .utf8)
                try text.replacingOccurrences(of: replacedID, with: storedID).write(toFile: path, atomically: false, encoding: .utf8)
            }
        }

        private func read(_ path: String, at version: Int, _ cluster: LocalCluster) -> String? {
            let result = cluster.run(["volume", "get", "data", path, "-", "--at", "\(version)"])
            return result.status == 0 ? result.output : nil
        }

        @Test func dataOfTheFirstReleaseOpensAndCanBePruned() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            try #require(cluster.run(["down"]).status == 0)
            try installFixture(in: cluster)
            let up = cluster.run(["up", "--detach"])
            try #require(up.status == 0, "\(up)")

            let notes: [String?] = ["one\n", "one\n", "two\n", "two\n"]
            let lists: [String?] = [nil, numbers(5_000), numbers(5_000), numbers(6_000)]
            for version in 1...4 {
                #expect(read("/note", at: version, cluster) == notes[version - 1])
                #expect(read("/dir/numbers", at: version, cluster) == lists[version - 1])
            }
            #expect(cluster.run(["nfs", "get", "share", "/numbers", "-"]).output == numbers(4_000))

            let client = cluster.client(cluster.nodes[0])
            let tokens: [TokenReport]? = try? await client.tokens()
            let hasRisen = await LocalCluster.eventually { try await client.status().featureLevel == UInt64(Release.featureLevel) }
            await client.shutdown()
            let descriptions: [String] = (tokens ?? []).map { $0.about }
            #expect(descriptions == ["reader"])
            try #require(hasRisen)
            let nodes = cluster.run(["node", "list", "--json"]).output
            #expect(nodes.contains("gossip") && !nodes.contains("feature-level"), "\(nodes)")

            let pruned = cluster.run(["volume", "prune", "data", "--keep", "2", "-y"])
            #expect(pruned.output.contains("Dropped 3 versions"), "\(pruned)")
            let restored = cluster.run(["volume", "restore", "data", "/dir/numbers", "--at", "3"])
            #expect(restored.output.contains("1 replaced"), "\(restored)")

            // The log now has entries of both versions.
            try #require(cluster.run(["down"]).status == 0)
            let check = cluster.run(["check", "namespace", cluster.directory])
            #expect(check.status == 0, "\(check)")
            try #require(cluster.run(["up", "--detach"]).status == 0)
            #expect(read("/dir/numbers", at: 4, cluster) == numbers(6_000))
            #expect(read("/dir/numbers", at: 3, cluster) == numbers(5_000))
            #expect(read("/dir/numbers", at: 5, cluster) == numbers(5_000))
            #expect(read("/note", at: 2, cluster) == nil)
        }
    }
}
