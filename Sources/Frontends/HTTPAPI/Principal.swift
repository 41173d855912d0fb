internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// Who asks, by its bearer token.
enum Principal: Sendable {
    /// A route that needs no token.
    case anyone
    /// A token of the node's admin token file.
    case admin
    /// A token of the catalog.
    case token(AccessToken)

    /// What the catalog writes down as the author of a change.
    var label: String {
        switch self {
        case .anyone: "anyone"
        case .admin: "admin"
        case .token(let token): token.id.description
        }
    }

    var isAdmin: Bool {
        switch self {
        case .anyone: false
        case .admin: true
        case .token(let token): token.isAdmin
        }
    }

    func allows(_ record: FilesystemRecord, write: Bool) -> Bool {
        switch self {
        case .anyone: false
        case .admin: true
        case .token(let token): token.allows(record, write: write)
        }
    }

    func allows(_ environment: EnvironmentName, write: Bool) -> Bool {
        switch self {
        case .anyone: false
        case .admin: true
        case .token(let token): token.allows(environment, write: write)
        }
    }

    static func denied(
        _ operation: String, _ object: String, hint: String = "use a token whose scope covers it", reason: FileFailure.Reason? = nil
    ) -> FileFailure {
        FileFailure(
            .permissionDenied, operation: operation, object: object, cause: "the token does not allow it", hint: hint, reason: reason)
    }
}

/// Turns the header `Authorization: Bearer …` into a principal. Tokens are compared by their SHA-256,
/// so neither the time taken nor memory tells anything of them.
struct Authenticator: Sendable {
    let service: any NodeService
    let adminTokens: AdminTokens

    /// Nil where there is no token, or one that is unknown, revoked or expired.
    func principal(of request: Request) async -> Principal? { await principal(tokenHash: Self.tokenHash(request.headers[.authorization])) }

    func principal(token: String) async -> Principal? { await principal(tokenHash: Self.tokenHash("Bearer \(token)")) }

    func principal(tokenHash hash: Digest?) async -> Principal? {
        guard let hash else { return nil }
        if adminTokens.hashes.contains(hash) { return .admin }
        guard let token = await service.catalog().token(secretHash: hash, at: WallTime.now()) else { return nil }
        return .token(token)
    }

    static func tokenHash(_ authorization: String?) -> Digest? {
        guard let authorization, authorization.utf8.count <= 512 else { return nil }
        let parts = authorization.split(separator: " ", maxSplits: 1)
        guard parts.count == 2, parts[0].lowercased() == "bearer" else { return nil }
        return SHA256.hash(Array(parts[1].utf8))
    }
}
