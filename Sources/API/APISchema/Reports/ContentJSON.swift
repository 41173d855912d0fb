package import FileAPI
package import Primitives

extension ContentHealth: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object { writer in
            writer.field("filesystem", filesystem.description)
            writer.field("subject", subject)
            writer.field("state", state.rawValue)
            writer.field("unreachable_chunks", unreachableChunks)
            writer.field("unreachable_files", unreachableFiles)
            writer.field("silent_nodes", strings: silentNodes)
            writer.field("sole_holders", strings: soleHolders)
            writer.key("missing_bytes")
            writer.object { for gap in gaps { $0.field(gap.region.name, gap.bytes) } }
            writer.field("condition", condition)
            writer.field("advice", advice)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        guard let id = FilesystemID(try json.string("filesystem")) else { throw JSON.invalid("filesystem", "must be an id") }
        guard case .object(let missing)? = json["missing_bytes"] else { throw JSON.invalid("missing_bytes", "must be an object") }
        self.init(filesystem: id, subject: try json.string("subject"))
        (unreachableChunks, unreachableFiles) = (try json.unsigned("unreachable_chunks"), try json.unsigned("unreachable_files"))
        (silentNodes, soleHolders) = (try json.strings("silent_nodes"), try json.strings("sole_holders"))
        gaps = missing.map { Gap(region: RegionID($0.name), bytes: $0.value.uint64 ?? 0) }
    }
}

/// `GET /v1/filesystems/{id}/unreachable`: where the unreachable content of a file system is.
package struct UnreachableReport: Sendable, JSONEncodable {
    package static let fileLimit = 100_000

    /// Absolute paths in one version, sorted.
    package var files: [[UInt8]] = []
    /// The retained versions of a volume that refer to unreachable content.
    package var versions: [VersionID] = []
    /// False if there are too many files or chunks to list them all.
    package var isComplete = true

    package init() {}

    package func write(to writer: inout JSONWriter) { writer.object { writeFields(to: &$0) } }

    package func writeFields(to writer: inout JSONWriter) {
        writer.key("files")
        writer.array { writer in for path in files { writer.object { $0.field("path", bytes: path) } } }
        writer.key("versions")
        writer.array { for version in versions { $0.value(version.rawValue) } }
        writer.field("complete", isComplete)
    }

    package init(json: JSON) throws(FileFailure) {
        files = try json.rows("files") { json throws(FileFailure) in try json.bytes("path") }
        versions = try json.array("versions").map { VersionID($0.uint64 ?? 0) }
        isComplete = try json.bool("complete")
    }
}

/// By severity, to choose among the reports of several nodes.
extension ContentHealth.State: Comparable {
    package static func < (a: Self, b: Self) -> Bool { allCases.firstIndex(of: a) ?? 0 < allCases.firstIndex(of: b) ?? 0 }
}
