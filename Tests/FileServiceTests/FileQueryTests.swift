import FileAPI
import FileService
import NIOCore
import Primitives
import Testing

private struct Replying: FileSession {
    let reply: @Sendable (FileOperation) -> Result<FileValue, FileFailure>

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        (FileOutcome(value: try reply(operation).get(), cost: OperationCost()), nil)
    }
}

@Suite struct FileQueryTests {
    private static func failing(_ code: FileFailure.Code) -> Replying {
        Replying { _ in .failure(FileFailure(code, operation: "stat", object: "/", cause: "test")) }
    }

    @Test func findHidesOnlyAMissingName() async throws {
        #expect(try await Self.failing(.notFound).find(.root, followLinks: true) == nil)
        let failure = await #expect(throws: FileFailure.self) { try await Self.failing(.notDirectory).find(.root, followLinks: true) }
        #expect(failure?.code == .notDirectory)
    }

    @Test func aListingFollowsItsCookies() async throws {
        let session = Replying { operation in
            guard case .list(_, let cookie, _) = operation else { return .success(.done) }
            return .success(.entries([], nextCookie: cookie < 32 ? cookie + 16 : nil))
        }
        var pages = 0
        _ = try await session.list(.root) { pages += 1 }
        #expect(pages == 3)
    }

    @Test func aReplyOfAnotherTypeIsAnError() async {
        let session = Replying { _ in .success(.done) }
        let lookup = await #expect(throws: FileFailure.self) { try await session.find(.root, followLinks: true) }
        let listing = await #expect(throws: FileFailure.self) { try await session.list(.root) }
        #expect(lookup?.code == .ioError && listing?.code == .ioError)
    }
}
