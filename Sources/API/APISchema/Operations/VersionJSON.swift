package import FileAPI
package import Primitives

extension VersionSummary: JSONEncodable {
    package func write(to writer: inout JSONWriter) { writer.object { writeFields(to: &$0) } }

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("version", version.rawValue)
        writer.field("time", time.rfc3339)
        writer.field("time_ns", time.nanoseconds)
        writer.field("region", region)
        writer.field("message", message)
        writer.field("digest", digest.hex)
        writer.field("changes", changes)
        writer.field("tags", strings: tags)
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            version: VersionID(try json.unsigned("version")), time: try json.time("time_ns"), region: try json.string("region"),
            message: try json.string("message"), digest: try json.digest("digest"), changes: try json.unsigned("changes"))
        if json["tags"] != nil { tags = try json.strings("tags") }
    }
}

extension VersionTag: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("name", name)
            $0.field("version", version.rawValue)
            $0.field("revision", revision)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(name: try json.string("name"), version: VersionID(try json.unsigned("version")), revision: try json.unsigned("revision"))
    }
}

/// The reply of `GET /v1/filesystems/{id}/watch`.
package struct WatchReport: Hashable, Sendable, JSONEncodable {
    /// Oldest first; empty if nothing happened in time.
    package let versions: [VersionSummary]
    /// The `after` of the next request. Nil only if the request had none, and there is no version to report yet.
    package let cursor: UInt64?

    package init(versions: [VersionSummary], cursor: UInt64?) {
        self.versions = versions
        self.cursor = cursor
    }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("versions", versions)
            $0.field("cursor", cursor)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            versions: try json.rows("versions") { json throws(FileFailure) in try VersionSummary(json: json) },
            cursor: try json.optionalUnsigned("cursor"))
    }
}

extension JSON {
    /// A field that holds a version's number or a tag's name.
    package func versionReference(_ name: String) throws(FileFailure) -> VersionReference? {
        guard let text = self[name]?.text else { return try optionalUnsigned(name).map { .number(VersionID($0)) } }
        guard let reference = VersionReference(text) else { throw JSON.invalid(name, "must be a version number or a tag") }
        return reference
    }
}
