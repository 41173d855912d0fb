internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore

extension HTTPField.Name {
    static let atollCSRF = Self("atoll-csrf")!
    /// Set by the node that reads a login cookie: when that login ends, in nanoseconds since 1970.
    static let atollLoginExpiry = Self("atoll-login-expiry-ns")!
    static let fetchSite = Self("sec-fetch-site")!
    static let forwardedProtocol = Self("x-forwarded-proto")!
    fileprivate static let referrerPolicy = Self("referrer-policy")!
}

/// The rules that keep other sites, and stored files, from acting with a visitor's login.
enum BrowserPolicy {
    private static let pagePolicy = """
        default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'none'; \
        base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'
        """

    /// Refuses an API request that another origin may have caused. SameSite does not suffice: all ports of a host are one site.
    ///
    /// Another origin cannot send a custom header without a CORS preflight, which no route grants.
    static func requireOwnOrigin(_ request: Request) throws(FileFailure) {
        let isSafeMethod = request.method == .get || request.method == .head
        let isOwnOrigin = ["same-origin", "none"].contains(request.headers[.fetchSite] ?? "none")
        guard !isOwnOrigin || !(isSafeMethod || request.headers[.atollCSRF] != nil) else { return }
        throw FileFailure(
            .permissionDenied, operation: request.method.rawValue, object: "login", cause: "the request may come from another site",
            hint: "send a bearer token; the login cookie needs the dashboard's origin and the header atoll-csrf")
    }

    /// For pages and their static files.
    static func protectPage(_ response: inout Response) {
        protect(&response, policy: pagePolicy)
        response.headers[.referrerPolicy] = "no-referrer"
    }

    /// For API responses to a browser. Stored content is downloaded and never rendered or run, whatever it holds.
    static func protectData(_ response: inout Response) {
        protect(&response, policy: "default-src 'none'; frame-ancestors 'none'; sandbox")
        if response.headers[.contentType] == "application/octet-stream" { response.headers[.contentDisposition] = "attachment" }
    }

    private static func protect(_ response: inout Response, policy: String) {
        response.headers[.contentSecurityPolicy] = policy
        response.headers[.xContentTypeOptions] = "nosniff"
        response.headers[.crossOriginResourcePolicy] = "same-origin"
        if response.headers[.cacheControl] == nil { response.headers[.cacheControl] = "no-store" }
    }
}
