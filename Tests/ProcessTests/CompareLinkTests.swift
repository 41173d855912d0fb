import Foundation
import Testing

extension Processes {
    /// A live report describes the links and the client that it ran with.
    @Suite(.serialized) struct CompareLinkTests {
        @Test(.long) func labelsComeFromTheLinksAsTheyAre() throws {
            let cluster = try LocalCluster(regions: ["north", "east"], map: "toy")
            defer { cluster.end() }
            let events = [
                #""op": "read", "path": "in/a", "bytes": 3000000"#, #""op": "write", "path": "b", "bytes": 5000"#,
                #""op": "lock-shared", "path": "b""#, #""op": "setattr", "path": "b""#, #""op": "rename", "path": "b", "to": "c""#,
            ]
            let lines = [#"{"atoll_trace": 2, "name": "t"}"#] + events.map { #"{"at": 0, "region": "home", \#($0)}"# }
            let compare = ["compare", "--no-faults", "--json", "--trace", try cluster.write("t.jsonl", lines.joined(separator: "\n"))]

            let other = cluster.run(compare + ["--map", try cluster.write("slow.csv", "north,east,300\n")])
            #expect(other.status == 2 && other.errors.contains("300 ms, but 20.0 ms on the cluster's map"), "\(other)")

            #expect(cluster.run(["fault", "slow", "north", "east", "--rtt", "15"]).status == 0)
            let result = cluster.run(compare + ["--map", "toy"])
            #expect(result.status == 0 && result.errors.contains("warning: the links were changed by `atoll fault`"), "\(result.errors)")
            let report = LocalCluster.json(result)
            #expect(report["client"] as? String == "modelled-mount")
            #expect((report["results"] as? [[String: Any]])?.allSatisfy { $0["errors"] as? Int == 0 } == true, "\(report["notes"] ?? "")")
            let passes = (report["verdict"] as? [String: Any])?["passes"] as? [[String: Any]] ?? []
            #expect(passes.compactMap { $0["rtt_ms"] as? Double } == [0, 35], "\(passes)")
        }
    }
}
