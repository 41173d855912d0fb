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

extension PartialFault: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("kind", kind.rawValue)
            $0.field("node", node)
            $0.field("peer", peer)
            $0.field("relay", relay)
            if let skewSeconds { $0.field("skew_s", Int(skewSeconds)) }
            $0.field("condition", condition)
            $0.field("advice", advice)
        }
    }

    /// Nil for a kind that only a newer version knows.
    package init?(json: JSON) {
        guard let kind = json["kind"]?.text.flatMap(Kind.init), let node = json["node"]?.text else { return nil }
        self.init(kind: kind, node: node, peer: json["peer"]?.text, relay: json["relay"]?.text)
        skewSeconds = json["skew_s"]?.int64
    }
}

extension TimelineEntry: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("time", time.rfc3339)
            $0.field("time_ns", time.nanoseconds)
            $0.field("kind", kind.rawValue)
            $0.field("message", message)
        }
    }

    /// Nil for a kind that only a newer version knows.
    package init?(json: JSON) {
        guard let kind = json["kind"]?.text.flatMap(Kind.init), let time = try? json.signed("time_ns"), let message = json["message"]?.text
        else { return nil }
        self.init(time: WallTime(nanoseconds: time), kind: kind, message: message)
    }
}
