/// Rows of two bars, NFS above the volume. Horizontal positions are percentages.
struct BarPairs {
    struct Bar {
        /// From 0 to 1.
        var length: Double
        var text: String
        /// Drawn as a whisker, on the scale of `length`.
        var spread: ClosedRange<Double>?
    }

    var rows: [(label: String, nfs: Bar, volume: Bar)] = []

    /// `pitch` is the height of a row.
    func svg(pitch: Double) -> String {
        let (height, room) = (min(24, (pitch - 24) / 2), 0.72)
        var out = ""
        for (index, row) in rows.enumerated() {
            let top = Double(index) * pitch
            out += SVG.label(row.label, 0, top + 12, className: "soft")
            for (kind, bar, y) in [("nfs", row.nfs, top + 17), ("volume", row.volume, top + 18 + height)] {
                let (width, middle) = (max(0.005, bar.length * room), y + height / 2)
                out +=
                    "<rect class=\"fill-\(kind)\" x=\"0\" y=\"\(SVG.number(y))\" width=\"\(SVG.percent(width))\" "
                    + "height=\"\(SVG.number(height - 1))\" rx=\"2\"/>"
                if let spread = bar.spread {
                    out +=
                        "<line stroke=\"currentColor\" stroke-width=\"2\" x1=\"\(SVG.percent(spread.lowerBound * room))\" "
                        + "x2=\"\(SVG.percent(spread.upperBound * room))\" y1=\"\(SVG.number(middle))\" y2=\"\(SVG.number(middle))\"/>"
                }
                out += SVG.label(bar.text, max(width, (bar.spread?.upperBound ?? 0) * room) + 0.015, middle + 3.5, className: "ink-\(kind)")
            }
        }
        let summary = rows.map { "\($0.label): NFS \($0.nfs.text), volume \($0.volume.text)." }
        return SVG.fluid(out, height: pitch * Double(rows.count), label: summary.joined(separator: " "))
    }
}
