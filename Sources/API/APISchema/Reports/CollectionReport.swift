package import FileAPI

/// `GET /v1/gc` and `POST /v1/gc`: the progress or result of a node's last requested garbage collection.
package struct CollectionReport: Sendable, Hashable, JSONEncodable {
    /// `idle`, `collecting`, `compacting`, `done` or `failed`.
    package var state: String
    package var freedBytes: UInt64 = 0
    package var sweptChunks: UInt64 = 0
    /// Bytes that no committed version references, but that were kept because they are recent or in use.
    package var protectedBytes: UInt64 = 0
    /// Seconds until the grace period of all those bytes has ended; nil if it was not applied.
    package var protectedSeconds: UInt64?
    package var warnings: [String] = []
    package var failure: String?

    package init(state: String) { self.state = state }

    package var isRunning: Bool { state == "collecting" || state == "compacting" }

    package func write(to writer: inout JSONWriter) { writer.object { writeFields(to: &$0) } }

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("state", state)
        writer.field("freed_bytes", freedBytes)
        writer.field("swept_chunks", sweptChunks)
        writer.field("protected_bytes", protectedBytes)
        writer.field("protected_s", protectedSeconds)
        writer.field("warnings", strings: warnings)
        writer.field("failure", failure)
    }

    package init(json: JSON) throws(FileFailure) {
        state = try json.string("state")
        freedBytes = try json.unsigned("freed_bytes")
        sweptChunks = try json.unsigned("swept_chunks")
        protectedBytes = try json.unsigned("protected_bytes")
        protectedSeconds = try json.optionalUnsigned("protected_s")
        warnings = try json.strings("warnings")
        failure = json["failure"]?.text
    }
}
