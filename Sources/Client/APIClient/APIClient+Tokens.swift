internal import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

/// One permission of a new token.
package enum TokenScope: Hashable, Sendable {
    case admin
    case filesystem(FilesystemID, write: Bool)
    case environment(String, write: Bool)

    fileprivate func write(to writer: inout JSONWriter) {
        writer.object { writer in
            switch self {
            case .admin: writer.field("cluster", "admin")
            case .filesystem(let id, let write):
                writer.field("filesystem", id.description)
                writer.field("write", write)
            case .environment(let name, let write):
                writer.field("environment", name)
                writer.field("write", write)
            }
        }
    }
}

extension APIClient {
    /// The secret is returned only this once.
    package func createToken(about: String, scopes: [TokenScope], expiresIn: Duration? = nil) async throws(FileFailure)
        -> (id: UInt64, secret: String)
    {
        let call = Call(.POST, "/v1/tokens", object: about).with { writer in
            writer.object { writer in
                writer.field("description", about)
                if let expiresIn { writer.field("expires_in_s", expiresIn.components.seconds) }
                writer.key("scopes")
                writer.array { writer in for scope in scopes { scope.write(to: &writer) } }
            }
        }
        let json = try await json(call)
        return (try json.unsigned("id"), try json.string("token"))
    }
}
