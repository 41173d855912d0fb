import Catalog
import HTTPAPI
import HTTPTypes
import HummingbirdCore
import NodeAPI
import Primitives
import S3Protocol

/// The audit events of the S3 API: refusals, and the creation and deletion of buckets.
struct S3Audit: Sendable {
    static let forwardedForHeader = "atoll-forwarded-for"

    let service: any NodeService
    let request: S3Request

    /// The token is the one that the request names, which a refused request may not own.
    func refusal(_ error: S3Error) async {
        guard error.code.status == 403, error.code != .quotaExceeded else { return }
        var event = event(.refusal, request.http.method.rawValue)
        event.object = request.bucket.isEmpty ? nil : "bucket \(request.bucket)"
        (event.status, event.error) = (403, error.code.name)
        let signed = request.header("authorization")?.split(separator: "Credential=").dropFirst().first.map(String.init)
        let key = (signed ?? request.query("X-Amz-Credential") ?? request.query("AWSAccessKeyId") ?? "").prefix { $0 != "/" }
        if let id = S3Credential.token(ofAccessKey: String(key)), let token = await service.catalog().tokens[id] { event.identify(token) }
        service.audit?.recordLimited(event)
    }

    /// Records a change of the catalog with its outcome.
    func change(_ action: String, of object: String, by token: AccessToken, _ body: () async throws -> Void) async throws {
        var event = event(.change, action)
        event.identify(token)
        (event.object, event.status) = (object, 200)
        do { try await body() } catch {
            let code = S3Error(error).code
            (event.status, event.error) = (code.status, code.name)
            await service.audit?.record(event)
            throw error
        }
        await service.audit?.record(event)
    }

    private func event(_ kind: AuditEvent.Kind, _ action: String) -> AuditEvent {
        var event = AuditEvent(kind, .s3, action: action, address: request.address)
        event.forwardedFor = request.header(Self.forwardedForHeader)
        return event
    }
}
