package import Primitives

/// Identifies one change of a resumable session (docs/internals/mount.md#failover). The node applies it once, at the client's time, so
/// the same changes give the same state on any node. On a network file system it identifies the change's receipt.
package struct SequenceMark: Hashable, Sendable, XDRCodable {
    /// Grows with each change, also across the sessions that succeed each other.
    package var number: UInt64
    /// The client sends no change below this number again. The node refuses those that still arrive.
    package var floor: UInt64
    package var time: WallTime
    /// An earlier session has acknowledged the change, so the quota does not refuse it now.
    package var isReplay: Bool

    package init(number: UInt64, floor: UInt64, time: WallTime, isReplay: Bool = false) {
        (self.number, self.floor, self.time, self.isReplay) = (number, floor, time, isReplay)
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(number)
        writer.write(floor)
        writer.write(time)
        writer.write(isReplay)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(number: try reader.uint64(), floor: try reader.uint64(), time: try reader.value(), isReplay: try reader.bool())
        guard floor <= number, number < 1 << 62 else { throw .badValue(what: "sequence number", value: number) }
    }
}

/// A step of the protocol by which a client keeps a volume session's state, and rebuilds it on another node.
package enum ResumeStep: Hashable, Sendable {
    /// Makes the session resumable; from then on it accepts only sequenced changes. Returns `ResumeStart`.
    case begin
    /// The part of a reload that may wait for the leader. It changes nothing, and returns the session's status.
    case prepareReload(ReloadMode, discard: Bool)
    /// Opens a file for reading, even one that a reload has replaced.
    case reopen(InodeID)
    /// No session will succeed this one.
    case release
    /// Claims or releases the volume, and returns the session's status after that. It does not change the session's own claim.
    case changeWriter(WriterChange)
    /// Returns once the session holds its exclusive writer's lease, so that its client may acknowledge a sync. `generation` counts the
    /// client's sessions from 1. The session must have every change that the client has synced.
    case confirmWriter(generation: UInt64)

    // The remaining steps are sequenced.

    /// Looks up the outcome of the commit with this sequence number, and makes it final. Returns its receipt, or `done` if it was
    /// not published.
    case settle(commit: UInt64)
    /// Returns a `CheckpointPage` that starts at this part. Part 0 takes a new checkpoint.
    case checkpoint(part: UInt32)
    /// The client has the whole checkpoint.
    case confirm
    /// Sends one part of a checkpoint to a new session.
    case restore([UInt8])
    /// Replays a commit whose outcome the client does not know. `settle` decides it.
    case attempt(commit: UInt64)
    /// Returns the files that were open at the checkpoint to their last synced state: their later writes are lost.
    case dropUnsynced

    package var needsSequence: Bool {
        switch self {
        case .begin, .prepareReload, .reopen, .release, .changeWriter, .confirmWriter: false
        case .settle, .checkpoint, .confirm, .restore, .attempt, .dropUnsynced: true
        }
    }
}

/// The reply to `ResumeStep.begin`. A client that adopts a session continues from here.
package struct ResumeStart: Hashable, Sendable, XDRCodable {
    /// The highest sequence number that the session has seen.
    package var sequence: UInt64
    /// The commit that `ResumeStep.settle` has yet to decide; 0 if there is none.
    package var attempt: UInt64

    package init(sequence: UInt64, attempt: UInt64) { (self.sequence, self.attempt) = (sequence, attempt) }

    package func encode(to writer: inout XDRWriter) {
        writer.write(sequence)
        writer.write(attempt)
    }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(sequence: try reader.uint64(), attempt: try reader.uint64()) }
}

/// Some consecutive parts of a checkpoint. The parts are opaque to the client.
package struct CheckpointPage: Hashable, Sendable, XDRCodable {
    /// How many parts of the last confirmed checkpoint come before the new ones.
    package var kept: UInt32
    /// The number of new parts.
    package var total: UInt32
    package var parts: [[UInt8]]

    package init(kept: UInt32, total: UInt32, parts: [[UInt8]]) { (self.kept, self.total, self.parts) = (kept, total, parts) }

    package func encode(to writer: inout XDRWriter) {
        writer.write(kept)
        writer.write(total)
        writer.write(UInt32(parts.count))
        for part in parts { writer.write(opaque: part) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(kept: try reader.uint32(), total: try reader.uint32(), parts: [])
        for _ in 0..<(try reader.count()) { parts.append(Array(try reader.opaque())) }
    }
}

/// A commit that a node has made for a client that had stopped responding. It is the reply to the first part of that client's checkpoint.
package struct SilentCommit: Hashable, Sendable, XDRCodable {
    /// It has the changes up to this sequence number.
    package var sequence: UInt64
    package var version: VersionID

    package init(sequence: UInt64, version: VersionID) { (self.sequence, self.version) = (sequence, version) }

    package func encode(to writer: inout XDRWriter) {
        writer.write(sequence)
        writer.write(version)
    }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(sequence: try reader.uint64(), version: try reader.value()) }
}
