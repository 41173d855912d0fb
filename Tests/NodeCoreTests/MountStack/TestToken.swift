import FileAPI
import Primitives
import Synchronization

/// The token that a mount sends, with the rules by which the API server gives sessions to tokens.
final class TestToken: Sendable {
    private static let issued = Mutex<[Digest: SessionOwner]>([:])
    private let current = Mutex(TestToken.issue())

    private static func issue() -> Digest {
        issued.withLock { issued in
            let digest = SHA256.hash(Array("token \(issued.count)".utf8))
            issued[digest] = SessionOwner(token: UInt64(issued.count + 1))
            return digest
        }
    }

    var digest: Digest { current.withLock { $0 } }
    private var owner: SessionOwner? { Self.issued.withLock { [digest] in $0[digest] } }

    func replace() { current.withLock { $0 = Self.issue() } }

    func authorized(_ requested: SessionOptions) throws(FileFailure) -> SessionOptions {
        var options = requested
        options.owner = owner
        options.formerOwner = Self.issued.withLock { issued in requested.formerToken.flatMap { issued[$0] } }
        guard let predecessor = options.succeeds, !options.maySucceed(predecessor.session) else { return options }
        guard options.formerToken != nil else { throw Self.denied(predecessor.session) }
        options.succeeds = nil
        return options
    }

    func owns(_ session: SessionID) -> Bool { session.owner == owner }

    static func denied(_ session: SessionID) -> FileFailure {
        FileFailure(
            .permissionDenied, operation: "use", object: "session \(session.rawValue)", cause: "this token did not open it",
            reason: .otherToken)
    }
}
