extension FileFailure {
    /// The node does not accept the token at all. A valid token that lacks a right gets a failure that names the object.
    package var isAboutToken: Bool { code == .permissionDenied && object == "API" }

    /// The token is valid, but another one has opened the session.
    package var isOfOtherToken: Bool { code == .permissionDenied && object.hasPrefix("session ") }
}
