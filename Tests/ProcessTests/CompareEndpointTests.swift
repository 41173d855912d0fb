import Foundation
import Testing

extension Processes {
    /// `atoll compare --endpoint`, with no access to the cluster's directory.
    @Suite(.serialized) struct CompareEndpointTests {
        @Test(.long) func everyRegionIsMeasuredAndNoFaultIsInjected() throws {
            let cluster = try LocalCluster(regions: ["north", "east"], map: "toy")
            defer { cluster.end() }
            let workload = try cluster.write("tiny.yaml", CompareTests.workload)
            let processes = cluster.processNumbers()
            let result = LocalCluster.run(
                [
                    "compare", "--endpoint", cluster.node(in: "east").http, "--token-file", cluster.directory + "/admin-token", "-w",
                    workload,
                    "--json",
                ], in: cluster.folder)
            #expect(result.status == 0 && result.errors.contains("faults are never injected"), "\(result.errors)")
            let report = LocalCluster.json(result)
            let rows = report["results"] as? [[String: Any]] ?? []
            #expect(Set(rows.compactMap { $0["region"] as? String }) == ["north", "east"])
            #expect((report["map"] as? [String: Any])?["primary"] as? String == "east")
            #expect(((report["faults"] as? [String: Any])?["left_out"] as? String)?.contains("never injected") == true)
            #expect(cluster.processNumbers() == processes)
            #expect(!cluster.run(["volume", "list"]).output.contains("compare-"))
        }
    }
}
