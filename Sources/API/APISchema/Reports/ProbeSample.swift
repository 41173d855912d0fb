package import FileAPI
package import Primitives

/// A row of `POST /v1/probe`: one read and one write from one region.
package struct ProbeSample: Sendable, Hashable, JSONEncodable {
    package enum Outcome: Sendable, Hashable, JSONEncodable {
        case succeeded(milliseconds: Double)
        case failed(cause: String)

        package func write(to writer: inout JSONWriter) {
            let (milliseconds, cause): (Double?, String?) =
                switch self {
                case .succeeded(let milliseconds): (milliseconds, nil)
                case .failed(let cause): (nil, cause)
                }
            writer.object {
                $0.field("ms", milliseconds)
                $0.field("error", cause)
            }
        }

        init(json: JSON?) {
            self = json?["ms"]?.double.map { .succeeded(milliseconds: $0) } ?? .failed(cause: json?["error"]?.text ?? "no result")
        }
    }

    package var region: RegionID
    /// Nil if no node of the region responded.
    package var node: NodeID?
    package var read: Outcome
    package var write: Outcome

    package init(region: RegionID, node: NodeID?, read: Outcome, write: Outcome) {
        self.region = region
        self.node = node
        self.read = read
        self.write = write
    }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("region", region.name)
            $0.field("node", node?.rawValue)
            $0.field("read", read)
            $0.field("write", write)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            region: RegionID(try json.string("region")), node: json["node"]?.uint64.map { NodeID($0) }, read: Outcome(json: json["read"]),
            write: Outcome(json: json["write"]))
    }
}
