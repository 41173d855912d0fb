import Primitives

// The sentences and the table of a bill. The text is not escaped.
extension Bill.Kind {
    package var title: String {
        switch self {
        case .nfs: "network file system"
        case .replicated: "replicated volume"
        case .onDemand: "on-demand volume"
        }
    }
}

extension Bill {
    static let provenance = "Monthly bill: bytes and prices are calculated, and waiting times are simulated."

    /// Decimal units, in which clouds bill: `512 MB`, `1.2 TB`.
    package static func size(_ bytes: Double) -> String {
        let units = ["B", "kB", "MB", "GB", "TB", "PB"]
        var (value, unit) = (bytes, 0)
        while value >= 999.5, unit < units.count - 1 { (value, unit) = (value / 1_000, unit + 1) }
        let shown = Figure.rounded(value, 1)
        return (shown < 100 && shown != shown.rounded() ? Figure.fixed(shown, 1) : Figure.grouped(shown)) + " " + units[unit]
    }

    package static func dollars(_ value: Double) -> String {
        if value > 0, value < 0.005 { return "<$0.01" }
        return "$" + (value < 999.995 ? Figure.fixed(value, 2) : Figure.grouped(value))
    }

    package static func time(_ ms: Double) -> String {
        if ms < 120_000 { return Figure.duration(ms) }
        return ms < 7_200_000 ? Figure.fixed(ms / 60_000, 1) + " min" : Figure.count(ms / 3_600_000) + " h"
    }

    package static func days(_ count: Double) -> String {
        guard count >= 1 else { return time(count * 86_400_000) }
        return count == 1 ? "1 day" : Figure.count(count) + " days"
    }

    var load: String {
        func list(_ loads: [Load], _ noun: String) -> [String] {
            loads.map { (load: Load) -> String in
                let count = "\(Figure.count(load.perMonth)) \(noun)\(load.perMonth == 1 ? "" : "s")"
                var size: String = Self.size(Double(load.bytes))
                if let each = load.fileBytes, load.files > 1 {
                    size += " (\(Figure.count(load.files)) files of \(Self.size(Double(each))))"
                }
                return "\(count) of \(size) in \(load.region)"
            }
        }
        let text = "Each month: \(Figure.joined(list(writes, "write") + list(reads, "read")))."
        guard let keptDays, let dataBytes else { return text }
        return text + " The data grows to \(Self.size(dataBytes)) in \(Self.days(keptDays))."
    }

    var recommendation: String {
        guard let best = self[recommended] else { return "" }
        let cached = best.onDemandIn.isEmpty ? "" : " and on demand in \(Figure.joined(best.onDemandIn))"
        let noun = best.kind == .onDemand ? "volume stored" : best.kind.title
        let verb: String = tooManyFiles == true ? "Pack the files first; then use" : "Use"
        return "\(verb) a \(noun) in \(Figure.joined(best.storedIn))\(cached): \(Self.dollars(best.cost.totalUsd)) a month."
    }

    /// Why the recommended layout won, and the price of the alternatives.
    var reason: String {
        let ranked: [Layout] = Self.candidates(among: layouts)
        guard let best = self[recommended], let cheapest = ranked.first else { return "" }
        let hasCheaper: Bool = layouts.contains { $0.cost.totalUsd < cheapest.cost.totalUsd }
        var text: String = hasCheaper ? "It is the cheapest that can carry the load" : "It is the cheapest"
        if !best.survivesRegionLoss {
            let alternative: String? = layouts.first(where: \.survivesRegionLoss).map {
                "The \($0.kind.title) does, for \(Self.dollars($0.cost.totalUsd))."
            }
            text += ", but it does not survive the loss of a region. \(alternative ?? "That needs three regions.")"
        } else if cheapest.cost.totalUsd < best.cost.totalUsd {
            text = "It survives the loss of a region. The \(cheapest.kind.title) does not, and saves only "
            text += "\(Self.dollars(best.cost.totalUsd - cheapest.cost.totalUsd))."
        } else {
            text += ", and it survives the loss of a region."
        }
        if let note = savingFromCopies(of: best) { text += " " + note }
        if tooManyFiles == true { text += " All figures are for the unpacked files." }
        guard let faster = ranked.first(where: { $0.waiting.hours * 3 < best.waiting.hours }) else { return text }
        return text + " For \(Self.dollars(faster.cost.totalUsd)), clients of the \(faster.kind.title) wait "
            + "\(Self.time(faster.waiting.hours * 3_600_000)) a month instead of \(Self.time(best.waiting.hours * 3_600_000))."
    }

    /// Nil unless fewer copies explain more than half of the saving over the next dearer layout.
    private func savingFromCopies(of best: Layout) -> String? {
        let dearer: [Layout] = layouts.filter { $0.cost.totalUsd > best.cost.totalUsd }
        guard let next = dearer.min(by: { $0.cost.totalUsd < $1.cost.totalUsd }) else { return nil }
        guard let own = best.copies, let other = next.copies, own < other else { return nil }
        let durableShare: Double = next.cost.storedBytes / (next.cost.storedBytes + next.cost.cacheBytes)
        let usdPerCopy: Double = next.cost.storageUsd * durableShare / Double(other)
        let saving: Double = next.cost.totalUsd - best.cost.totalUsd
        guard usdPerCopy * Double(other - own) > saving / 2 else { return nil }
        let kept: String = own == 1 ? "1 copy" : "\(own) copies"
        return "Most of the saving over the \(next.kind.title) comes from keeping \(kept) instead of \(other)."
    }

    /// One sentence for each alternative, with the numbers of reads at which the recommended layout costs less.
    package var breakEvenSentences: [String] {
        guard let best = self[recommended] else { return [] }
        let subject: String = "The " + recommended.title + (recommended == .nfs ? " in \(Figure.joined(best.storedIn))" : "")
        return breakEven.filter { $0.layout == recommended || $0.against == recommended }.map { (point: BreakEven) -> String in
            let isFirst: Bool = point.layout == recommended
            let other: String = "the " + (isFirst ? point.against : point.layout).title
            let crossings: [Double] = point.crossings ?? [point.readsPerMonth ?? 0].filter { $0 > 0 }
            let counts: [String] = crossings.map { $0 < 1 ? Figure.fixed($0, 2) : Figure.count($0) }
            // The cheaper layout changes at each crossing, so it wins every second range, counted from the last one or the one before.
            let winsLast: Bool = (point.readsPerMonth != nil) == isFirst
            var ranges: [String] = []
            for index in 0...counts.count where (counts.count - index).isMultiple(of: 2) == winsLast {
                switch (index > 0, index < counts.count) {
                case (false, false): ranges.append("at any number of")
                case (false, true): ranges.append("below \(counts[index])")
                case (true, false): ranges.append("above \(counts[index - 1])")
                case (true, true): ranges.append("from \(counts[index - 1]) to \(counts[index])")
                }
            }
            guard !ranges.isEmpty else { return "\(subject) is not cheaper than \(other) at any number of reads." }
            let verb: String = isFirst ? "is cheaper than" : "costs no more than"
            return "\(subject) \(verb) \(other) \(Figure.joined(ranges)) reads\(counts.isEmpty ? "" : " a month")."
        }
    }

    var breakEvenTitle: String { "Break-even (you have \(Figure.count(reads.reduce(0) { $0 + $1.perMonth })) reads a month)" }

    /// The assumptions, and the rule behind the recommendation.
    var conditions: [String] {
        assumptions + [
            "The cheapest layout that can carry the load is recommended, unless one that survives the loss of a region costs at most "
                + "\(Figure.percent(Self.survivalPremium)) more."
        ]
    }

    /// One column for each layout.
    var table: TextTable {
        var table = TextTable([("", .left)] + layouts.map { ($0.kind.title, .right) })
        func add(_ name: String, _ cell: (Layout) -> String) { table.add(row: [name] + layouts.map(cell)) }
        add("Total a month") { Self.dollars($0.cost.totalUsd) }
        if layouts.allSatisfy({ $0.cost.firstMonthUsd != nil }) { add("First month, at most") { Self.dollars($0.cost.firstMonthUsd ?? 0) } }
        add("Storage") { "\(Self.size($0.cost.storedBytes + $0.cost.cacheBytes)), \(Self.dollars($0.cost.storageUsd))" }
        add("Traffic between regions") { "\(Self.size($0.cost.trafficBytes)), \(Self.dollars($0.cost.trafficUsd))" }
        if let zones, zones > 1 {
            add("Traffic between zones") { "\(Self.size($0.cost.zoneBytes ?? 0)), \(Self.dollars($0.cost.zoneUsd ?? 0))" }
        }
        if layouts.allSatisfy({ $0.copies != nil }) { add("Copies of the data") { "\($0.copies ?? 0)" } }
        add("Stored in") { $0.storedIn.count > 2 ? "\($0.storedIn.count) regions" : $0.storedIn.joined(separator: ", ") }
        add("Survives the loss of a region") { $0.survivesRegionLoss ? "yes" : "no" }
        if writes.contains(where: { $0.fileBytes != nil }) { add("Memory of each replica") { Self.size($0.memoryBytes ?? 0) } }
        for (index, write) in writes.enumerated() {
            add("Write in \(write.region): durable / replicated") {
                let times = $0.waiting.writes[index]
                return Self.time(times.durableMs) + " / " + ($0.storedIn.count > 1 ? Self.time(times.replicatedMs) : "–")
            }
        }
        for (index, read) in reads.enumerated() {
            add("Read in \(read.region): first / later") {
                Self.time($0.waiting.reads[index].firstMs) + " / " + Self.time($0.waiting.reads[index].laterMs)
            }
        }
        add("Waiting a month, all clients") { Self.time($0.waiting.hours * 3_600_000) }
        return table
    }
}
