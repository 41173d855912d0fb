import FileAPI
import Primitives

/// What the hold of a writable session has in addition.
struct WriterTerms: Sendable {
    /// A week of one-hour leases.
    static let journalLeases: UInt32 = 7 * 24

    /// When the session loaded its snapshot.
    var loaded: WallTime
    /// How often an expired lease is still extended. Any pause of the cluster costs one extension, however long it lasts.
    var leasesLeft: UInt32
    /// The commit that a node has made for the silent client, until the client has a checkpoint that includes it.
    var silent: (number: UInt64, commit: SilentCommit)?

    static func leases(for writer: HoldRequest.Writer) -> UInt32 { writer.mayHaveJournal ? journalLeases : 0 }
}

/// A version that published the changes of a mount that had died.
struct RecoveredCommit: Hashable, Sendable {
    let version: VersionID
    let hold: UInt64
    /// The time of that mount's last change.
    let interrupted: WallTime
    let published: WallTime
}

extension WriterTerms: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        writer.write(loaded)
        writer.write(leasesLeft)
        writer.write(silent != nil)
        guard let silent else { return }
        writer.write(silent.number)
        writer.write(silent.commit)
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        self.init(loaded: try reader.value(), leasesLeft: try reader.uint32())
        if try reader.bool() { silent = (try reader.uint64(), try reader.value()) }
    }
}

extension RecoveredCommit: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        writer.write(version)
        writer.write(hold)
        writer.write(interrupted)
        writer.write(published)
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        self.init(version: try reader.value(), hold: try reader.uint64(), interrupted: try reader.value(), published: try reader.value())
    }
}
