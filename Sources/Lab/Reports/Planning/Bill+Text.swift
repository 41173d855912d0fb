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

    static func dollars(_ value: Double) -> String {
        if value > 0, value < 0.005 { return "<$0.01" }
        return "$" + (value < 999.995 ? Figure.fixed(value, 2) : Figure.grouped(value))
    }

    package static func time(_ ms: Double) -> String {
        if ms < 120_000 { return Figure.duration(ms) }
        return ms < 7_200_000 ? Figure.fixed(ms / 60_000, 1) + " min" : Figure.count(ms / 3_600_000) + " h"
    }

    var load: String {
        func list(_ loads: [Load], _ noun: String) -> [String] {
            loads.map {
                "\(Figure.count($0.perMonth)) \(noun)\($0.perMonth == 1 ? "" : "s") of \(Self.size(Double($0.bytes))) in \($0.region)"
            }
        }
        return "Each month: \(Figure.joined(list(writes, "write") + list(reads, "read")))."
    }

    var recommendation: String {
        guard let best = self[recommended] else { return "" }
        let cached = best.onDemandIn.isEmpty ? "" : " and on demand in \(Figure.joined(best.onDemandIn))"
        let noun = best.kind == .onDemand ? "volume stored" : best.kind.title
        return "Use a \(noun) in \(Figure.joined(best.storedIn))\(cached): \(Self.dollars(best.cost.totalUsd)) a month."
    }

    /// Why the recommended layout won, and the price of the alternative.
    var reason: String {
        let ranked = layouts.sorted { $0.cost.totalUsd < $1.cost.totalUsd }
        guard let best = self[recommended], let cheapest = ranked.first else { return "" }
        guard !best.survivesRegionLoss else {
            guard cheapest.cost.totalUsd < best.cost.totalUsd else { return "It is the cheapest, and it survives the loss of a region." }
            return "It survives the loss of a region. The \(cheapest.kind.title) does not, and saves only "
                + "\(Self.dollars(best.cost.totalUsd - cheapest.cost.totalUsd))."
        }
        let alternative = ranked.first(where: \.survivesRegionLoss).map {
            "The \($0.kind.title) does, for \(Self.dollars($0.cost.totalUsd))."
        }
        return "It is the cheapest, but it does not survive the loss of a region. \(alternative ?? "That needs three regions.")"
    }

    var breakEvenSentences: [String] {
        breakEven.map { point in
            let (subject, other) = ("The \(point.layout.title)", "the \(point.against.title)")
            guard let reads = point.readsPerMonth else { return "\(subject) does not become cheaper than \(other) with more reads." }
            guard reads >= 0.05 else { return "\(subject) is cheaper than \(other) at any number of reads." }
            return "\(subject) is cheaper than \(other) above \(Figure.count(reads)) reads a month."
        }
    }

    var breakEvenTitle: String { "Break-even (you have \(Figure.count(reads.reduce(0) { $0 + $1.perMonth })) reads a month)" }

    /// The assumptions, and the rule behind the recommendation.
    var conditions: [String] {
        assumptions + [
            "The cheapest layout is recommended, unless one that survives the loss of a region costs at most "
                + "\(Figure.percent(Self.survivalPremium)) more."
        ]
    }

    /// One column for each layout.
    var table: TextTable {
        var table = TextTable([("", .left)] + layouts.map { ($0.kind.title, .right) })
        func add(_ name: String, _ cell: (Layout) -> String) { table.add([name] + layouts.map(cell)) }
        add("Total a month") { Self.dollars($0.cost.totalUsd) }
        add("Storage") { "\(Self.size($0.cost.storedBytes + $0.cost.cacheBytes)), \(Self.dollars($0.cost.storageUsd))" }
        add("Traffic between regions") { "\(Self.size($0.cost.trafficBytes)), \(Self.dollars($0.cost.trafficUsd))" }
        add("Stored in") { $0.storedIn.count > 2 ? "\($0.storedIn.count) regions" : $0.storedIn.joined(separator: ", ") }
        add("Survives the loss of a region") { $0.survivesRegionLoss ? "yes" : "no" }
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
