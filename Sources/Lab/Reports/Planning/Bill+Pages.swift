import Primitives

// A report with a bill shows nothing else: no workloads were run for it.
extension TerminalReport {
    /// There is no final line break. Commands are not wrapped, so that they can be copied.
    func page(_ bill: Bill, reportPath: String?) -> String {
        var out = wrap(Bill.provenance, indent: 0) + wrap(bill.load, indent: 0) + "\n"
        out += wrap(bill.recommendation, indent: 0) + wrap(bill.reason, indent: 0)
        out += "  \(PlainText.line(bill[bill.recommended]?.command ?? ""))\n\n"
        if !bill.warnings.isEmpty { out += bill.warnings.map { wrap("Warning: \($0)", indent: 0) }.joined() + "\n" }
        out += bill.table.text(indent: 2) + "\n"
        if !bill.breakEven.isEmpty { out += bill.breakEvenTitle + "\n" + list(bill.breakEvenSentences) + "\n" }
        out += "Assumptions\n" + list(bill.conditions) + "\n"
        if let reportPath { out += wrap("Report: \(reportPath)", indent: 0) }
        return out + repetition
    }
}

extension MarkdownReport {
    func page(_ bill: Bill) -> String {
        var out = Bill.provenance + "\n" + heading("Monthly bill", level: 1) + paragraph(bill.load)
        out += "\n**\(PlainText.markdownBlock(bill.recommendation))** \(PlainText.markdown(bill.reason))\n"
        out += commandBlock(bill[bill.recommended]?.command ?? "")
        for warning in bill.warnings { out += paragraph("Warning: \(warning)") }
        out += "\n" + bill.table.markdown()
        if !bill.breakEven.isEmpty { out += heading(bill.breakEvenTitle) + list(bill.breakEvenSentences) }
        out += heading("Assumptions") + list(bill.conditions) + heading("Commands")
        for layout in bill.layouts { out += paragraph("The \(layout.kind.title):") + commandBlock(layout.command) }
        return out
    }

    /// An indented code block, which no character of the command can end.
    func commandBlock(_ command: String) -> String { "\n    \(PlainText.line(command))\n" }
}

extension HTMLReport {
    /// On a narrow screen, each row's name takes a line of its own, so that the figures of all layouts fit side by side.
    static let billStyle = """
        #bill tbody tr:first-child { font-size: 17px; font-weight: 650; }
        .whole { display: inline-block; max-width: 100%; } #bill td:first-child { white-space: normal; }
        .best-0 tr > :nth-child(2), .best-1 tr > :nth-child(3), .best-2 tr > :nth-child(4) { background: var(--volume-wash); }
        .best-0 tr > :nth-child(2) { background: var(--nfs-wash); }
        .best-0 th:nth-child(2)::before, .best-1 th:nth-child(3)::before, .best-2 th:nth-child(4)::before { content: "Recommended";
          display: block; color: var(--ink); font-size: 12px; }
        @media (max-width: 760px) {
          #bill table, #bill thead, #bill tbody { display: block; }
          #bill tr { display: flex; flex-wrap: wrap; padding: 6px 0; border-bottom: 1px solid var(--line); }
          #bill th, #bill td { flex: 1 1 0; min-width: 0; padding: 2px 6px; border: 0; border-left: 1px solid var(--line);
            text-align: left; white-space: pre-line; overflow-wrap: anywhere; }
          #bill tr > :first-child { flex-basis: 100%; padding: 0; border: 0; color: var(--soft); font-size: 13px; font-weight: 400; }
        }
        """

    /// Escapes `text`, and keeps each word with a hyphen, such as an option, on one line if it fits.
    private func unbroken(_ text: String) -> String {
        let words: [String] = text.split(separator: " ", omittingEmptySubsequences: false).map { escape(String($0)) }
        let marked: [String] = words.map { (word: String) -> String in word.contains("-") ? "<span class=\"whole\">\(word)</span>" : word }
        return marked.joined(separator: " ")
    }

    func page(_ bill: Bill) -> String {
        func section(_ id: String, _ title: String, _ items: [String]) -> String {
            guard !items.isEmpty else { return "" }
            return "<section id=\"\(id)\"><h2>\(escape(title))</h2>\n<ul class=\"numbers\">\n"
                + items.map { "<li>\($0)</li>\n" }.joined() + "</ul></section>\n"
        }
        var cells = bill.table
        // The line breaks show only on a narrow screen.
        cells.rows = cells.rows.map { (row: [String]) -> [String] in
            [row[0]] + row.dropFirst().map { (cell: String) -> String in cell.replacing(", ", with: ",\n") }
        }
        let best: Int = bill.layouts.firstIndex { $0.kind == bill.recommended } ?? 0
        let head = """
            <header><p class="masthead"><span id="provenance">\(Bill.provenance)</span>
            <span><b>atoll compare</b> · \(escape(String(report.created.prefix(10))))</span></p>
            <h1>Monthly bill</h1></header>
            <section id="bill" class="best-\(best)"><p>\(escape(bill.load))</p>
            <p class="answer"><b>\(escape(bill.recommendation))</b> \(escape(bill.reason))</p>
            <p class="formula"><code>\(unbroken(bill[bill.recommended]?.command ?? ""))</code></p>
            \(bill.warnings.map { "<p class=\"alert\">\(unbroken($0))</p>\n" }.joined())\
            \(table(cells))</section>

            """
        return head + section("break-even", bill.breakEvenTitle, bill.breakEvenSentences.map(escape))
            + section("assumptions", "Assumptions", bill.conditions.map(unbroken))
            + section("commands", "Commands", bill.layouts.map { "The \($0.kind.title): <code>\(unbroken($0.command))</code>" })
    }
}
