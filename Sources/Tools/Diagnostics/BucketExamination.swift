import APIClient
import LocalCluster

/// Reports whether the nodes that have a bucket can use it.
struct BucketExamination {
    let cluster: ClusterNodes

    func findings() async -> [Finding] {
        let answers = await cluster.ask(within: .seconds(10)) { client in
            try await client.metrics().split(separator: "\n").first { $0.hasPrefix("atoll_object_store_failing ") }.map(String.init) ?? ""
        }
        return answers.filter { !$0.answer.isEmpty }.map {
            let subject = "object store of \($0.node.name)"
            guard $0.answer.hasSuffix(" 1") else { return Finding(.good, subject, "no request is failing") }
            return Finding(.wrong, subject, "requests are failing, and writes stop when the cache is full; the node's log has the cause")
        }
    }
}
