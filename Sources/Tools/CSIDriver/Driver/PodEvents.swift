import APISchema
import AsyncHTTPClient
import Console
import Foundation
import NIOCore
import NIOHTTP1
import NIOSSL
import Primitives

/// Records events through the driver's service account. The kubelet reports a failed mount as an event, but only logs a failed unmount.
struct PodEvents: Sendable {
    private static let account = "/var/run/secrets/kubernetes.io/serviceaccount"

    private let server: HostPort
    private let component: String

    init(component: String) throws {
        let environment = ProcessInfo.processInfo.environment
        guard let host = environment["KUBERNETES_SERVICE_HOST"], let port = environment["KUBERNETES_SERVICE_PORT"].flatMap({ Int($0) }),
            LocalFiles.exists(Self.account + "/token")
        else {
            throw CommandFailure("csi", "--events", "there is no service account", hint: "run it in a pod that has one, or omit --events")
        }
        (server, self.component) = (HostPort(host: host, port: port), component)
    }

    /// A failure is logged.
    func warn(_ pod: PodReference, reason: String, message: String) async {
        let client = HTTPClient(eventLoopGroupProvider: .singleton)
        do {
            let namespace = pod.namespace.addingPercentEncoding(withAllowedCharacters: .alphanumerics.union(["-"])) ?? ""
            var request = HTTPClientRequest(url: "https://\(server)/api/v1/namespaces/\(namespace)/events")
            request.method = .POST
            request.tlsConfiguration = .makeClientConfiguration()
            request.tlsConfiguration?.trustRoots = .file(Self.account + "/ca.crt")
            request.headers = [
                "authorization": "Bearer \(try TokenFile.first(Self.account + "/token"))", "content-type": "application/json",
            ]
            request.body = .bytes(ByteBuffer(string: event(pod, reason, message)))
            let status = try await client.execute(request, timeout: .seconds(10)).status
            if status != .created { Terminal.error("warning: cannot record an event: Kubernetes answered \(status)") }
        } catch {
            Terminal.error("warning: cannot record an event: \(error)")
        }
        try? await client.shutdown()
    }

    private func event(_ pod: PodReference, _ reason: String, _ message: String) -> String {
        let now = WallTime(nanoseconds: Int64(Date().timeIntervalSince1970) * 1_000_000_000).rfc3339
        return JSONWriter.text { writer in
            writer.object { writer in
                writer.key("metadata")
                writer.object { $0.field("generateName", "atoll-") }
                writer.key("source")
                writer.object { $0.field("component", component) }
                writer.key("involvedObject")
                writer.object {
                    $0.field("apiVersion", "v1")
                    $0.field("kind", "Pod")
                    $0.field("namespace", pod.namespace)
                    $0.field("name", pod.name)
                    $0.field("uid", pod.uid)
                }
                writer.field("type", "Warning")
                writer.field("reason", reason)
                writer.field("message", message)
                writer.field("firstTimestamp", now)
                writer.field("lastTimestamp", now)
            }
        }
    }
}
