import APIClient
import APISchema
import FileAPI
import NIOHTTP1
import Primitives
import Testing

/// Validation and access control of the requests that set a retention or prune a volume.
@Suite struct RetentionRouteTests {
    @Test func invalidRequestsNameTheFieldAndCreateNothing() async throws {
        try await Fixture.run { fixture in
            let all = "/v1/filesystems"
            let id = try await fixture.volume()
            let one = "\(all)/\(id)"
            let cases: [(method: HTTPMethod, path: String, body: String, field: String)] = [
                (.POST, all, #"{"kind":"volume","name":"a","keep_versions":3}"#, "keep_versions"),
                (.POST, all, #"{"kind":"volume","name":"a","kept_versions":100001}"#, "kept_versions"),
                (.POST, all, #"{"kind":"nfs","name":"a","kept_age_s":60}"#, "kept_age_s"),
                (.POST, "\(one)/clones", #"{"name":"a","quota":5}"#, "quota"),
                (.POST, "\(one)/clones", #"{"name":"a","kept_versions":100001}"#, "kept_versions"),
                (.PATCH, one, #"{"name":"a","kept_versions":3}"#, "kept_versions"),
                (.PATCH, "\(one)/retention", #"{"kept_days":3}"#, "kept_days"),
                (.PATCH, "\(one)/retention", #"{"kept_versions":100001}"#, "kept_versions"),
                (.POST, "\(one)/prune", #"{"keep":0}"#, "keep"),
                (.PATCH, "\(one)/retention", #"{"kept_age_s":3153600001}"#, "kept_age_s"),
                (.PATCH, "\(one)/retention", "{}", "kept_versions"),
                (.POST, "\(one)/prune", #"{"keep":1,"dryrun":true}"#, "dryrun"),
                (.POST, "\(one)/prune", #"{"keep":1,"older_than_s":1}"#, "older_than_s"),
                (.POST, "\(one)/prune", "{}", "keep"),
            ]
            for item in cases {
                let answer = try await fixture.raw(item.method, item.path, body: item.body)
                #expect(answer.status == 400 && answer.text.contains(item.field), "\(item.body): \(answer.text)")
            }
            let names = try await fixture.client.filesystems().map { $0.label }
            #expect(names == ["data"])
        }
    }

    /// The fake node cannot configure a volume.
    @Test func aVolumeWhoseAgeLimitCannotBeSetIsRemoved() async throws {
        try await Fixture.run { fixture in
            let answer = try await fixture.raw(.POST, "/v1/filesystems", body: #"{"kind":"volume","name":"a","kept_age_s":60}"#)
            #expect(answer.code == "not_supported", "\(answer.text)")
            let left = try await fixture.client.filesystems()
            #expect(left.isEmpty)
        }
    }

    @Test func aTokenThatMayOnlyWriteFilesCannotDropHistory() async throws {
        try await Fixture.run { fixture in
            let volume = try await fixture.volume()
            let token = try await fixture.client.createToken(about: "writer", filesystem: volume, write: true).secret
            try await fixture.withClient(token: token) { client in
                let pruned = await failure { _ = try await client.prune(volume, .keep(1)) }
                #expect(pruned?.code == .permissionDenied)
                let configured = await failure { _ = try await client.configure(volume, RetentionChange(versions: 1)) }
                #expect(configured?.code == .permissionDenied)
                let session = try await client.openSession(volume)
                for operation in [FileOperation.prune(.keep(1)), FileOperation.configureRetention(RetentionChange(versions: 1))] {
                    let refused = await failure { _ = try await client.perform(operation, session: session) }
                    #expect(refused?.code == .invalid, "\(operation.name)")
                }
            }
        }
    }
}
