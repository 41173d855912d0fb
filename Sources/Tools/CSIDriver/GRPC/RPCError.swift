import Console
import FileAPI

/// A gRPC status other than OK. The kubelet copies the message into the pod's events, so it is one line.
struct RPCError: Error, Codable, Sendable {
    enum Code: Int, Codable, Sendable {
        case invalidArgument = 3
        case notFound = 5
        case alreadyExists = 6
        case permissionDenied = 7
        case resourceExhausted = 8
        case failedPrecondition = 9
        case aborted = 10
        case outOfRange = 11
        case unimplemented = 12
        case `internal` = 13
        case unavailable = 14
        case dataLoss = 15
        case unauthenticated = 16
    }

    let code: Code
    let message: String

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = Terminal.escaped(String(decoding: message.utf8.prefix(900), as: UTF8.self))
    }

    init(_ error: any Error) { self = error as? RPCError ?? RPCError(.internal, "\(error)") }

    /// `subject` says what failed, and `missing` what to do if that does not exist.
    init(_ failure: FileFailure, _ subject: String, missing: String) {
        let (code, hint): (Code, String) =
            switch failure.code {
            case .permissionDenied where failure.has(.tokenRejected): (.unauthenticated, "correct the key 'token' of the volume's Secret")
            case .permissionDenied, .notPermitted, .readOnly: (.permissionDenied, "use a token with that right")
            case .notFound: (.notFound, missing)
            case .wrongKind: (.invalidArgument, "correct the attribute 'kind'")
            case .invalid, .nameTooLong, .notDirectory: (.invalidArgument, "correct the volume's attributes")
            case .unavailable, .timedOut, .overloaded: (.unavailable, "check the cluster with `atoll doctor`")
            default: (.failedPrecondition, failure.hint)
            }
        self.init(code, "\(subject): \(failure.cause)" + (hint.isEmpty ? "" : "; \(hint)"))
    }
}
