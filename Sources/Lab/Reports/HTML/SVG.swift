/// Pieces of drawings.
enum SVG {
    /// A coordinate, to a tenth.
    static func number(_ value: Double) -> String { "\(Figure.rounded(value, 1))" }

    static func text(
        _ content: String, _ x: Double, _ y: Double, anchor: String, size: Int, weight: Int = 400, className: String = "",
        isHalo: Bool = false
    ) -> String {
        let halo = isHalo ? " stroke=\"var(--paper)\" stroke-width=\"6\" paint-order=\"stroke\" stroke-linejoin=\"round\"" : ""
        return
            "<text x=\"\(number(x))\" y=\"\(number(y))\" text-anchor=\"\(anchor)\" font-size=\"\(size)\" font-weight=\"\(weight)\" "
            + "class=\"\(className)\"\(halo)>\(HTMLReport.escape(content))</text>"
    }

    static func percent(_ share: Double) -> String { "\(Figure.rounded(share * 100, 2))%" }

    /// A drawing as wide as its container. Its horizontal positions are percentages.
    static func fluid(_ content: String, height: Double, label: String) -> String {
        "<svg class=\"fluid\" width=\"100%\" height=\"\(number(height))\" role=\"img\" aria-label=\"\(HTMLReport.escape(label))\">"
            + "\(content)</svg>"
    }

    /// Text in a fluid drawing, at a share of its width.
    static func label(_ content: String, _ share: Double, _ y: Double, anchor: String = "start", className: String) -> String {
        "<text x=\"\(percent(share))\" y=\"\(number(y))\" text-anchor=\"\(anchor)\" class=\"\(className)\">"
            + "\(HTMLReport.escape(content))</text>"
    }

    static func line(_ x1: Double, _ y1: Double, _ x2: Double, _ y2: Double, className: String, more: String = "") -> String {
        "<line class=\"\(className)\" x1=\"\(number(x1))\" y1=\"\(number(y1))\" x2=\"\(number(x2))\" y2=\"\(number(y2))\"\(more)/>"
    }
}
