import APISchema
import Console

/// How much a `put` or `get` transferred.
package struct TransferTotals: Sendable {
    var bytes: UInt64
    var files: Int
    /// Files and symbolic links that a `put` did not send, because their content was already stored.
    package var unchanged = 0

    /// `12 bytes in 1 file`, or `12 bytes in 1 file; 3 files unchanged`.
    package var summary: String {
        "\(bytes) bytes in \(Self.counted(files))" + (unchanged > 0 ? "; \(Self.counted(unchanged)) unchanged" : "")
    }

    mutating func add(_ other: TransferTotals) {
        (bytes, files, unchanged) = (bytes + other.bytes, files + other.files, unchanged + other.unchanged)
    }

    package func showJSON() {
        Show.json { writer in
            writer.object {
                $0.field("bytes", bytes)
                $0.field("files", files)
                $0.field("unchanged_files", unchanged)
            }
        }
    }

    private static func counted(_ files: Int) -> String { "\(files) \(files == 1 ? "file" : "files")" }
}
