package import FileAPI
internal import Primitives

/// `{"inode": 1, "before": 41, "after": 57}`
extension DirectoryChange: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("inode", directory.rawValue)
            $0.field("before", before)
            $0.field("after", after)
        }
    }

    /// The `changed_directories` of an outcome.
    static func list(in outcome: JSON) throws(FileFailure) -> [DirectoryChange] {
        guard outcome["changed_directories"] != nil else { return [] }
        return try outcome.rows("changed_directories") { json throws(FileFailure) in
            DirectoryChange(
                directory: InodeID(try json.unsigned("inode")), before: try json.unsigned("before"), after: try json.unsigned("after"))
        }
    }
}
