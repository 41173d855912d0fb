import AsyncHTTPClient
import Console
import Foundation
import NIOCore
import NIOHTTP1
import NIOSSL
import Primitives

/// Calls the Kubernetes API as the pod's service account.
struct KubernetesAPI: Sendable {
    private static let account = "/var/run/secrets/kubernetes.io/serviceaccount"

    struct Refusal: Error, CustomStringConvertible {
        let status: HTTPResponseStatus
        var description: String { "Kubernetes answered \(status)" }
    }

    private let server: HostPort

    /// Nil if there is no service account.
    init?() {
        let environment = ProcessInfo.processInfo.environment
        guard let host = environment["KUBERNETES_SERVICE_HOST"], let port = environment["KUBERNETES_SERVICE_PORT"].flatMap({ Int($0) }),
            LocalFiles.exists(Self.account + "/token")
        else { return nil }
        server = HostPort(host: host, port: port)
    }

    func get<Object: Decodable>(_ type: Object.Type, _ path: [String]) async throws -> Object {
        try JSONDecoder().decode(type, from: Data(try await send(.GET, path, body: nil).readableBytesView))
    }

    func post(_ object: some Encodable, to path: [String]) async throws {
        _ = try await send(.POST, path, body: ByteBuffer(bytes: try JSONEncoder().encode(object)))
    }

    private func send(_ method: HTTPMethod, _ path: [String], body: ByteBuffer?) async throws -> ByteBuffer {
        let segments = path.map { $0.addingPercentEncoding(withAllowedCharacters: .alphanumerics.union(["-", "."])) ?? "" }
        var request = HTTPClientRequest(url: "https://\(server)/\(segments.joined(separator: "/"))")
        request.method = method
        request.tlsConfiguration = .makeClientConfiguration()
        request.tlsConfiguration?.trustRoots = .file(Self.account + "/ca.crt")
        // The kubelet replaces the token every hour.
        request.headers = ["authorization": "Bearer \(try TokenFile.first(Self.account + "/token"))", "content-type": "application/json"]
        request.body = body.map { .bytes($0) }
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: .init(timeout: .init(read: .seconds(10))))
        defer { Task { try? await client.shutdown() } }
        let response = try await client.execute(request, timeout: .seconds(10))
        guard (200..<300).contains(response.status.code) else { throw Refusal(status: response.status) }
        return try await response.body.collect(upTo: 4 << 20)
    }
}
