package import APISchema
import Foundation
package import Primitives

/// Lets commands build a table without importing `Primitives`.
package typealias Table = TextTable

extension TextTable {
    /// Prints aligned columns with a header on a terminal, and lines with tabs in a pipe.
    package func show() {
        let lines = rows.map { $0.map(Terminal.escaped) }
        guard Terminal.outputIsTerminal else { return lines.forEach { Terminal.line($0.joined(separator: "\t")) } }
        let widths = widths { Terminal.escaped($0).count }
        for cells in [header] + lines { Terminal.line(aligned(cells, to: widths, by: \.count)) }
    }
}

package enum Show {
    package static func json(_ body: (inout JSONWriter) -> Void) { Terminal.line(JSONWriter.text(body)) }

    package static func json<Row: JSONEncodable>(_ name: String, _ rows: [Row]) {
        json { writer in writer.object { $0.field(name, rows) } }
    }

    /// `512 B`, `1.5 KiB`, `20.0 MiB`.
    package static func bytes(_ count: UInt64) -> String {
        guard count >= 1_024 else { return "\(count) B" }
        var value = Double(count)
        var unit = -1
        while value >= 1_024, unit < 5 {
            value /= 1_024
            unit += 1
        }
        return String(format: "%.1f ", value) + ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][unit]
    }

    /// Three figures or so: `0.123`, `12.3`, `1234`.
    package static func figure(_ value: Double) -> String {
        let size = abs(value)
        return String(format: size >= 100 ? "%.0f" : size >= 10 ? "%.1f" : size >= 1 ? "%.2f" : "%.3f", value)
    }

    package static func milliseconds(_ value: Double?) -> String { value.map { String(format: "%.1f", $0) } ?? "-" }
}
