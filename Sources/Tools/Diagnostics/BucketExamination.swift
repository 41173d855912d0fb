import APIClient
import LocalCluster

/// Reports whether the nodes that have a bucket can use it.
struct BucketExamination {
    /// A single claim can leave a delete marker because its upload was retried.
    private static let retainedClaimsMax: Double = 2

    let cluster: ClusterNodes

    func findings() async -> [Finding] {
        let all = await NodeMetrics.collect(cluster)
        return all.compactMap(requests) + all.compactMap(deleteMarkers)
    }

    private func requests(_ metrics: NodeMetrics) -> Finding? {
        guard let failing = metrics.value("atoll_object_store_failing") else { return nil }
        let subject = "object store of \(metrics.node.name)"
        guard failing == 1 else { return Finding(.good, subject, "no request is failing") }
        return Finding(.wrong, subject, "requests are failing, and writes stop when the cache is full; the node's log has the cause")
    }

    private func deleteMarkers(_ metrics: NodeMetrics) -> Finding? {
        guard let retained = metrics.value("atoll_object_store_retained_claims"), retained > Self.retainedClaimsMax else { return nil }
        return Finding(
            .doubtful, "bucket versioning of \(metrics.node.name)",
            "each upload leaves a delete marker, and these slow later uploads; allow s3:DeleteObjectVersion on the keys */owner/*, "
                + "or let a lifecycle rule remove noncurrent versions and expired delete markers")
    }
}
