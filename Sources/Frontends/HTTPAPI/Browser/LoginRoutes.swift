internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import Primitives

/// The routes by which a browser logs in and out.
struct LoginRoutes: Sendable {
    let authenticator: Authenticator
    let cookie: LoginCookie
    let links: LoginLinks
    let forwarder: RequestForwarder

    var all: [APIRoute] {
        [
            APIRoute(method: .get, path: "/v1/login", name: "getLogin", about: "The caller's token and its scopes.", givesSchema: "Login") {
                Self.describe($0.principal)
            },
            APIRoute(
                method: .post, path: "/v1/login", name: "logIn", about: "Exchanges a token for the dashboard's login cookie.",
                access: .open,
                takes: .json, gives: .none, takesSchema: "LoginRequest", status: 204
            ) { try await logIn($0) },
            APIRoute(
                method: .delete, path: "/v1/login", name: "logOut", about: "Clears the login cookie.", access: .open, gives: .none,
                status: 204
            ) { request in
                try BrowserPolicy.requireOwnOrigin(request.request)
                return Response(status: .noContent, headers: cookie.clearing)
            },
            APIRoute(
                method: .post, path: "/v1/login-links", name: "createLoginLink",
                about: "Creates a link that logs a browser in with the caller's token. It works once, for two minutes.",
                takes: .json, takesSchema: "LoginLinkRequest", givesSchema: "LoginLink", status: 201
            ) { try await createLink($0) },
        ]
    }

    private func logIn(_ request: APIRequest) async throws -> Response {
        try BrowserPolicy.requireOwnOrigin(request.request)
        let token = try await request.json(knownFields: ["token"]).string("token")
        guard await authenticator.principal(token: token) != nil else {
            let failure = FileFailure(
                .permissionDenied, operation: "log in", object: FileFailure.ReleasedText.api, cause: "the token is not valid here",
                hint: "enter a token of this cluster", reason: .tokenRejected)
            return .failure(failure, status: 401)
        }
        let login = try cookie.setting(token: token, now: .now(), request: request.request.headers)
        return Response(status: .noContent, headers: [.setCookie: login])
    }

    private func createLink(_ request: APIRequest) async throws -> Response {
        let next = try await request.json(knownFields: ["next"]).string("next", default: "/")
        // A browser reads "//host" and "/\host" as another site.
        guard next.hasPrefix("/"), !next.hasPrefix("//"), next.utf8.count <= 2_048,
            next.utf8.allSatisfy({ (0x21...0x7e).contains($0) && $0 != UInt8(ascii: "\\") })
        else { throw JSON.invalid("next", "must be a percent-encoded path on this node") }
        let loginExpiry = request.request.headers[.atollLoginExpiry].flatMap { Int64($0) }.map { WallTime(nanoseconds: $0) }
        let code = links.add(token: request.token, next: next, loginExpiry: loginExpiry)
        let node = await forwarder.ownID()
        return .json(status: .created) { writer in
            writer.object {
                $0.field("path", "/login?node=\(node.rawValue)&code=\(code)")
                $0.field("expires_in_s", LoginLinks.lifetime.components.seconds)
            }
        }
    }

    private static func describe(_ principal: Principal) -> Response {
        let scopes: [AccessScope] = if case .token(let token) = principal { token.scopes } else { [.clusterAdmin] }
        return .json { writer in
            writer.object { writer in
                writer.field("token", principal.label)
                writer.field("admin", principal.isAdmin)
                writer.key("scopes")
                writer.array { writer in for scope in scopes { writer.object { write(scope, to: &$0) } } }
            }
        }
    }

    private static func write(_ scope: AccessScope, to writer: inout JSONWriter) {
        switch scope {
        case .clusterAdmin: writer.field("cluster", "admin")
        case .filesystem(let id, let write):
            writer.field("filesystem", id.description)
            writer.field("write", write)
        case .environment(let name, let write):
            writer.field("environment", APIRoutes.text(name))
            writer.field("write", write)
        }
    }
}
