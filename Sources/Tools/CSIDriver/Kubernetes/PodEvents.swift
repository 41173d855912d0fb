import APISchema
import Console
import Foundation
import Primitives

/// Records events through the driver's service account. The kubelet reports a failed mount as an event, but nothing that happens later.
struct PodEvents: Sendable {
    private struct Event: Encodable {
        let metadata = ["generateName": "atoll-"]
        let source: [String: String]
        let involvedObject: [String: String]
        let type: String
        let reason: String
        let message: String
        let firstTimestamp: String
        let lastTimestamp: String
    }

    private let api: KubernetesAPI
    private let component: String

    init(component: String) throws {
        guard let api = KubernetesAPI() else {
            throw CommandFailure("csi", "--events", "there is no service account", hint: "run it in a pod that has one, or omit --events")
        }
        (self.api, self.component) = (api, component)
    }

    /// A failure is logged.
    func record(_ notice: PodNotice) async {
        let (pod, now) = (notice.pod, WallTime(nanoseconds: Int64(Date().timeIntervalSince1970) * 1_000_000_000).rfc3339)
        let event = Event(
            source: ["component": component],
            involvedObject: ["apiVersion": "v1", "kind": "Pod", "namespace": pod.namespace, "name": pod.name, "uid": pod.uid],
            type: notice.isWarning ? "Warning" : "Normal", reason: notice.reason, message: notice.message, firstTimestamp: now,
            lastTimestamp: now)
        do { try await api.post(event, to: ["api", "v1", "namespaces", pod.namespace, "events"]) } catch {
            Terminal.error("warning: cannot record the event \(notice.reason) of \(Terminal.escaped(pod.description)): \(error)")
        }
    }
}
