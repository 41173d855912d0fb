import APISchema
import FileAPI
import Primitives
import Testing

/// A failure carries its reason as a code. In the released form, these texts stand for the reasons, and must not change.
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
        (.malformedRequest, failure(.invalid, hint: "see /v1/openapi.json")),
        (.sessionEnded, failure(.badHandle, object: "session 7")),
        (.sessionReplaced, failure(.badHandle, cause: "a successor has replaced it")),
        (.sessionMoved, failure(.stale, cause: "the session has moved to another version")),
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
        (.inTrash, failure(.notFound, hint: "`atoll volume undelete \(volume)` restores it")),
        (.beingCloned, failure(.busy, cause: "it is still being cloned from its source")),
        (.invalidName, failure(.invalid, cause: "Invalid Volume name: '/'")),
        (.unknownRegion, failure(.notFound, cause: "unknown region 'x'")),
    ]

    @Test(arguments: FileFailure.Reason.allCases.map(Optional.some) + [nil])
    func aReasonSurvivesBothEncodingsWhateverTheText(reason: FileFailure.Reason?) throws {
        let failure = FileFailure(.badHandle, operation: "use", object: "session 7", cause: "any text", reason: reason)
        var json = JSONWriter()
        failure.write(to: &json)
        #expect(FileFailure(json: try JSONParser.parse(json.bytes))?.reason == reason)
        #expect(try FileFailure(xdr: failure.encodingReason(true).xdrBytes).reason == reason)
    }

    @Test func reasonsKeepTheirNumbers() {
        func word(_ reason: FileFailure.Reason?) -> [UInt8] {
            Array(FileFailure(.ioError, operation: "", object: "", cause: "", reason: reason).encodingReason(true).xdrBytes.prefix(4))
        }
        #expect(
            [nil, .tokenRejected, .lockLost, .unknownRegion].map(word) == [[0, 1, 0, 5], [0, 2, 0, 5], [0, 11, 0, 5], [0, 25, 0, 5]])
        #expect(FileFailure.throttled.xdrBytes.prefix(4) == [0, 0, 0, 204], "the results of log entries keep the released form")
    }

    @Test func theReleasedFormGivesItsReason() throws {
        for (reason, failure) in Self.pinned {
            var json = JSONWriter()
            failure.write(to: &json)
            let released = String(decoding: json.bytes, as: UTF8.self).replacing(#""reason":null,"#, with: "")
            #expect(FileFailure(json: try JSONParser.parse(Array(released.utf8)))?.reason == reason)
            #expect(try FileFailure(xdr: failure.xdrBytes).reason == reason)
            #expect(try FileFailure(xdr: Self.failure(failure.code).xdrBytes).reason == nil)
        }
    }

    @Test func constructorsGiveTheirReasons() throws {
        #expect(FileFailure.moved(.statistics).has(.sessionMoved))
        #expect(FileFailure.delegated(.root).has(.recall))
        #expect(FileFailure.replaced(SessionID(7)).has(.sessionReplaced))
        #expect(FileFailure.replaced(SessionID(7)).has(.sessionEnded))
        #expect(FileFailure.throttled.has(.repairThrottled))
        #expect(Self.failure(.notFound).withoutSession.has(.noExport))
        for failure in [FileFailure.moved(.statistics), .delegated(.root), .replaced(SessionID(7)), .throttled] {
            #expect(try FileFailure(xdr: failure.xdrBytes).reason == failure.reason)
        }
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
