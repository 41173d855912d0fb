// Membership alone: how fast deaths are noticed and told, what was taken for dead and lived, and what it costs.
extension SimulationPage {
    private func membershipTiles(_ membership: SimulationSummary.Membership) -> String {
        var out = tile(Figure.grouped(Double(membership.members)), "members, running only gossip")
        out += tile(
            Figure.grouped(Double(membership.falsePositives)),
            "false positives (a healthy member declared dead) in \(Figure.grouped(Double(membership.suspicions))) suspicions")
        if let quiet = membership.quiet { out += tile("\(Figure.bytes(UInt64(quiet.mean)))/s", "sent per member when idle") }
        return out
    }

    func membership() -> String {
        guard let membership = run.membership else { return "" }
        let times = membership.times.map { time in
            "<tr><td>\(escape(time.name))</td><td>\(time.count)</td>"
                + time.quantiles.map { "<td>\(Figure.duration($0 * 1_000))</td>" }.joined() + "</tr>\n"
        }
        func row(_ name: String, _ figure: (mean: Int, highest: Int)?) -> String {
            func text(_ bytes: Int?) -> String { bytes.map { "\(Figure.bytes(UInt64($0)))/s" } ?? "not measured" }
            return "<tr><td>\(name)</td><td>\(text(figure?.mean))</td><td>\(text(figure?.highest))</td></tr>\n"
        }
        return """
            <div class="tiles">\(membershipTiles(membership))</div>
            <section id="membership"><h2>Failure detection</h2>
            <p>Times are measured from a member's failure, over all seeds. Healthy members declared a healthy member dead
            \(Figure.grouped(Double(membership.falsePositivesAtHealthy))) times. Starved members were declared dead
            \(Figure.grouped(Double(membership.starvedTakenForDead))) times while still running.</p>
            <div class="scroll"><table><thead><tr><th>time</th><th>count</th><th>p50</th><th>p90</th><th>max</th></tr></thead>
            <tbody>\(times.joined())</tbody></table></div>
            <h3>Bandwidth per member</h3>
            <p>Includes datagrams, with encryption overhead and UDP and IPv4 headers, and state exchanges. Idle bandwidth is
            measured in the second half of the period before the faults.</p>
            <div class="scroll"><table><thead><tr><th></th><th>mean</th><th>max</th></tr></thead>
            <tbody>\(row("idle", membership.quiet))\(row("with faults", membership.loaded))</tbody></table></div>
            </section>

            """
    }
}
