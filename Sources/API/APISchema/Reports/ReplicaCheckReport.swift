package import FileAPI
package import Primitives

/// `POST /v1/replicas/check`. A replica that differs halts, and appears in its own node's status.
package struct ReplicaCheckReport: Sendable, Hashable, JSONEncodable {
    /// The groups that this node leads whose replicas were not all compared, because some are down, halted or behind.
    package let unchecked: [GroupID]
    /// Those of them whose running replicas differ, without a majority for either state.
    package let undecided: [GroupID]

    package init(unchecked: [GroupID], undecided: [GroupID]) { (self.unchecked, self.undecided) = (unchecked, undecided) }

    package func write(to writer: inout JSONWriter) {
        writer.object { writer in
            for (key, groups) in [("unchecked", unchecked), ("undecided", undecided)] {
                writer.key(key)
                writer.array { for group in groups { $0.value(group.rawValue) } }
            }
        }
    }

    package init(json: JSON) throws(FileFailure) {
        unchecked = try json.array("unchecked").compactMap { $0.uint64.map { GroupID($0) } }
        undecided = try json.array("undecided").compactMap { $0.uint64.map { GroupID($0) } }
    }
}
