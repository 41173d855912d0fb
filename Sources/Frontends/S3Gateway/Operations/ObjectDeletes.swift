import S3Protocol

/// DeleteObject and DeleteObjects.
struct ObjectDeletes {
    let call: S3Call

    func deleteOne() async throws -> Reply {
        try await call.writer.apply(Self.change(call.request.key, if: Conditions(call.request)), to: call.bucket)
        return Reply(status: 204)
    }

    func deleteMany() async throws -> Reply {
        let payload = Payload(request: call.request)
        let document = try await payload.document("Delete", computing: payload.algorithm())
        let objects = document.all("Object")
        guard (1...1_000).contains(objects.count), objects.allSatisfy({ $0["Key"] != nil }) else {
            throw S3Error(.malformedXML, "The request must list 1 to 1,000 keys.")
        }
        guard objects.allSatisfy({ $0["VersionId"] ?? "null" == "null" && $0["Size"] == nil && $0["LastModifiedTime"] == nil }) else {
            throw S3Error(.notImplemented, "Atoll deletes objects only by Key and ETag.")
        }
        let changes = objects.map { Self.change($0["Key"] ?? "", if: Conditions(match: $0["ETag"])) }
        var outcomes = await call.writer.apply(changes, to: call.bucket)
        // A key behind a link is gone if the same request has deleted its target's own key.
        let refused = outcomes.indices.filter {
            if case .failure(let error) = outcomes[$0] { error.reason == .behindLink } else { false }
        }
        if !refused.isEmpty, refused.count < changes.count {
            for (index, outcome) in zip(refused, await call.writer.apply(refused.map { changes[$0] }, to: call.bucket)) {
                outcomes[index] = outcome
            }
        }
        let isQuiet = document["Quiet"] == "true"
        let results: [XML?] = zip(objects, outcomes).map { object, outcome in
            let key = XML("Key", text: object["Key"] ?? "")
            if case .failure(let error) = outcome { return XML("Error", [key] + error.fields) }
            return isQuiet ? nil : XML("Deleted", [key] + object.all("VersionId"))
        }
        return Reply(XML("DeleteResult", results))
    }

    private static func change(_ text: String, if conditions: Conditions) -> Change {
        Change { tree, _ in
            // No object has a key that is not a path.
            guard let key = try? ObjectKey(text) else { return try conditions.checkWrite(over: nil) }
            try await KeyEditor(tree: tree).delete(key, if: conditions)
        }
    }
}
