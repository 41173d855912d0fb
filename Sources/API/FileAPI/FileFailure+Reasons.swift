package import Primitives

extension FileFailure {
    /// A cause that callers act on, where the code alone is not specific enough. No decision reads a failure's text.
    ///
    /// The raw value is the word in JSON, and the position, counted from 1, is the number in XDR. Add new cases at the end.
    package enum Reason: String, Sendable, CaseIterable {
        /// The node does not accept the token at all. A valid token that lacks a right gets a failure that names the object.
        case tokenRejected = "token_rejected"
        /// The token is valid, but another one has opened the session.
        case otherToken = "other_token"
        /// The request does not match the API's schema.
        case malformedRequest = "malformed_request"
        /// The handshake failed in a way that a retry does not fix. The request was not sent, and another node may still serve it.
        case tlsRefused = "tls_refused"
        /// The hint recommends `atoll up`, which applies only to a local cluster.
        case needsLocalCluster = "needs_local_cluster"
        /// The node has no such session: it was idle too long, or the node has restarted.
        case sessionEnded = "session_ended"
        /// The session has ended because a successor has replaced it.
        case sessionReplaced = "session_replaced"
        /// The session no longer shows the view for which the request was made. Nothing was done.
        case sessionMoved = "session_moved"
        /// The NFS server has no session, because the file system or version does not exist. Its file handles are stale.
        case noExport = "no_export"
        /// The leader has refused the request because the session no longer holds its lock.
        case lockLost = "lock_lost"
        /// The change waits for a client to return its delegation. Nothing was done.
        case recall
        /// A new leader lacks the uncommitted writes of an open file. Writing the whole file again is safe.
        case writesLost = "writes_lost"
        /// The log no longer knows the stamp's client, so it cannot say whether the proposal was applied before.
        case proposerForgotten = "proposer_forgotten"
        case repairThrottled = "repair_throttled"
        /// Every node has replied, and none has an intact copy. Waiting does not help.
        case noIntactCopy = "no_intact_copy"
        case diskFull = "disk_full"
        case versionNotKept = "version_not_kept"
        case missingEnvironment = "missing_environment"
        case nameTaken = "name_taken"
        /// The file system that the request names by its id can be undeleted.
        case inTrash = "in_trash"
        case beingCloned = "being_cloned"
        case invalidName = "invalid_name"
        case invalidID = "invalid_id"
        case unknownRegion = "unknown_region"

        var number: Int { Self.allCases.prefix { $0 != self }.count + 1 }

        /// Nil for 0, and for a reason that only a newer release knows.
        init?(number: Int) {
            guard Self.allCases.indices.contains(number - 1) else { return nil }
            self = Self.allCases[number - 1]
        }
    }

    /// The values of `operation` that callers act on.
    package enum Step: String, Sendable {
        case openSession = "open session"
        case read, commit, survey, mount
        /// The connection or the HTTP layer has failed a POST, so the node's core has not answered it.
        case post = "POST"
    }

    package func has(_ wanted: Reason) -> Bool { reason == wanted || wanted == .sessionEnded && reason == .sessionReplaced }
    package func failed(in step: Step) -> Bool { operation == step.rawValue }
    /// Whether the failure's object is this identifier.
    package func isAbout(_ identifier: some CustomStringConvertible) -> Bool { object == identifier.description }

    /// The same failure, to be encoded in XDR with or without its reason. Only a receiver at `FeatureLevel.failureReasons` decodes one.
    /// The results of log entries never have it, because they are replicated state.
    package func encodingReason(_ encodes: Bool) -> FileFailure {
        var copy = self
        copy.encodesReason = encodes
        return copy
    }

    package static func moved(_ operation: FileOperation) -> FileFailure {
        FileFailure(
            .stale, operation: operation.name, object: operation.object, cause: ReleasedText.moved, hint: "look up its name again",
            reason: .sessionMoved)
    }

    package static func delegated(_ inode: InodeID) -> FileFailure {
        FileFailure(
            .busy, operation: "recall", object: "\(inode)", cause: "an NFS client that may keep the file has not given it back yet",
            hint: "try again; a client that does not answer loses it with its lease, a node that is gone some minutes later",
            reason: .recall)
    }

    package static func replaced(_ session: SessionID) -> FileFailure {
        FileFailure(
            .badHandle, operation: "change", object: "session \(session.rawValue)", cause: ReleasedText.replaced, hint: "open a new one",
            reason: .sessionReplaced)
    }

    package static let throttled = FileFailure(
        .overloaded, operation: "move", object: "chunks", cause: "the repair bandwidth is used up", reason: .repairThrottled)

    /// The same failure with the reason `noExport`.
    package var withoutSession: FileFailure {
        FileFailure(.stale, operation: "open a session for NFS", object: object, cause: cause, hint: hint, reason: .noExport)
    }
}
