/// Bounds and names that both sides of the API share.
package enum APILimits {
    /// Bytes of one `read` or `write`, and of the largest window of a streamed file.
    package static let windowBytes: UInt32 = 4 << 20
    /// Bytes of a group's state that go into one answer.
    package static let snapshotBytes = 1 << 30
    /// Bytes of a JSON request.
    package static let requestBytes = 1 << 20
    /// Bytes of the JSON at the start of a binary request: `ChangeBatch.encodedLimit` with every byte escaped, and the field names.
    package static let batchDocumentBytes = 4 << 20
    /// Bytes of a JSON reply that a client takes (a listing of 10,000 long names fits).
    package static let replyBytes = 64 << 20
    /// Bytes of a commit message.
    package static let messageBytes = 4_096
    /// How long a request may take: the default, and the range that `atoll-timeout-ms` allows.
    package static let timeout = Duration.seconds(30)
    package static let timeoutMillisecondsMaximum: Int64 = 600_000
}

/// Header names of the API.
package enum APIHeader {
    /// Request: how long the node may take, in milliseconds (1 to 600,000; 30,000 without it).
    package static let timeout = "atoll-timeout-ms"
    /// The client never closes only its sending side, so the node cancels its change at once.
    package static let cancelOnClose = "atoll-cancel-on-close"
    /// The client repeats a volume's request on another node, so this one cancels it if its disk stalls.
    package static let cancelOnStall = "atoll-cancel-on-stall"
    /// Request: how long a whole upload may take, in milliseconds. The timeout bounds only each of its steps.
    package static let uploadTimeout = "atoll-upload-timeout-ms"
    /// Request: the time on the receiver's wall clock from which it must not make the change, in nanoseconds since 1970.
    package static let expiry = "atoll-expiry-ns"
    /// Request: the time on the receiver's wall clock from which it must refuse the request on arrival, in nanoseconds since 1970.
    package static let arriveBy = "atoll-arrive-by-ns"
    /// Reply to a request that arrived too late: the node's wall clock.
    package static let clock = "atoll-clock-ns"
    /// Request: the id of the node that must serve it, such as the session's; any other node forwards the request there. Reply to an
    /// upgrade: the node that accepted the connection.
    package static let node = "atoll-node"
    /// Reply of `/healthz`: `NodeReport.fingerprint`.
    package static let fingerprint = "atoll-fingerprint"
    /// Request: the highest feature level that the client supports.
    package static let featureLevel = "atoll-feature-level"
    /// Request: how often nodes have forwarded it.
    package static let hops = "atoll-hops"
    /// Request: the region of each node that has forwarded it.
    package static let via = "atoll-via-region"
    /// Request: a value that all attempts of one change share. Reply: `true` if an earlier attempt had made the change.
    package static let idempotencyKey = "idempotency-key"
    package static let replayed = "atoll-replayed"
    /// Reply, also of the S3 API: `true` if it comes from a replica that may lack commits, because the leader is unreachable.
    package static let mayBeStale = "atoll-may-be-stale"
    /// Reply of a `read` and of file routes: `OperationCost.header`.
    package static let cost = "atoll-cost"
    /// Reply of a `read` in a session that wants to be told: `FileOutcome.waitsHeader`.
    package static let waits = "atoll-waits"
    /// Reply of a `read`: whether the file ended there (`true` or `false`).
    package static let endOfFile = "atoll-end-of-file"
    /// Reply of `read_files`: the length of the JSON that precedes the content.
    package static let documentBytes = "atoll-document-bytes"
    /// Reply of file routes: modification time (nanoseconds since 1970) and permission bits (decimal).
    package static let modified = "atoll-mtime-ns"
    package static let permissions = "atoll-permissions"
    /// Reply of `GET /v1/groups/{group}/snapshot`: metadata (XDR in base64), and the SHA-256 of the body.
    package static let snapshot = "atoll-snapshot"
    package static let digest = "atoll-digest"
}
