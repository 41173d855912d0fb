package import FileAPI
package import Primitives

/// A log entry, or an upload that it publishes, in a form that this program does not know.
struct UndecodableEntry: Error, Hashable, Sendable, CustomStringConvertible {
    /// The layer that failed, such as "catalog command".
    let layer: String
    let cause: String

    var description: String { "\(layer): \(cause)" }

    /// Decodes one layer of an entry.
    ///
    /// Returns a failure instead of throwing when a field is longer than its limit. Limits belong to the format, so every replica
    /// rejects such a command alike and none diverges. Logs contain these commands wherever a client sent an over-long name or list.
    static func decode<Value: XDRCodable>(_ type: Value.Type, from bytes: [UInt8], layer: String) throws(UndecodableEntry)
        -> Result<Value, XDRError>
    {
        do throws(XDRError) {
            return .success(try Value(xdr: bytes))
        } catch {
            // A length that exceeds the entry itself indicates a different layout, not a long field.
            if case .tooLong(let length, _) = error, length <= bytes.count { return .failure(error) }
            throw UndecodableEntry(layer: layer, cause: error.description)
        }
    }
}

/// A replica that has stopped at a committed entry which it cannot decode. Skipping the entry would make it diverge from the others.
///
/// A halted replica leaves Raft, so it does not vote, lead, acknowledge entries or take snapshots. Its log stays on disk, and a restart
/// replays it.
package struct GroupHalt: Hashable, Sendable, CustomStringConvertible {
    package let group: GroupID
    /// The first entry that was not applied.
    package let index: UInt64
    package let cause: String

    init(group: GroupID, index: UInt64, entry: UndecodableEntry) {
        self.group = group
        self.index = index
        cause = entry.description
    }

    package static let advice = "restart the node with the newest version of atoll that runs in the cluster"

    package var description: String { "cannot decode committed log entry \(index) (\(cause))" }

    /// The error for a request that needs the halted replica.
    package func failure(operation: String, object: String, node: NodeID) -> FileFailure {
        let replica = group == .catalog ? "the catalog" : "the file system"
        return FileFailure(
            .unavailable, operation: operation, object: object, cause: "the replica of \(replica) on \(node) is halted: \(description)",
            hint: "use another node, or \(Self.advice)")
    }
}
