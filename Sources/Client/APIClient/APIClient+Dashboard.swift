package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

/// The routes behind the dashboard.
extension APIClient {
    /// As `status`, with each replica's size in place of its digest.
    package func statusWithSizes() async throws(FileFailure) -> NodeReport {
        try NodeReport(json: try await json(Call(.GET, "/v1/status?sizes=true", object: "node")))
    }

    /// A URL that logs a browser in with this client's token, and leads to the page at `next`.
    package func loginLink(to next: String) async throws(FileFailure) -> String {
        let call = Call(.POST, "/v1/login-links", object: "login link").with { writer in writer.object { $0.field("next", next) } }
        return APIAddress.origin(address) + (try await json(call).string("path"))
    }

    /// Times a read and a write on this node.
    package func probe(_ filesystem: FilesystemID, within: Duration) async throws(FileFailure) -> ProbeSample {
        var call = Call(.POST, "/v1/probe", object: filesystem.description).with { writer in
            writer.object {
                $0.field("filesystem", filesystem.description)
                $0.field("local", true)
            }
        }
        call.timeout = within
        return try ProbeSample(json: try await json(call).array("samples").first ?? .null)
    }
}
