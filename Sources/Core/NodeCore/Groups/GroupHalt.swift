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

/// A replica that has stopped, because it cannot be trusted to agree with its group.
///
/// A halted replica leaves Raft, so it does not vote, lead, acknowledge entries or take snapshots. Its log stays on disk.
package struct GroupHalt: Hashable, Sendable, CustomStringConvertible {
    enum Cause: Hashable, Sendable {
        /// Skipping the entry would make the replica diverge. A restart replays the log.
        case undecodable(UndecodableEntry)
        /// Its log or its state differs from its group's. It stays halted until an operator rebuilds it.
        case diverged
        /// The catalog's replica was deleted for a rebuild, which begins with the next start of the node.
        case discarded
    }

    package let group: GroupID
    /// The first entry that was not applied, or the entry at which the difference was found.
    package let index: UInt64
    let cause: Cause

    package var hasDiverged: Bool { cause == .diverged }

    package func advice(node: String) -> String {
        switch cause {
        case .undecodable: "restart the node with the newest version of atoll that runs in the cluster"
        case .diverged: "rebuild it from the other replicas with `atoll node rebuild \(node)`"
        case .discarded: "restart the node"
        }
    }

    package var description: String {
        switch cause {
        case .undecodable(let entry): "cannot decode committed log entry \(index) (\(entry))"
        case .diverged: "it differs from the other replicas at log entry \(index)"
        case .discarded: "it was deleted for a rebuild"
        }
    }

    /// The error for a request that needs the halted replica.
    package func failure(operation: String, object: String, node: NodeID) -> FileFailure {
        let replica = group == .catalog ? "the catalog" : "the file system"
        return FileFailure(
            .unavailable, operation: operation, object: object, cause: "the replica of \(replica) on \(node) is halted: \(description)",
            hint: "use another node, or \(advice(node: node.description))")
    }
}
