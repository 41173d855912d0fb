internal import Catalog
internal import FileAPI

/// Session ownership: a limited token reaches only the sessions that it opened. Admin tokens reach all.
extension Principal {
    /// The owner of the sessions that this principal opens.
    func sessionOwner() throws(FileFailure) -> SessionOwner {
        switch self {
        case .anyone: throw Self.denied("open", "session")
        case .admin: return .administrator
        case .token(let token):
            guard let owner = SessionOwner(token: token.id.rawValue) else {
                throw FileFailure(
                    .notSupported, operation: "open", object: "session", cause: "tokens numbered 2^30 or higher cannot own sessions",
                    hint: "use an older token")
            }
            return owner
        }
    }

    func requireOwnership(of session: SessionID) throws(FileFailure) {
        if isAdmin { return }
        let owner = try sessionOwner()
        guard session.owner == owner else { throw Self.denied("use", "session \(session.rawValue)", reason: .otherToken) }
    }

    /// Checks that this principal may end the locks of `session`.
    func requireRightToSucceed(_ session: SessionID) throws(FileFailure) {
        if isAdmin { return }
        let owner = try sessionOwner()
        guard session.owner == owner else {
            throw FileFailure(
                .permissionDenied, operation: "succeed", object: "session \(session.rawValue)", cause: "this token did not open it",
                hint: "use the token that opened it, or omit succeeds_node and succeeds_session", reason: .otherToken)
        }
    }
}
