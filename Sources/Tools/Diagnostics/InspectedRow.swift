import APISchema
import Chunks
import Consensus
import Console
import Foundation
import Primitives
import Storage

/// One header, record or frame of a log segment, pack or snapshot.
package struct InspectedRow: JSONEncodable {
    package var offset: UInt64
    package var what: String
    package var details: [String]

    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("offset", offset)
            $0.field("what", what)
            $0.field("details", strings: details)
        }
    }

    /// Calls `body` for each row of the file, in order. Returns false if the file is damaged.
    package static func read(_ file: String, _ body: (InspectedRow) -> Void) throws -> Bool {
        var isDirectory: ObjCBool = false
        guard FileManager.default.fileExists(atPath: file, isDirectory: &isDirectory) else {
            throw CommandFailure("inspect", file, "no such file")
        }
        guard !isDirectory.boolValue else {
            throw CommandFailure("inspect", file, "it is a directory", hint: "specify a file; `atoll check` takes directories")
        }
        var isSound = true
        do throws(StorageError) {
            try FileInspection.run(file) { piece in
                if case .unsound = piece.content { isSound = false }
                body(row(piece))
            }
        } catch {
            throw CommandFailure("inspect", file, "\(error)")
        }
        return isSound
    }

    private static func row(_ piece: InspectedPiece) -> InspectedRow {
        let (what, details): (String, [String]) =
            switch piece.content {
            case .header(let words): ("header", words)
            case .frame(let entry):
                ("chunk", [entry.id.hex, "\(entry.rawLength) bytes", "\(entry.storedLength) stored", "\(entry.codec)"])
            case .page(let slot): ("page", [slot.address.hex, "\(slot.length) bytes"])
            case .footer: ("footer", [])
            case .unsound(let problem): ("unsound", [problem])
            case .record(let record): Self.record(record)
            }
        return InspectedRow(offset: piece.offset, what: what, details: details)
    }

    private static func record(_ record: LogRecord) -> (String, [String]) {
        let group = "\(record.group)"
        switch record.kind {
        case .entry(let index, let term, let payload):
            let kind = (try? RaftEntry(xdr: payload)).map { "\($0.kind)" } ?? "unreadable"
            return ("entry", [group, "\(index)/t\(term)", kind, "\(payload.count) bytes"])
        case .hardState(let bytes): return ("hard state", [group, (try? HardState(xdr: bytes)).map { "\($0)" } ?? "unreadable"])
        case .truncateFrom(let index): return ("truncate", [group, "from \(index)"])
        case .compactedThrough(let index, let term): return ("compacted", [group, "through \(index)/t\(term)"])
        case .groupRemoved: return ("group removed", [group])
        case .snapshot(let bytes): return ("snapshot", [group, (try? SnapshotMetadata(xdr: bytes)).map { "\($0)" } ?? "unreadable"])
        }
    }
}
