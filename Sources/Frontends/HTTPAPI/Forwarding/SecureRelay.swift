internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore

// A token that arrived over TLS is never relayed over plain HTTP.

extension HTTPField.Name {
    /// Set by the HTTPS listener and removed by the plain one. `x-forwarded-proto` cannot serve: a proxy in front of a cluster without
    /// HTTPS sets that too.
    static let atollTLS = Self("atoll-tls")!
}

extension APIRequest {
    /// Whether the request arrived on this node's HTTPS listener.
    var isSecure: Bool { request.headers.contains(.atollTLS) }
}

extension FileFailure {
    /// `nodes` could serve the request, but only over plain HTTP.
    static func needsHTTPS(_ operation: String, nodes: [String]) -> FileFailure {
        FileFailure(
            .unavailable, operation: operation, object: "node",
            cause: "cannot forward an HTTPS request over plain HTTP to \(nodes.joined(separator: ", "))",
            hint: "set listen.https on every node")
    }
}
