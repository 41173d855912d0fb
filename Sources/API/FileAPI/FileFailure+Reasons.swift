package import Primitives

// XDR and JSON carry a failure's code and text, but no reason. Released programs recognise the reasons below by their text, so the
// text is part of the protocol and must not change. This is the only file that reads it.

extension FileFailure {
    /// A cause that callers act on, where the code alone is not specific enough. A failure can have several.
    package enum Reason: Hashable, Sendable {
        /// The node does not accept the token at all. A valid token that lacks a right gets a failure that names the object.
        case tokenRejected
        /// The token is valid, but another one has opened the session.
        case otherToken
        /// The node runs an older version that lacks the route.
        case missingRoute
        /// The request does not match the API's schema.
        case malformedRequest
        /// The connection or the HTTP layer has failed a POST, so the node's core has not answered it.
        case unanswered
        /// The handshake failed in a way that a retry does not fix. The request was not sent, and another node may still serve it.
        case tlsRefused
        /// The hint recommends `atoll up`, which applies only to a local cluster.
        case needsLocalCluster
        /// The node has no such session: it was idle too long, or the node has restarted.
        case sessionEnded
        /// As `sessionEnded`, including failures that were restated for an operation on the whole session.
        case badSession
        case sessionReplaced
        /// The session no longer shows the view for which the request was made. Nothing was done.
        case sessionMoved
        /// The NFS server has no session, because the file system or version does not exist. Its file handles are stale.
        case noExport
        /// The leader has refused the request because the session no longer holds its lock.
        case lockLost
        /// The change waits for a client to return its delegation. Nothing was done.
        case recall
        /// A new leader lacks the uncommitted writes of an open file. Writing the whole file again is safe.
        case writesLost
        /// The log no longer knows the stamp's client, so it cannot say whether the proposal was applied before.
        case proposerForgotten
        case repairThrottled
        /// Every node has replied, and none has an intact copy. Waiting does not help.
        case noIntactCopy
        case diskFull
        case versionNotKept
        case missingEnvironment
        /// The name is taken, and the hint recommends deleting its file system.
        case nameTaken
        case inTrash(FilesystemID)
        case beingCloned(label: String)
        case staleInode(InodeID)
        /// The step that has failed.
        case inOpenSession, inRead, inCommit, inSurvey, inMount
        /// The failure's object is the catalog, is this file system, or includes this file system.
        case ofCatalog, of(FilesystemID), within(FilesystemID)
    }

    /// The text that identifies a reason, for the code that creates such a failure.
    package enum Wording {
        package static let api = "API"
        package static let openSession = "open session"
        package static let apply = "apply"
        package static let survey = "survey"
        package static let missingRoute = "there is no such route"
        package static let seeSchema = "see /v1/openapi.json"
        package static let seeHistory = "see its history"
        package static let tlsHandshake = "TLS handshake with "
        package static let lockLost = "its lock was lost because the lease expired"
        package static let writesLost = "the server has changed and lost writes that were not committed"
        package static let leadershipMoved = "leadership has moved"
        package static let noIntactCopy = "every copy is missing or corrupt; run `atoll check`, and restore the file from a backup"
        package static let diskFull = "the node's disk is full"
        fileprivate static let moved = "the session has moved to another version"
        fileprivate static let replaced = "a successor has replaced it"
        fileprivate static let recall = "recall"
        fileprivate static let openExport = "open a session for NFS"
    }

    /// Reasons are derived and not stored, so a failure has the same ones in the process that created it and in any that decodes it.
    package func has(_ reason: Reason) -> Bool {
        switch reason {
        case .tokenRejected: code == .permissionDenied && object == Wording.api
        case .otherToken: code == .permissionDenied && object.hasPrefix("session ")
        case .missingRoute: code == .notFound && cause == Wording.missingRoute
        case .malformedRequest: hint == Wording.seeSchema
        case .unanswered: operation == "POST"
        case .tlsRefused: code == .unavailable && cause.hasPrefix(Wording.tlsHandshake)
        case .needsLocalCluster: hint.contains("`atoll up`")
        case .sessionEnded: code == .badHandle && object.hasPrefix("session ")
        case .badSession: code == .badHandle && object.contains("session")
        case .sessionReplaced: code == .badHandle && cause == Wording.replaced
        case .sessionMoved: code == .stale && cause == Wording.moved
        case .noExport: code == .stale && operation == Wording.openExport
        case .lockLost: code == .ioError && cause == Wording.lockLost
        case .recall: code == .busy && operation == Wording.recall
        case .writesLost: cause == Wording.writesLost || cause == Wording.leadershipMoved
        case .proposerForgotten: code == .stale && operation == Wording.apply
        case .repairThrottled: code == .overloaded && operation == Self.throttled.operation
        case .noIntactCopy: code == .unavailable && hint == Wording.noIntactCopy
        case .diskFull: code == .noSpace && cause.split(separator: " ").contains("disk")
        case .versionNotKept: hint == Wording.seeHistory
        case .missingEnvironment: code == .notFound && object.hasPrefix("environment ")
        case .nameTaken: hint.hasPrefix("choose another name, or delete it with")
        case .inTrash(let filesystem): hint == filesystem.undeleteHint
        case .beingCloned(let label): code == .busy && object == "'\(label)'"
        case .staleInode(let inode): code == .stale && object == "\(inode)"
        case .inOpenSession: operation == Wording.openSession
        case .inRead: operation == "read"
        case .inCommit: operation == "commit"
        case .inSurvey: operation == Wording.survey
        case .inMount: operation == "mount"
        case .ofCatalog: object == "catalog"
        case .of(let filesystem): object == filesystem.description
        case .within(let filesystem): object.contains(filesystem.description)
        }
    }

    /// The limit that a namespace's quota error names.
    package var exceededQuota: (limit: UInt64, isOfFiles: Bool)? {
        let words = cause.split(separator: " ").suffix(2)
        return words.first.flatMap { UInt64($0) }.map { ($0, words.last == "inodes") }
    }

    package static func moved(_ operation: FileOperation) -> FileFailure {
        FileFailure(.stale, operation: operation.name, object: operation.object, cause: Wording.moved, hint: "look up its name again")
    }

    package static func delegated(_ inode: InodeID) -> FileFailure {
        FileFailure(
            .busy, operation: Wording.recall, object: "\(inode)", cause: "an NFS client that may keep the file has not given it back yet",
            hint: "try again; a client that does not answer loses it with its lease, a node that is gone some minutes later")
    }

    package static func replaced(_ session: SessionID) -> FileFailure {
        FileFailure(.badHandle, operation: "change", object: "session \(session.rawValue)", cause: Wording.replaced, hint: "open a new one")
    }

    package static let throttled = FileFailure(.overloaded, operation: "move", object: "chunks", cause: "the repair bandwidth is used up")

    /// The same failure with the reason `noExport`.
    package var withoutSession: FileFailure { FileFailure(.stale, operation: Wording.openExport, object: object, cause: cause, hint: hint) }
}
