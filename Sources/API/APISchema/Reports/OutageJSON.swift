package import FileAPI
import Primitives

extension Outage: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("group", group.rawValue)
            $0.field("filesystem", filesystem?.description)
            $0.field("subject", subject)
            $0.field("state", state.rawValue)
            $0.field("nodes", strings: nodes)
            $0.field("condition", condition)
            $0.field("advice", advice)
        }
    }

    /// A state that only a newer version knows counts as `waiting`.
    package init(json: JSON) throws(FileFailure) {
        self.init(
            group: GroupID(try json.unsigned("group")), filesystem: json["filesystem"]?.text.flatMap { FilesystemID($0) },
            subject: try json.string("subject"), state: State(rawValue: try json.string("state")) ?? .waiting,
            nodes: try json.strings("nodes"))
    }
}
