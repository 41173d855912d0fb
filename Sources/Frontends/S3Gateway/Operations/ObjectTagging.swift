import S3Protocol

/// GetObjectTagging, PutObjectTagging and DeleteObjectTagging.
struct ObjectTagging: Sendable {
    let call: S3Call

    func get() async throws -> Reply { Reply(try await call.object().record.tags.document) }

    func put() async throws -> Reply {
        let payload = Payload(request: call.request)
        try await store(TagSet(payload.document("Tagging", computing: payload.algorithm())))
        return Reply()
    }

    func delete() async throws -> Reply {
        try await store(TagSet())
        return Reply(status: 204)
    }

    /// A file without a record gets one with its current ETag, so tagging changes neither that nor the modification time.
    private func store(_ tags: TagSet) async throws {
        let change = Change { tree, _ in
            let object = try await tree.existingObject(call.request.key)
            guard object.record.tags.stored != tags.stored else { return }
            var record = object.record
            record.tags = tags
            if call.request.key.utf8.last != .slash {
                try await tree.identify(object.file, in: &record)
                try await tree.verify(object.file)
            }
            try await tree.store(record, at: object.file.path)
        }
        try await call.writer.apply(change, to: call.bucket)
    }
}
