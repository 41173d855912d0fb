// A failure in the released form has no reason code. The results of log entries have that form for good, because snapshots store them and
// digests cover them. Programs of feature level 24 also send it, and recognise reasons by the same text. This is the only file that reads
// a failure's sentences.

extension FileFailure {
    /// The text that identifies a reason in the released form. It must not change.
    package enum ReleasedText {
        package static let api = "API"
        package static let seeSchema = "see /v1/openapi.json"
        package static let seeHistory = "see its history"
        package static let lockLost = "its lock was lost because the lease expired"
        package static let writesLost = "the server has changed and lost writes that were not committed"
        package static let leadershipMoved = "leadership has moved"
        package static let noIntactCopy = "every copy is missing or corrupt; run `atoll check`, and restore the file from a backup"
        package static let diskFull = "the node's disk is full"
        static let moved = "the session has moved to another version"
        static let replaced = "a successor has replaced it"
    }

    /// A failure that was encoded in the released form, or that a replicated state machine has worded.
    package init(released code: Code, operation: String, object: String, cause: String, hint: String) {
        self.init(
            code, operation: operation, object: object, cause: cause, hint: hint, reason: Self.reason(code, operation, object, cause, hint))
    }

    private static func reason(_ code: Code, _ operation: String, _ object: String, _ cause: String, _ hint: String) -> Reason? {
        switch code {
        case .permissionDenied where object == ReleasedText.api: .tokenRejected
        case .permissionDenied where object.hasPrefix("session "): .otherToken
        case .badHandle where cause == ReleasedText.replaced: .sessionReplaced
        case .badHandle where object.hasPrefix("session "): .sessionEnded
        case .stale where cause == ReleasedText.moved: .sessionMoved
        case .stale where operation == "apply": .proposerForgotten
        case .ioError where cause == ReleasedText.lockLost: .lockLost
        case .busy where operation == "recall": .recall
        case .busy where cause.hasPrefix("it is still being cloned"): .beingCloned
        case .overloaded where operation == "move": .repairThrottled
        case .unavailable where hint == ReleasedText.noIntactCopy: .noIntactCopy
        case .noSpace where cause.split(separator: " ").contains("disk"): .diskFull
        case .notFound where hint == ReleasedText.seeHistory: .versionNotKept
        case .notFound where object.hasPrefix("environment "): .missingEnvironment
        case .notFound where cause.hasPrefix("unknown region "): .unknownRegion
        case .notFound where hint.hasPrefix("`atoll ") && hint.hasSuffix("` restores it"): .inTrash
        case .stale where hint.hasPrefix("`atoll ") && hint.hasSuffix("` restores it"): .inTrash
        case .exists where hint.hasPrefix("choose another name, or delete it with"): .nameTaken
        case .invalid where cause.hasPrefix("Invalid "): .invalidName
        case _ where cause == ReleasedText.writesLost || cause == ReleasedText.leadershipMoved: .writesLost
        case _ where hint == ReleasedText.seeSchema: .malformedRequest
        default: nil
        }
    }

    /// The limit that a namespace's quota error names.
    package var exceededQuota: (limit: UInt64, isOfFiles: Bool)? {
        let words = cause.split(separator: " ").suffix(2)
        return words.first.flatMap { UInt64($0) }.map { ($0, words.last == "inodes") }
    }
}
