package import FileAPI
internal import Primitives

/// `{"for": "link", "region": "us-east-1", "count": 1, "ms": 76.1}`
extension TimePart: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("for", cause.rawValue)
            $0.field("region", region.name)
            if count > 0 { $0.field("count", count) }
            $0.field("ms", Double(microseconds) / 1_000)
        }
    }

    /// Rows whose cause is not known here are left out: a newer node tells more.
    package static func list(_ json: JSON) throws(FileFailure) -> [TimePart] {
        var parts: [TimePart] = []
        for row in json.list ?? [] {
            guard let cause = Cause(rawValue: try row.string("for")) else { continue }
            let time = try row.real("ms")
            guard (0...4_000_000).contains(time) else { throw JSON.invalid("ms", "must be a time in milliseconds") }
            parts.append(
                TimePart(
                    cause, in: RegionID(try row.string("region")), count: try row.small("count", default: 0),
                    microseconds: UInt32((time * 1_000).rounded())))
        }
        return parts
    }
}

extension FileOutcome {
    /// The value of the header `atoll-waits`: the JSON of `waits`.
    package var waitsHeader: String { JSONWriter.text { writer in writer.array { for part in waits { part.write(to: &$0) } } } }

    /// What such a header tells; nothing where it can not be read.
    package static func waits(header: String) -> [TimePart] {
        guard let json = try? JSONParser.parse(Array(header.utf8)) else { return [] }
        return (try? TimePart.list(json)) ?? []
    }
}
