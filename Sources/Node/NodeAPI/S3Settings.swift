/// Settings of the S3 API.
package struct S3Settings: Sendable, Hashable, Codable {
    /// Default 7,490. With 0 the node takes a free port at each start, and other nodes cannot forward requests to it.
    package var port = 7_490
    /// Overrides `listen.host`.
    package var host: String?
    /// Serve HTTPS, with the certificate of the HTTPS API. All nodes must agree.
    package var tls = false
    /// Seconds without a new part after which a multipart upload is aborted. Default one day, at most 365 days.
    package var uploadExpirySeconds = 86_400

    package init(port: Int) { self.port = port }

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case port, host, tls
        case uploadExpirySeconds = "upload_expiry_s"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        port = try values.decodeIfPresent(Int.self, forKey: .port) ?? port
        host = try values.decodeIfPresent(String.self, forKey: .host)
        tls = try values.decodeIfPresent(Bool.self, forKey: .tls) ?? tls
        uploadExpirySeconds = try values.decodeIfPresent(Int.self, forKey: .uploadExpirySeconds) ?? uploadExpirySeconds
    }
}
