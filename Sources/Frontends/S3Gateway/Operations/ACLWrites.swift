import S3Protocol

/// PutObjectAcl and PutBucketAcl. Every ACL is `private`, so only a request for that one succeeds. It changes nothing.
struct ACLWrites: Sendable {
    let call: S3Call

    func put() async throws -> Reply {
        // `S3Operation` has refused these headers with any other value.
        let isInHeader = ["x-amz-acl", "x-amz-grant-full-control"].contains { call.request.amzHeaders[$0]?.isEmpty == false }
        if !isInHeader || (try? call.request.objectSize()) != 0 {
            let payload = Payload(request: call.request)
            guard Self.isPrivate(try await payload.document("AccessControlPolicy", computing: payload.algorithm())) else {
                throw S3Error(.notImplemented, "Atoll supports only the ACL private: FULL_CONTROL for '\(Buckets.ownerID)'.")
            }
        }
        if !call.request.key.isEmpty { _ = try await call.object() }
        return Reply()
    }

    private static func isPrivate(_ policy: XML) -> Bool {
        let grants = policy.all("AccessControlList").flatMap(\.children)
        return !grants.isEmpty && policy.all("Owner").allSatisfy { $0["ID"] == Buckets.ownerID }
            && grants.allSatisfy { $0["Permission"] == "FULL_CONTROL" && $0.all("Grantee").map { $0["ID"] } == [Buckets.ownerID] }
    }
}
