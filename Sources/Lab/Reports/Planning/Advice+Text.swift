import Primitives

// The advice for a terminal, Markdown and HTML: one recommendation, its command, a table, and the assumptions.
extension Advice.Choice {
    /// By default five regions vote, or three if the cluster has fewer than five.
    var command: String {
        let standard = feeds.count + 1 >= 5 ? 5 : 3
        let voters = voterRegions == standard ? [] : ["--voter-regions", "\(voterRegions)"]
        return ShellWords.line(["atoll", "volume", "create", "NAME", "--home", home] + voters)
    }

    /// The layout, and the failures that it tolerates.
    var summary: String {
        let leader = simulated?.leader ?? leader
        let move = leader == home ? "" : " The leader moves to \(leader), which writes most, in about a minute."
        let failures = outlives == 0 ? "no region failure" : outlives == 1 ? "one region failure" : "\(outlives) region failures"
        return "home in \(home), with voters in \(votersText). It tolerates \(failures).\(move)"
    }

    /// Each region once, with the number of its voters if there are several.
    fileprivate var votersText: String {
        var out: [String] = []
        for (place, region) in voters.enumerated() where !voters[..<place].contains(region) {
            let count = voters.count { $0 == region }
            out.append(count == 1 ? region : "\(region) (\(count))")
        }
        return Figure.joined(out)
    }
}

extension Advice {
    /// The inputs that decide the answer, and their options.
    var assumption: String {
        let who = Figure.joined(clients.map { "\($0.count) in \($0.region)" })
        let path =
            writeBytes <= 4_096
            ? "Files of up to 4 KiB pass through the leader. Larger ones do not, which can change the answer."
            : "Files above 4 KiB go directly to each region, so the home hardly affects their price."
        return "Assumes \(Figure.bytes(writeBytes)) per commit (--write-size). \(path) Clients (--clients): \(who)."
    }

    fileprivate var method: [String] {
        let failures = choices.reduce(0) { $0 + ($1.simulated?.failures ?? 0) }
        return [
            "The table shows \(choices.count) of \(compared) layouts, and the balanced one is recommended. \(rule)",
            "For a monthly bill, and to decide which regions should be on demand, use --writes and --reads.",
        ] + (failures > 0 ? ["\(failures) simulated operations failed and are excluded from the results."] : [])
    }

    /// With the names of all voters it is too wide for a terminal.
    func table(namesVoters: Bool) -> TextTable {
        var table = TextTable([
            ("home", .left), ("voters", namesVoters ? .left : .right), ("commit", .right), ("slowest region", .right), ("reload", .right),
            ("per GB committed", .right), ("", .left),
        ])
        for (place, choice) in choices.enumerated() {
            let simulated = choice.simulated
            var marks = picks.filter { $0.choice == place }.map { $0.aim == .balanced ? "recommended" : $0.aim.rawValue }
            if marks == ["fastest"] { marks = ["fastest with reload"] }
            if choice.outlives == 0 { marks.append("no failover") }
            if simulated == nil {
                marks.append("not simulated")
            } else if choice.outlives == 0, choices.contains(where: { $0.outlives > 0 }) {
                marks.append("not ranked")
            }
            table.add(row: [
                choice.home, namesVoters ? choice.votersText : "\(choice.voters.count)",
                Figure.duration(simulated?.commitMs ?? choice.commitMs), Figure.duration(simulated?.worstCommitMs ?? choice.worstCommitMs),
                Figure.duration(simulated?.reloadMs ?? choice.reloadMs), Figure.dollars(choice.price), marks.joined(separator: ", "),
            ])
        }
        return table
    }
}

extension TerminalReport {
    package func advice() -> String {
        guard let advice = report.advice else { return "" }
        return "Method of the advice\n" + list(advice.method) + "\n"
    }
}

extension MarkdownReport {
    func advice() -> String {
        guard let advice = report.advice, let best = advice.choices.first else { return "" }
        return heading("Where to put a volume") + paragraph("Recommended: \(best.summary)") + commandBlock(best.command) + "\n"
            + advice.table(namesVoters: true).markdown() + ([advice.assumption] + advice.method).map(paragraph).joined()
    }
}

extension HTMLReport {
    func advice() -> String {
        guard let advice = report.advice, let best = advice.choices.first else { return "" }
        let rows = advice.table(namesVoters: true)
        return """
            <section id="advice"><h2>Where to put a volume</h2><p class="answer"><b>Recommended: \(escape(best.summary))</b></p>
            <p class="formula"><code>\(escape(best.command))</code></p><p>\(escape(advice.assumption))</p>
            \(table(rows, isStacked: true))
            <p class="note">\(escape(advice.method.joined(separator: " ")))</p></section>

            """
    }

    /// Marks the text between backticks as code.
    func code(_ text: String) -> String {
        var out = ""
        for (place, part) in text.split(separator: "`", omittingEmptySubsequences: false).enumerated() {
            out += place % 2 == 1 ? "<code>\(part)</code>" : String(part)
        }
        return out
    }
}
