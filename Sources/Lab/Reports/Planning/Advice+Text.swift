// The advice in words, for a terminal, Markdown and HTML.
extension Advice.Choice {
    /// What makes such a volume. Where nothing is said five regions vote, or three where there are fewer than five.
    var command: String {
        let standard = feeds.count + 1 >= 5 ? 5 : 3
        return "atoll volume create NAME --home \(home)" + (voterRegions == standard ? "" : " --voter-regions \(voterRegions)")
    }

    /// The layout, the failures that it tolerates, its latency and its cost.
    var summary: String {
        let leader = simulated?.leader ?? leader
        let move = leader == home ? "" : " (the leader moves to \(leader), which writes most, in about a minute)"
        let failures = outlives == 0 ? "no region failure" : outlives == 1 ? "one region failure" : "\(outlives) region failures"
        return "home in \(home)\(move); voters: \(votersText). It tolerates \(failures). "
            + "A commit takes \(Figure.duration(simulated?.commitMs ?? commitMs)) on average and "
            + "\(Figure.duration(simulated?.worstCommitMs ?? worstCommitMs)) from the slowest region; a reload takes "
            + "\(Figure.duration(simulated?.reloadMs ?? reloadMs)). Replication costs \(Figure.dollars(price))/GB."
    }

    /// Each region once, with the number of its voters where there are several.
    fileprivate var votersText: String {
        var out: [String] = []
        for (place, region) in voters.enumerated() where !voters[..<place].contains(region) {
            let count = voters.count { $0 == region }
            out.append(count == 1 ? region : "\(count) in \(region)")
        }
        return Figure.joined(out)
    }
}

extension Advice {
    package var sentences: [String] {
        guard let best = choices.first else { return [] }
        var out: [String] = []
        for (place, choice) in choices.enumerated() {
            let aims = picks.filter { $0.choice == place }.map(\.aim.rawValue)
            if !aims.isEmpty { out.append(words(choice, aims)) }
        }
        out.append(rule)
        if best.feeds.isEmpty { return out }
        out.append(treeWords(best))
        out += regionPriceWords(best)
        if let alone = choices.first(where: { $0.outlives == 0 }), best.outlives > 0 {
            out.append(
                "With all voters in \(alone.home) (`--voter-regions 1`) a commit would take \(Figure.duration(alone.simulated?.commitMs ?? alone.commitMs)), "
                    + "but losing that region would stop commits and could lose acknowledged ones.")
        }
        let failures = choices.reduce(0) { $0 + ($1.simulated?.failures ?? 0) }
        if failures > 0 { out.append("\(failures) simulated operations failed and are excluded from the results.") }
        return out
    }

    private func words(_ choice: Choice, _ aims: [String]) -> String {
        let name = Figure.joined(aims)
        return "\(name.prefix(1).uppercased() + name.dropFirst()): \(choice.summary) `\(choice.command)`"
    }

    /// The regions that cost most to replicate to, and the share of reads below which they are cheaper on demand.
    private func regionPriceWords(_ best: Choice) -> [String] {
        let prices = (regionPrices ?? []).filter { $0.eagerUsdPerGb > 0 && $0.onDemandUsdPerGb > 0 }.prefix(5)
        guard !prices.isEmpty else { return [] }
        let parts = prices.map { price in
            let percent = Int(min(1_000, price.eagerUsdPerGb / price.onDemandUsdPerGb * 100).rounded())
            return "\(price.region) costs \(Figure.dollars(price.eagerUsdPerGb))/GB committed if replicated, or "
                + "\(Figure.dollars(price.onDemandUsdPerGb))/GB read on demand (break-even: it reads \(percent) %)"
        }
        let votes =
            prices.contains { best.voters.contains($0.region) } ? " An on-demand region does not vote or count toward durability." : ""
        return ["Replicated or `--on-demand`, for files over 4 KiB: \(parts.joined(separator: "; ")).\(votes)"]
    }

    /// The replication topology and its list price.
    private func treeWords(_ best: Choice) -> String {
        let writers = Figure.joined(best.writers.map { "\(Figure.dollars($0.usdPerGb))/GB from \($0.region)" })
        guard writeBytes <= 4_096 else {
            return "Replication topology: the committing region sends data once to every region, regardless of the home region. "
                + "Only metadata and files of up to 4 KiB pass through the leader. List price: \(writers)."
        }
        let parts = best.feeds.map {
            "\($0.to) (\($0.copies > 1 ? "\($0.copies) copies, " : "")\(Figure.dollars($0.usdPerGb * Double($0.copies)))/GB)"
        }
        return "Replication topology: files of up to 4 KiB travel in the Raft log, from the leader in \(best.leader) to "
            + "\(Figure.joined(parts)). List price, including the transfer to the leader: \(writers)."
    }

    /// With the names of all voters it is too wide for a terminal.
    func table(namesVoters: Bool) -> TextTable {
        var table = TextTable([
            ("home", .left), ("voters", namesVoters ? .left : .right), ("leader", .left), ("commit ms", .right), ("worst ms", .right),
            ("reload ms", .right), ("$/GB", .right), ("RTT ms", .right), ("$/GB list", .right), ("assessment", .left),
        ])
        for (place, choice) in choices.enumerated() {
            let simulated = choice.simulated
            let aims = picks.filter { $0.choice == place }.map(\.aim.rawValue)
            var assessment = aims.count == Pick.Aim.allCases.count ? "best overall" : aims.joined(separator: ", ")
            if aims.isEmpty, choice.outlives == 0 { assessment = "no failover" }
            table.add([
                choice.home, namesVoters ? choice.votersText : "\(choice.voters.count)", simulated?.leader ?? choice.leader,
                simulated.map { Figure.milliseconds($0.commitMs) } ?? "–", simulated.map { Figure.milliseconds($0.worstCommitMs) } ?? "–",
                simulated.map { Figure.milliseconds($0.reloadMs) } ?? "–", simulated.map { Figure.dollars($0.usdPerGb) } ?? "–",
                Figure.milliseconds(choice.commitMs), Figure.dollars(choice.usdPerGb),
                assessment,
            ])
        }
        return table
    }

    fileprivate var introduction: String {
        let who = Figure.joined(clients.map { "\($0.count) in \($0.region)" })
        return
            "Clients: \(who), each committing \(Figure.bytes(writeBytes)) at a time. The table shows the best \(choices.count) of "
            + "\(compared) layouts. RTT ms (the network wait of a commit) and $/GB list are calculated from the map; the other "
            + "results are simulated."
    }
}

extension TerminalReport {
    package func advice() -> String {
        guard let advice = report.advice else { return "" }
        return "Advice in detail\n" + wrap(advice.introduction, indent: 2) + list(advice.sentences) + "\n"
    }
}

extension MarkdownReport {
    func advice() -> String {
        guard let advice = report.advice else { return "" }
        // A backtick in a region's name would pair with those around the commands.
        let keepsCode = !report.map.regions.contains { $0.id.unicodeScalars.contains("`") }
        return heading("Where to put a volume") + list(advice.sentences, keepingCode: keepsCode) + paragraph(advice.introduction) + "\n"
            + advice.table(namesVoters: true).markdown()
    }
}

extension HTMLReport {
    func advice() -> String {
        guard let advice = report.advice else { return "" }
        let rows = advice.table(namesVoters: true)
        return """
            <section id="advice"><h2>Where to put a volume</h2><p>\(escape(advice.introduction))</p>
            <ul class="numbers">\(advice.sentences.map { "<li>\(code(escape($0)))</li>\n" }.joined())</ul>
            \(table(zip(rows.header, rows.alignments).map { ($0, $1 == .left) }, rows.rows))</section>

            """
    }

    /// What stands between backquotes as code.
    func code(_ text: String) -> String {
        var out = ""
        for (place, part) in text.split(separator: "`", omittingEmptySubsequences: false).enumerated() {
            out += place % 2 == 1 ? "<code>\(part)</code>" : String(part)
        }
        return out
    }
}
