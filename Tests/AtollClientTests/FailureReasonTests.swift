import APISchema
import FileAPI
import Primitives
import Testing

/// Released programs compare these texts, and so does this one when it receives a failure. Do not change them.
@Suite struct FailureReasonTests {
    private static let volume = FilesystemID(kind: .volume, high: 1, low: 2)

    private static func failure(
        _ code: FileFailure.Code, operation: String = "", object: String = "", cause: String = "", hint: String = ""
    )
        -> FileFailure
    {
        FileFailure(code, operation: operation, object: object, cause: cause, hint: hint)
    }

    private static let pinned: [(FileFailure.Reason, FileFailure)] = [
        (.tokenRejected, failure(.permissionDenied, object: "API")),
        (.otherToken, failure(.permissionDenied, object: "session 7")),
        (.missingRoute, failure(.notFound, cause: "there is no such route")),
        (.malformedRequest, failure(.invalid, hint: "see /v1/openapi.json")),
        (.unanswered, failure(.unavailable, operation: "POST")),
        (.tlsRefused, failure(.unavailable, cause: "TLS handshake with a:1 failed")),
        (.needsLocalCluster, failure(.unavailable, hint: "start one with `atoll up`")),
        (.sessionEnded, failure(.badHandle, object: "session 7")),
        (.badSession, failure(.badHandle, object: "session")),
        (.sessionReplaced, failure(.badHandle, cause: "a successor has replaced it")),
        (.sessionMoved, failure(.stale, cause: "the session has moved to another version")),
        (.noExport, failure(.stale, operation: "open a session for NFS")),
        (.lockLost, failure(.ioError, cause: "its lock was lost because the lease expired")),
        (.recall, failure(.busy, operation: "recall")),
        (.writesLost, failure(.ioError, cause: "the server has changed and lost writes that were not committed")),
        (.writesLost, failure(.unavailable, cause: "leadership has moved")),
        (.proposerForgotten, failure(.stale, operation: "apply")),
        (.repairThrottled, failure(.overloaded, operation: "move")),
        (
            .noIntactCopy,
            failure(.unavailable, hint: "every copy is missing or corrupt; run `atoll check`, and restore the file from a backup")
        ),
        (.diskFull, failure(.noSpace, cause: "the node's disk is full")),
        (.versionNotKept, failure(.notFound, hint: "see its history")),
        (.missingEnvironment, failure(.notFound, object: "environment dev")),
        (.nameTaken, failure(.exists, hint: "choose another name, or delete it with `atoll volume delete a`")),
        (.inTrash(volume), failure(.notFound, hint: "`atoll volume undelete \(volume)` restores it")),
        (.beingCloned(label: "a"), failure(.busy, object: "'a'")),
        (.staleInode(InodeID(7)), failure(.stale, object: "i7")),
        (.inOpenSession, failure(.notFound, operation: "open session")),
        (.inRead, failure(.unavailable, operation: "read")),
        (.inCommit, failure(.conflict, operation: "commit")),
        (.inSurvey, failure(.timedOut, operation: "survey")),
        (.inMount, failure(.ioError, operation: "mount")),
        (.ofCatalog, failure(.timedOut, object: "catalog")),
        (.of(volume), failure(.notFound, object: "\(volume)")),
        (.within(volume), failure(.notFound, object: "v3 in \(volume)")),
    ]

    @Test func reasonsSurviveBothEncodings() throws {
        for (reason, failure) in Self.pinned {
            #expect(failure.has(reason), "\(reason)")
            #expect(!Self.failure(failure.code).has(reason), "\(reason)")
            var json = JSONWriter()
            failure.write(to: &json)
            let decoded = [try FileFailure(xdr: failure.xdrBytes), try #require(FileFailure(json: try JSONParser.parse(json.bytes)))]
            for copy in decoded { #expect(copy.has(reason) && copy == failure && copy.hashValue == failure.hashValue, "\(reason)") }
        }
    }

    @Test func constructorsGiveTheirReasons() {
        #expect(FileFailure.moved(.statistics).has(.sessionMoved))
        #expect(FileFailure.delegated(.root).has(.recall))
        #expect(FileFailure.replaced(SessionID(7)).has(.sessionReplaced))
        #expect(FileFailure.replaced(SessionID(7)).has(.sessionEnded))
        #expect(FileFailure.throttled.has(.repairThrottled))
        #expect(Self.failure(.notFound).withoutSession.has(.noExport))
        #expect(Self.failure(.noSpace, cause: FileFailure.Wording.diskFull).has(.diskFull))
    }

    @Test func quotaErrorsNameTheirLimit() throws {
        let files = try #require(Self.failure(.quotaExceeded, cause: "the file system may hold 5 inodes").exceededQuota)
        let bytes = try #require(Self.failure(.quotaExceeded, cause: "the file system may hold 9 bytes").exceededQuota)
        #expect(files.limit == 5 && files.isOfFiles && bytes.limit == 9 && !bytes.isOfFiles)
        #expect(Self.failure(.quotaExceeded, cause: "a volume can have many tags").exceededQuota?.limit == nil)
    }

    @Test func aFailureThatWasNotSentEqualsItsDecodedCopy() throws {
        var failure = Self.failure(.unavailable, cause: "nothing listens")
        failure.wasNotSent = true
        let copy = try FileFailure(xdr: failure.xdrBytes)
        #expect(copy == failure && copy.hashValue == failure.hashValue && !copy.wasNotSent)
    }
}
