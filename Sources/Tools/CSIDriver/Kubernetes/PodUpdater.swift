import APIClient
import Console
import FileAPI
import Foundation

/// `atoll kubernetes update-pods`: evicts the outdated pods of a StatefulSet, which then recreates them.
///
/// The API server checks each eviction against the disruption budget, so neither a stale read here nor a drain stops a second pod.
package struct PodUpdater: Sendable {
    private static let interval = Duration.seconds(5)

    /// The release's Atoll nodes.
    package struct Nodes: Sendable {
        let domain: String
        let caFile: String
        let tokenFile: String

        package init(domain: String, caFile: String, tokenFile: String) {
            (self.domain, self.caFile, self.tokenFile) = (domain, caFile, tokenFile)
        }
    }

    private let api: KubernetesAPI
    private let namespace: String
    private let name: String

    package init(namespace: String, name: String) throws {
        guard let api = KubernetesAPI() else {
            throw CommandFailure("kubernetes", name, "there is no service account", hint: "run it in the updater's pod")
        }
        (self.api, self.namespace, self.name) = (api, namespace, name)
    }

    /// Runs until SIGTERM. `marker` is created once all pods are up to date and available.
    package func run(_ nodes: Nodes, marker: String) async {
        let stop = StopRequest()
        let loop = Task {
            var previous: [String] = []
            while (try? await Task.sleep(for: Self.interval)) != nil {
                var report: [String] = []
                do { try await step(nodes, marker: marker, &report) } catch { report.append("cannot update: \(error)") }
                if !report.isEmpty, exchange(&previous, with: report) != report { Terminal.line(report.joined(separator: "\n")) }
            }
        }
        _ = await stop.wait()
        loop.cancel()
    }

    /// Returns once all pods are up to date and available. It changes nothing.
    package func wait() async throws {
        var previous = ""
        while true {
            if let set = try await statefulSet() {
                if exchange(&previous, with: set.summary) != set.summary { Terminal.line(set.summary) }
                if set.isUpdated, set.isAvailable { return }
            }
            try await Task.sleep(for: Self.interval)
        }
    }

    /// Nil while its status is that of an earlier specification.
    private func statefulSet() async throws -> StatefulSet? {
        let set = try await api.get(StatefulSet.self, ["apis", "apps", "v1", "namespaces", namespace, "statefulsets", name])
        return set.status.observedGeneration == set.metadata.generation ? set : nil
    }

    private func step(_ nodes: Nodes, marker: String, _ report: inout [String]) async throws {
        guard let set = try await statefulSet() else { return }
        report.append(set.summary)
        guard !set.isUpdated else {
            if set.isAvailable, !LocalFiles.exists(marker) { try LocalFiles.write("", to: marker) }
            return
        }
        if set.isAvailable, let obstacle = await obstacle(nodes) { return report.append("waiting: \(obstacle); see `atoll doctor`") }
        for ordinal in (0..<set.spec.replicas).reversed() {
            let path = ["api", "v1", "namespaces", namespace, "pods", "\(name)-\(ordinal)"]
            let pod: Pod
            do { pod = try await api.get(Pod.self, path) } catch let refusal as KubernetesAPI.Refusal where refusal.status.code == 404 {
                return
            }
            // A pod that is down does not wait its turn: the update may be its repair.
            guard pod.isOutdated(for: set), set.isAvailable || !pod.isReady else { continue }
            do {
                try await api.post(Eviction(pod), to: path + ["eviction"])
                return report.append("evicted \(pod.metadata.name)")
            } catch let refusal as KubernetesAPI.Refusal where refusal.status.code == 429 {
                report.append("cannot evict \(pod.metadata.name) yet: the disruption budget forbids it")
            }
        }
    }

    private func obstacle(_ nodes: Nodes) async -> String? {
        do {
            let client = APIClient(
                address: "https://\(name)-0.\(nodes.domain):7443", token: try TokenFile.first(nodes.tokenFile),
                options: APIClientOptions(timeout: .seconds(10), retryFor: .zero), trust: ClientTrust(caFile: nodes.caFile))
            defer { Task { await client.shutdown() } }
            return try await ReplicaCheck.obstacle(client, domain: nodes.domain)
        } catch {
            return "cannot check the replicas: \((error as? FileFailure)?.cause ?? "\(error)")"
        }
    }
}

private struct Metadata: Decodable {
    let name: String
    let uid: String
    let generation: Int?
    let labels: [String: String]?
    let deletionTimestamp: String?
}

private struct StatefulSet: Decodable {
    struct Specification: Decodable { let replicas: Int }

    /// Kubernetes omits a count of zero.
    struct Status: Decodable {
        let observedGeneration: Int?
        let availableReplicas: Int?
        let updatedReplicas: Int?
        let updateRevision: String?
    }

    let metadata: Metadata
    let spec: Specification
    let status: Status

    var isUpdated: Bool { status.updatedReplicas ?? 0 == spec.replicas }
    var isAvailable: Bool { status.availableReplicas ?? 0 == spec.replicas }
    var summary: String {
        "\(status.updatedReplicas ?? 0) of \(spec.replicas) pods are up to date, and \(status.availableReplicas ?? 0) available"
    }
}

private struct Pod: Decodable {
    struct Condition: Decodable {
        let type: String
        let status: String
    }

    struct Status: Decodable { let conditions: [Condition]? }

    let metadata: Metadata
    let status: Status

    var isReady: Bool { status.conditions?.contains { $0.type == "Ready" && $0.status == "True" } ?? false }

    func isOutdated(for set: StatefulSet) -> Bool {
        metadata.deletionTimestamp == nil && metadata.labels?["controller-revision-hash"] != set.status.updateRevision
    }
}

private struct Eviction: Encodable {
    let apiVersion = "policy/v1"
    let kind = "Eviction"
    let metadata: [String: String]
    /// The uid protects a pod that has been replaced since it was read.
    let deleteOptions: [String: [String: String]]

    init(_ pod: Pod) { (metadata, deleteOptions) = (["name": pod.metadata.name], ["preconditions": ["uid": pod.metadata.uid]]) }
}
