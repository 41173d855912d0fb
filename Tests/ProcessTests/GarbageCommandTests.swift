import APIClient
import APISchema
import FileAPI
import Foundation
import NIOCore
import Primitives
import Testing

extension Processes {
    /// `atoll gc` with the default grace period of 30 minutes.
    @Suite struct GarbageCommandTests {
        private func collect(_ cluster: LocalCluster, status: Int32) throws -> [JSON] {
            let result = cluster.run(["gc", "--json"])
            #expect(result.status == status, "\(result)")
            return try JSONParser.parse(Array(result.output.utf8)).array("nodes")
        }

        private func writeAndDelete(_ cluster: LocalCluster, _ client: APIClient, _ name: String, seed: UInt64) async throws {
            let volume = try await client.createFilesystem(NewFilesystem(kind: .volume, name: name)).id
            let content = ByteBuffer(bytes: LocalCluster.noise(3_000_000, seed: seed))
            _ = try await client.put(volume, FilePath("big")!, content, options: PutOptions(commit: CommitOptions(wait: .all)))
            #expect(cluster.run(["volume", "delete", name, "--yes"]).status == 0)
            #expect(await cluster.digestsDiffer() == "")
        }

        @Test func freesAtOnceKeepsStagedDataAndReportsUnreachableNodes() async throws {
            let cluster = try LocalCluster(regions: ["a", "b", "c"])
            defer { cluster.end() }
            let client = cluster.client(cluster.nodes[0])
            let kept = try await client.createFilesystem(NewFilesystem(kind: .volume, name: "kept")).id
            let staged = LocalCluster.noise(1_000_000, seed: 1)
            let file = try cluster.write("staged", staged)
            #expect(cluster.run(["volume", "put", "kept", "--stage", file, "/staged"]).status == 0)
            try await writeAndDelete(cluster, client, "first", seed: 2)
            let all = try collect(cluster, status: 0)
            #expect(all.count == 3)
            for node in all {
                let freed = try node.unsigned("freed_bytes")
                #expect(freed > 2_900_000 && freed < 3_500_000, "\(node)")
            }
            #expect(cluster.run(["volume", "commit", "kept"]).status == 0)
            #expect(await LocalCluster.holds(client, kept, "staged", staged))

            try await writeAndDelete(cluster, client, "second", seed: 3)
            #expect(cluster.run(["fault", "kill", cluster.nodes[2].name]).status == 0)
            let some = try collect(cluster, status: 1)
            #expect(some.compactMap { $0["state"]?.text } == ["done", "done", "unreachable"])
            for node in some.prefix(2) {
                let freed = try node.unsigned("freed_bytes")
                let warnings = try node.strings("warnings")
                let protected = try node.unsigned("protected_bytes")
                let namesGrace = warnings.contains { $0.contains("grace period") }
                #expect(freed == 0 && protected > 2_900_000 && namesGrace, "\(node)")
            }
            let advice = cluster.run(["gc"])
            #expect(advice.errors.contains("To free it sooner"), "\(advice)")
            await client.shutdown()
        }
    }
}
