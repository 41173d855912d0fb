/// The regions by longitude and latitude, with the links between them. A ring marks the primary region, where there is one.
package struct RegionDrawing {
    let map: ComparisonReport.MapSummary
    package init(_ map: ComparisonReport.MapSummary) { self.map = map }

    /// Two drawings, one for wide and one for narrow screens, so that letters keep their size; and a table of all round
    /// trips below those that have no room for them.
    package func html() -> String {
        let wide = RegionLayout.best(map, width: 1_000, height: 400)
        let narrow = RegionLayout.best(map, width: 360, height: 300)
        let rest = wide.isComplete && narrow.isComplete ? "" : table(wide.isComplete ? "narrow-only" : "")
        return """
            <div class="figure-box wide-only">\(svg(wide))</div>
            <div class="figure-box narrow-only">\(svg(narrow))</div>
            \(rest)
            """
    }

    private func svg(_ layout: RegionLayout) -> String {
        let number = SVG.number
        let lines = layout.arcs.map { arc in
            "<path d=\"M\(number(arc.from.x)) \(number(arc.from.y))Q\(number(arc.control.x)) \(number(arc.control.y)) "
                + "\(number(arc.to.x)) \(number(arc.to.y))\" fill=\"none\" stroke=\"var(--\(arc.isPrimary ? "ink" : "soft"))\" "
                + "stroke-opacity=\"\(arc.isPrimary ? ".55" : ".4")\" "
                + "stroke-width=\"\(arc.isPrimary ? 2 : 1.5)\"\(arc.isPrimary ? "" : " stroke-dasharray=\"4 4\"")/>"
        }
        let marks = layout.places.enumerated().map { index, place in
            let ring = "<circle r=\"\(number(layout.radius + 5))\" fill=\"none\" class=\"line-nfs\" stroke-width=\"3\"/>"
            let mark =
                layout.isNumbered
                ? "<circle r=\"\(number(layout.radius))\" fill=\"var(--ink)\"/>"
                    + SVG.text("\(index + 1)", 0, 4, anchor: "middle", size: 11, weight: 650, className: "pin")
                : HTMLReport.volumeMark()
            return "<g transform=\"translate(\(number(place.at.x)) \(number(place.at.y)))\">\(place.isPrimary ? ring : "")\(mark)</g>"
        }
        let labels = layout.labels.flatMap { label in
            let x =
                label.anchor == "start"
                ? label.box.left + 2 : label.anchor == "end" ? label.box.right - 2 : label.box.left + label.box.width / 2
            return label.lines.enumerated().map { index, line in
                SVG.text(
                    line.text, x, label.box.top + 12.5 + RegionLayout.lineHeight * Double(index), anchor: label.anchor, size: line.size,
                    weight: line.weight, className: line.className, isHalo: true)
            }
        }
        return
            "<svg viewBox=\"0 0 \(number(layout.width)) \(number(layout.height))\" role=\"img\" aria-label=\"Map of the regions and their round "
            + "trips\">\(graticule(layout.width, layout.height))\(lines.joined())\(marks.joined())\(labels.joined())</svg>"
    }

    /// Each pair once, by the numbers of the regions: the first column is the primary region's.
    private func table(_ className: String) -> String {
        let regions = map.regionsByDistance
        let heads = regions.indices.dropLast().map { "<th scope=\"col\">\($0 + 1)</th>" }
        let rows = regions.enumerated().map { index, region in
            let cells = regions.dropLast().enumerated().map { other, to in
                guard other < index, let link = map.link(to.id, region.id) else { return "<td></td>" }
                let aside = link.measuredRttMs == nil ? "" : "<small>(\(Figure.milliseconds(link.rttMs)))</small>"
                return "<td>\(Figure.milliseconds(link.measuredRttMs ?? link.rttMs))\(aside)</td>"
            }
            return
                "<tr><th scope=\"row\">\(index + 1) \(HTMLReport.escape(region.id))<small>\(HTMLReport.escape(region.title))</small></th>"
                + "\(cells.joined())</tr>\n"
        }
        return """
            <div class="scroll \(className)"><table class="trips"><thead><tr><th>round-trip time, ms</th>\(heads.joined())</tr></thead><tbody>
            \(rows.joined())</tbody></table></div>
            """
    }

    private func graticule(_ width: Double, _ height: Double) -> String {
        let faint = " stroke-opacity=\".6\""
        let meridians = (1..<8).map { width * Double($0) / 8 }.map { SVG.line($0, 0, $0, height, className: "grid", more: faint) }
        let parallels = (1..<4).map { height * Double($0) / 4 }.map { SVG.line(0, $0, width, $0, className: "grid", more: faint) }
        return (meridians + parallels).joined()
    }
}
