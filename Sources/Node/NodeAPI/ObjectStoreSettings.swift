/// The bucket that holds a node's sealed packs. All nodes of a region should name the same one.
package struct ObjectStoreSettings: Sendable, Hashable, Codable {
    package static let cacheRange: ClosedRange<UInt64> = 16 << 20...1 << 50

    /// `s3://BUCKET[/PREFIX]`
    package var url: String
    /// `http(s)://HOST[:PORT]`; nil for AWS.
    package var endpoint: String?
    /// The bucket's region, for signatures.
    package var region = "us-east-1"
    /// An AWS credentials file. Nil takes the keys from the environment.
    package var credentialsFile: String?
    /// The certificates to trust instead of the system's.
    package var caFile: String?
    /// Bound of the file content on the local disk. Default 10 GiB, at least 16 MiB.
    package var cacheBytes: UInt64 = 10 << 30
    /// Seconds after which a pack is uploaded although it is not full. Default 60, range 1 to 86,400.
    package var uploadAfterSeconds = 60
    /// Seconds that a write waits for an upload when the backlog is full. Nil means 20, range 1 to 20.
    package var backlogTimeoutSeconds: Int?
    /// The object that a refusal to start named. The node then takes the prefix from the directory that wrote it.
    package var takeOver: String?
    /// A file of 32 random bytes (mode 0600) that encrypts the packs. Nil for no encryption.
    package var keyFile: String?
    /// The keys that `keyFile` replaces.
    package var previousKeyFiles: [String]?

    package init(url: String) { self.url = url }

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case url, endpoint, region
        case credentialsFile = "credentials_file"
        case caFile = "ca_file"
        case cacheBytes = "cache_bytes"
        case uploadAfterSeconds = "upload_after_s"
        case backlogTimeoutSeconds = "backlog_timeout_s"
        case takeOver = "take_over"
        case keyFile = "key_file"
        case previousKeyFiles = "previous_key_files"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        url = try values.decode(String.self, forKey: .url)
        endpoint = try values.decodeIfPresent(String.self, forKey: .endpoint)
        region = try values.decodeIfPresent(String.self, forKey: .region) ?? region
        credentialsFile = try values.decodeIfPresent(String.self, forKey: .credentialsFile)
        caFile = try values.decodeIfPresent(String.self, forKey: .caFile)
        cacheBytes = try values.decodeIfPresent(UInt64.self, forKey: .cacheBytes) ?? cacheBytes
        uploadAfterSeconds = try values.decodeIfPresent(Int.self, forKey: .uploadAfterSeconds) ?? uploadAfterSeconds
        backlogTimeoutSeconds = try values.decodeIfPresent(Int.self, forKey: .backlogTimeoutSeconds)
        takeOver = try values.decodeIfPresent(String.self, forKey: .takeOver)
        keyFile = try values.decodeIfPresent(String.self, forKey: .keyFile)
        previousKeyFiles = try values.decodeIfPresent([String].self, forKey: .previousKeyFiles)
    }
}
