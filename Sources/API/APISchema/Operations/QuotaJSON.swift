package import FileAPI

extension Quota: JSONEncodable {
    package func write(to writer: inout JSONWriter) { writer.object { writeFields(to: &$0) } }

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("quota_bytes", bytes)
        writer.field("quota_files", files)
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(bytes: try json.optionalUnsigned("quota_bytes"), files: try json.optionalUnsigned("quota_files"))
    }
}

extension QuotaChange {
    package static let fields = ["quota_bytes", "quota_files"]

    package func writeFields(to writer: inout JSONWriter) {
        if let bytes { writer.field("quota_bytes", bytes) }
        if let files { writer.field("quota_files", files) }
    }

    /// Null removes a limit, as 0 does: replies use null for no limit.
    package init(json: JSON) throws(FileFailure) {
        func limit(_ name: String) throws(FileFailure) -> UInt64? {
            guard case .object(let members) = json, members.contains(where: { $0.name == name }) else { return nil }
            return try json.unsigned(name, default: 0)
        }
        self.init(bytes: try limit("quota_bytes"), files: try limit("quota_files"))
    }
}

extension FilesystemSpace: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object { writer in
            Self.writeSizes(of: self, to: &writer)
            quota.writeFields(to: &writer)
        }
    }

    /// Writes nulls for a file system that could not be measured.
    package static func writeSizes(of space: FilesystemSpace?, to writer: inout JSONWriter) {
        writer.field("files", space?.files)
        writer.field("live_bytes", space?.liveBytes)
        writer.field("history_bytes", space?.historyBytes)
        writer.field("deduplicated_bytes", space?.deduplicatedBytes)
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            files: try json.unsigned("files"), liveBytes: try json.unsigned("live_bytes"), historyBytes: try json.unsigned("history_bytes"),
            deduplicatedBytes: try json.unsigned("deduplicated_bytes"), quota: try Quota(json: json))
    }
}
