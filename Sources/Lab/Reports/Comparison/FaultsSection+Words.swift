import Primitives

// What happened under faults, in words. Every outage has one figure, its `Downtime`.
extension FaultsSection.Record {
    /// `region ap-northeast-1 cut off from all others for 10.0 s`
    package var title: String {
        let held = FaultsSection.length(lengthMs)
        switch fault {
        case "partition": return "region \(region) cut off from all others for \(held)"
        case "primary-lost": return "primary region \(region) lost: all its nodes killed, then restarted after \(held)"
        case "cut-link": return "link between \(region) and the primary region cut for \(held)"
        default:
            guard let injections, let first = injections.first else { return "\(fault) of \(region) for \(held)" }
            return injections.count == 1 ? "for \(held), \(first.description)" : "\(injections.count) faults in \(held)"
        }
    }

    /// One line for each fault of a schedule that has several.
    var timetable: [String] {
        guard let injections, injections.count > 1 else { return [] }
        return injections.map { injection in
            let held = FaultsSection.length((injection.mendingS - injection.brokenS) * 1_000)
            return "At \(Self.moment(injection.brokenS)), for \(held): \(injection.description)."
        }
    }

    /// When faults were active, in seconds.
    var activeSpans: [(from: Double, to: Double)] { injections?.map { (from: $0.brokenS, to: $0.mendingS) } ?? [(brokenS, mendingS)] }

    /// At most six round times for an axis.
    var ticks: [(seconds: Double, label: String)] {
        let steps: [Double] = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600, 7_200, 10_800, 21_600]
        let step: Double = steps.first { endedS / $0 <= 5 } ?? (endedS / 5).rounded(.up)
        let unit: (seconds: Double, name: String) = step >= 3_600 ? (3_600, "h") : step >= 60 ? (60, "min") : (1, "s")
        return stride(from: 0, through: endedS, by: step).map { (seconds: $0, label: "\(Figure.count($0 / unit.seconds)) \(unit.name)") }
    }

    private static func moment(_ seconds: Double) -> String {
        seconds < 100 ? "\(Figure.count(seconds)) s" : FaultsSection.length(seconds * 1_000)
    }

    /// What happened to a region, if anything.
    fileprivate func state(of name: String) -> String? {
        guard name == region else { return regionsWithoutNode?.contains(name) == true ? "node stopped" : nil }
        return ["partition": "cut off", "cut-link": "behind the cut"][fault] ?? "lost"
    }

    /// What one kind did: one sentence for reads, one for writes.
    package func words(_ kind: String) -> String {
        let name = kind == "nfs" ? "Network file system" : "Volume"
        let parts = ["read", "write"].compactMap { operation -> String? in
            let own = clients.filter { $0.kind == kind && $0.operation == operation }
            guard !own.isEmpty else { return nil }
            return "\(operation)s \(spans(own))"
        }
        return parts.isEmpty ? "\(name): not tested" : "\(name): \(parts.joined(separator: "; "))"
    }

    /// `had no downtime`, or `were down in a for 10.2 s, with no downtime in b and c`. Many regions get a range.
    private func spans(_ clients: [FaultsSection.Client]) -> String {
        let verbs: [(state: FaultsSection.Downtime.State, verb: String)] = [
            (.unrecovered, "were still down"), (.down, "were down"), (.paused, "paused"),
        ]
        let parts = verbs.compactMap { entry -> String? in
            let hit = clients.filter { downtime(of: $0).state == entry.state }
            let times: [FaultsSection.Downtime] = hit.map { downtime(of: $0) }.sorted { $0.ms < $1.ms }
            guard let least = times.first, let most = times.last else { return nil }
            let word = entry.state == .unrecovered ? "after" : "for"
            guard hit.count <= 6 else { return "\(entry.verb) in \(hit.count) regions, \(word) \(least.figure) to \(most.figure)" }
            let places: [String] = hit.map { "in \($0.region) \(word) \(downtime(of: $0).figure)" }
            return "\(entry.verb) \(Figure.joined(places))"
        }
        guard !parts.isEmpty else { return "had no downtime" }
        let well: [String] = clients.filter { downtime(of: $0).state == .uninterrupted }.map(\.region)
        return parts.joined(separator: ", and ") + (well.isEmpty ? "" : ", with no downtime in \(Figure.joined(well))")
    }

    /// The worst surviving clients: `NFS reads and writes were down for 7.50 s; volume reads had no downtime and writes paused for 1.90 s`.
    fileprivate var outcome: String {
        func words(_ kind: String) -> String {
            let read: String = downtime(kind, "read")?.predicate(plural: true) ?? "were not tested"
            let write: String = downtime(kind, "write")?.predicate(plural: true) ?? "were not tested"
            return read == write ? "reads and writes \(read)" : "reads \(read) and writes \(write)"
        }
        return "NFS \(words("nfs")); volume \(words("volume"))"
    }

    /// A client's downtime for a table.
    func cell(_ client: FaultsSection.Client?) -> String {
        guard let client else { return "–" }
        let own = downtime(of: client)
        return switch own.state {
        case .uninterrupted: own.label
        case .paused: "\(own.figure) pause"
        case .down: own.figure
        case .unrecovered: "\(own.figure), not recovered"
        }
    }
}

extension FaultsSection {
    /// One for each record, and one of what was acknowledged.
    package var sentences: [String] {
        var out: [String] = mainRecords.map { "\($0.title). \($0.words("nfs")). \($0.words("volume"))." }
        out += predictionSentences + proofSentences
        if let leftOutSentence { out.append(leftOutSentence) }
        return out.map { $0.prefix(1).uppercased() + $0.dropFirst() }
    }

    /// The value of `leftOut` after Ctrl-C, if the faults were cleared.
    package static let interruption = "the run was interrupted"

    var leftOutSentence: String? {
        guard let leftOut else { return nil }
        if leftOut == Self.interruption { return "Fault injection stopped because \(leftOut). The cluster was restored." }
        return "Fault injection was \(records.isEmpty ? "skipped" : "incomplete"): \(leftOut)."
    }

    /// Of measured clients: how many did as the simulator said, and why others did not.
    var predictionSentences: [String] {
        let pairs = mainRecords.flatMap { record in
            record.clients.compactMap { client in predicted(record, client).map { (record, client, $0) } }
        }
        guard !pairs.isEmpty else { return [] }
        func isNear(_ measured: Client, _ guess: Client) -> Bool {
            guard measured.outages.isEmpty == guess.outages.isEmpty else { return false }
            return abs(measured.unavailableMs - guess.unavailableMs) <= max(1_000, measured.unavailableMs / 10)
        }
        let missed = pairs.filter { !isNear($0.1, $0.2) }
        var out = [
            "the simulator predicted the downtime of \(pairs.count - missed.count) of \(pairs.count) clients to within 1 s or 10 %."
        ]
        guard let (record, client, guess) = missed.max(by: { gap($0.1, $0.2) < gap($1.1, $1.2) }) else { return out }
        let name = client.kind == "nfs" ? "network file system" : "volume"
        let recovery: String = Figure.duration((record.mendedS - record.mendingS) * 1_000)
        out.append(
            "largest error: \(client.operation)s of the \(name) from \(client.region) "
                + "under the fault \(record.fault), simulated \(record.cell(guess)), measured "
                + "\(record.cell(client)). A call that finishes just before its timeout causes no downtime; one that times out causes "
                + "seconds. Recovery took \(recovery) on the cluster "
                + "and is instant in the simulator."
        )
        return out
    }

    private func gap(_ a: Client, _ b: Client) -> Double { abs(a.unavailableMs - b.unavailableMs) }

    var proofSentences: [String] { mainProofs.map(Self.sentence) }

    static func sentence(_ proof: Proof) -> String {
        let name = proof.kind == "nfs" ? "NFS" : "volume"
        let place = proof.readIn.count == 1 ? "in \(proof.readIn[0])" : "in each of \(Figure.joined(proof.readIn))"
        let files = "\(proof.acknowledged) files acknowledged before, during or after the faults"
        if proof.missing.isEmpty { return "\(name): all \(files) were read back \(place)." }
        return "\(name): DATA LOSS: \(proof.acknowledged - proof.found) of \(files) could not "
            + "be read back \(place): \(proof.missing.joined(separator: "; "))."
    }

    /// The downtime of each kind's worst client while the primary region was lost, and under a cut link or a schedule.
    var verdictSentence: String? {
        var out: [String] = []
        if let lost = mainRecords.first(where: { $0.fault == "primary-lost" }) {
            out.append(
                "The primary region, \(lost.region), was lost for \(Self.length(lost.lengthMs)). In the other regions, \(lost.outcome).")
        }
        // Beside the loss of the primary region, an isolated region is left to the details.
        for record in mainRecords where record.fault != "primary-lost" && (record.fault != "partition" || mainRecords.count == 1) {
            let title: String = record.title.prefix(1).uppercased() + record.title.dropFirst()
            let scope = record.regionsWithoutNode?.isEmpty == false ? "region whose node kept running" : "region"
            let hasSurvivors = record.downtime("nfs") != nil || record.downtime("volume") != nil
            out.append("\(title). " + (hasSurvivors ? "In the worst \(scope), \(record.outcome)." : "Every client lost its own node."))
        }
        guard !out.isEmpty else { return nil }
        if followsCommand == true { out.append(Self.commandSentence) }
        return out.joined(separator: " ")
    }

    static let commandSentence = "The fault figures are those of probes that ran after the command, not of the command."

    /// Which clients the figures describe.
    var clientsSentence: String {
        "The clients under faults are probes: modelled clients that read and write small files, not real mounts."
            + (followsCommand == true ? " \(Self.commandSentence)" : "")
    }

    func table(_ record: Record, _ regions: [String]) -> TextTable {
        let isPredicted = records.contains { $0.world == "simulated" } && record.world == "live"
        var columns: [(String, TextTable.Alignment)] = [("client region", .left)]
        for kind in ["NFS", "volume"] { for operation in ["reads", "writes"] { columns.append(("\(kind) \(operation)", .right)) } }
        var table = TextTable(columns)
        for region in regions {
            var cells: [String] = [record.state(of: region).map { "\(region) (\($0))" } ?? region]
            for kind in ["nfs", "volume"] {
                for operation in ["read", "write"] {
                    let client = record.client(kind, region, operation)
                    var text = record.cell(client)
                    if isPredicted, let client { text = "\(record.cell(predicted(record, client))) : \(text)" }
                    cells.append(text)
                }
            }
            table.add(row: cells)
        }
        return table
    }

    /// What the reader of a table must know.
    func explanation(_ record: Record?) -> String {
        let both = records.contains { $0.world == "simulated" } && records.contains { $0.world == "live" }
        let made = record?.world == "simulated" ? "In the simulated cluster" : "On the running cluster"
        let order = both ? " (simulated : measured)" : ""
        let timeout: String = Figure.duration(record?.timeoutMs ?? 2_000)
        let parts: [String] = [
            clientsSentence,
            "\(made), every region has a reader and a writer on each kind. They use the region’s first node and do not fail over.",
            "Calls time out after \(timeout).",
            "Downtime runs from the start of a failed operation to the end of the next successful one\(order).",
            "A pause is a long wait in which nothing failed.",
        ]
        return parts.joined(separator: " ")
    }
}

extension TerminalReport {
    func faults() -> String {
        guard let faults = report.faults, !(faults.records.isEmpty && faults.leftOut == nil) else { return "" }
        var out =
            "Under faults: downtime of small reads and writes\(report.prediction == nil ? "" : " (simulated : measured)")\n"
        let regions = report.regionsByDistance.map(\.id)
        if !faults.records.isEmpty { out += wrap(faults.clientsSentence, indent: 2) }
        for record in faults.mainRecords {
            out += wrap(record.title, indent: 2)
            for line in record.timetable { out += wrap(line, indent: 4, bullet: "· ") }
            out += faults.table(record, regions).text(indent: 4)
        }
        for sentence in faults.predictionSentences + faults.proofSentences {
            out += wrap(sentence.prefix(1).uppercased() + sentence.dropFirst(), indent: 4, bullet: "· ")
        }
        if let sentence = faults.leftOutSentence { out += list([sentence]) }
        return out + "\n"
    }
}

extension MarkdownReport {
    func faults() -> String {
        guard let faults = report.faults else { return "" }
        var out = heading("Under faults")
        if !faults.records.isEmpty { out += paragraph(faults.explanation(faults.mainRecords.first)) }
        out += list(faults.sentences)
        let regions = report.regionsByDistance.map(\.id)
        for record in faults.mainRecords {
            out += heading(record.title.prefix(1).uppercased() + record.title.dropFirst(), level: 3)
            if !record.timetable.isEmpty { out += list(record.timetable) }
            out += "\n" + faults.table(record, regions).markdown()
        }
        return out
    }
}
