internal import AsyncHTTPClient
internal import FileAPI
internal import NIOCore
internal import NIOHTTP1
internal import NIOPosix
internal import NIOSSL
internal import Primitives

extension FileFailure {
    /// Clears `wasNotSent`, which must not leave its request: this failure may go on to fail another request that was sent.
    var withoutMark: FileFailure { FileFailure(code, operation: operation, object: object, cause: cause, hint: hint, reason: reason) }

    /// What the HTTP client threw, in the words of this project.
    init(_ error: any Error, call: APIClient.Call, address: String) {
        func make(_ code: Code, _ cause: String, hint: String = "", reason: Reason? = nil) -> FileFailure {
            FileFailure(code, operation: call.method.rawValue, object: call.object, cause: cause, hint: hint, reason: reason)
        }
        func notSent(_ cause: String, hint: String, reason: Reason? = nil) -> FileFailure {
            var failure = make(.unavailable, cause, hint: hint, reason: reason)
            failure.wasNotSent = true
            return failure
        }
        // A repeatable POST is a query, or does no harm if it has taken effect.
        let isHarmless = [.GET, .HEAD].contains(call.method) || call.method == .POST && call.isRepeatable
        let unanswered = isHarmless ? "see `atoll status`" : "outcome unknown; see `atoll status`, and check before retrying"
        switch error {
        case let failure as FileFailure: self = failure
        case let error as NeverSent:
            let reason = error.cause.map { ": \(($0 as? FileFailure)?.cause ?? "\($0)")" } ?? ""
            self = notSent("no connection to \(address) for operations\(reason)", hint: "see `atoll status`")
        case let error as HTTPClientError where [.connectTimeout, .tlsHandshakeTimeout, .getConnectionFromPoolTimeout].contains(error):
            self = notSent("no connection to \(address) in time", hint: "see `atoll status`")
        case let error as HTTPClientError where error == .deadlineExceeded || error == .readTimeout || error == .writeTimeout:
            // Nothing of an upload is kept before its last byte has come.
            self =
                call.deadline != nil
                ? make(
                    .timedOut, "not all bytes were sent to \(address) and acknowledged in time",
                    hint: "check before retrying: data that arrived in full may have been stored")
                : make(
                    .timedOut, "\(address) did not answer in time",
                    hint: unanswered)
        case let error as HTTPClientError where error == .cancelled: self = make(.timedOut, "cancelled")
        case let error as HTTPClientError where error == .remoteConnectionClosed || error == .uncleanShutdown:
            self = make(
                .unavailable, "\(address) closed the connection before the response arrived",
                hint: unanswered)
        case is NIOConnectionError:
            self = notSent(
                "nothing listens at \(address)", hint: "is the cluster up? see `atoll status` and `atoll up`", reason: .needsLocalCluster)
        case let error as IOError where error.errnoCode == 111:
            self = notSent(
                "nothing listens at \(address)", hint: "is the cluster up? see `atoll status` and `atoll up`", reason: .needsLocalCluster)
        case NIOSSLError.handshakeFailed:
            self = notSent(
                "\(address) did not complete the TLS handshake",
                hint: "is this the node's listen.https port? if it is a load balancer, check that a node is ready")
        case is IOError, is ChannelError, is HTTPParserError, is NIOSSLError, is BoringSSLError:
            self = make(
                .unavailable, "the connection to \(address) broke before the response arrived",
                hint: unanswered)
        case is NIOTooManyBytesError: self = make(.tooLarge, "the response exceeds this client's size limit")
        case is CancellationError: self = make(.timedOut, "cancelled")
        case let error as HTTPClientError: self = make(.ioError, "the exchange with \(address) failed: \(error.shortDescription)")
        case let error as XDRError: self = make(.ioError, "cannot decode the response from \(address): \(error)")
        // What the source of an upload threw has words of its own.
        default: self = make(.ioError, "\(error)")
        }
    }
}
