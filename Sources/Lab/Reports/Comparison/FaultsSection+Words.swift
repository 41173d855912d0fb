// What happened under faults, in words. Each sentence is built from the spans that were measured.
extension FaultsSection.Record {
    /// `region ap-northeast-1 cut off from all others for 10.0 s`
    package var title: String {
        let held = Figure.duration((mendingS - brokenS) * 1_000)
        return switch fault {
        case "partition": "region \(region) cut off from all others for \(held)"
        case "primary-lost": "primary region \(region) lost: all its nodes killed, then restarted after \(held)"
        case "cut-link": "link between \(region) and the primary region cut for \(held)"
        default: "\(fault) of \(region) for \(held)"
        }
    }

    /// What happened to `region`.
    fileprivate var regionState: String { ["partition": "cut off", "cut-link": "behind the cut"][fault] ?? "lost" }

    /// What one kind did: one sentence for reads, one for writes.
    package func words(_ kind: String) -> String {
        let name = kind == "nfs" ? "Network file system" : "Volume"
        let parts = ["read", "write"].compactMap { operation -> String? in
            let own = clients.filter { $0.kind == kind && $0.operation == operation }
            guard !own.isEmpty else { return nil }
            return "\(operation)s \(spans(own))\(own.stallSuffix)"
        }
        return parts.isEmpty ? "\(name): not tested" : "\(name): \(parts.joined(separator: "; "))"
    }

    /// `had no downtime`, or `were unavailable in a for 10.2 s, with no downtime in b and c`. Many regions get a range.
    private func spans(_ clients: [FaultsSection.Client]) -> String {
        let away = clients.filter { !$0.outages.isEmpty }
        let well = clients.filter(\.outages.isEmpty).map(\.region)
        guard !away.isEmpty else { return "had no downtime" }
        let others = well.isEmpty ? "" : ", with no downtime in \(Figure.joined(well))"
        guard away.count <= 6 else {
            let times = away.map(\.unavailableMs).sorted()
            return
                "were unavailable in \(away.count) regions, for \(Figure.duration(times.first)) to \(Figure.duration(times.last))\(others)"
        }
        let places = away.map { "in \($0.region) for \(Figure.duration($0.unavailableMs))" }
        return "were unavailable \(Figure.joined(places))\(others)"
    }

    /// How long after mending began the last client succeeded again; nil where none was away by then.
    package func backMs(_ kind: String) -> Double? {
        let ends = clients.filter { $0.kind == kind }.flatMap(\.outages).filter { $0.fromS < mendingS && $0.toS > mendingS }.map(\.toS)
        return ends.max().map { Figure.rounded(($0 - mendingS) * 1_000, 1) }
    }
}

extension FaultsSection {
    /// One for each fault, and one of what was acknowledged.
    package var sentences: [String] {
        var out = mainRecords.map { record in
            var text = "\(record.title). \(["nfs", "volume"].map(record.words).joined(separator: ". "))."
            let back = ["nfs", "volume"].compactMap { kind in
                record.backMs(kind).map { "\(kind == "nfs" ? "network file system" : "volume") \(Figure.duration($0))" }
            }
            if !back.isEmpty {
                text += " Time from the start of recovery until the last client succeeded: \(back.joined(separator: ", "))."
            }
            return text
        }
        out += predictionSentences + proofSentences
        if let leftOutSentence { out.append(leftOutSentence) }
        return out.map { $0.prefix(1).uppercased() + $0.dropFirst() }
    }

    fileprivate var leftOutSentence: String? { leftOut.map { "Fault injection was \(records.isEmpty ? "skipped" : "incomplete"): \($0)." } }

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
        out.append(
            "largest error: \(client.operation)s of the \(client.kind == "nfs" ? "network file system" : "volume") from \(client.region) "
                + "with \(record.region) \(record.regionState), simulated \(Self.cell(guess)), measured "
                + "\(Self.cell(client)). A call that finishes just before its timeout causes no downtime; one that times out causes "
                + "seconds. Recovery took \(Figure.duration((record.mendedS - record.mendingS) * 1_000)) on the cluster and is instant in the simulator."
        )
        return out
    }

    private func gap(_ a: Client, _ b: Client) -> Double { abs(a.unavailableMs - b.unavailableMs) }

    var proofSentences: [String] { mainProofs.map(Self.sentence) }

    static func sentence(_ proof: Proof) -> String {
        let name = proof.kind == "nfs" ? "NFS" : "volume"
        let place = proof.readIn.count == 1 ? "in \(proof.readIn[0])" : "in each of \(Figure.joined(proof.readIn))"
        if proof.missing.isEmpty { return "\(name): all \(proof.acknowledged) files acknowledged under faults were read back \(place)." }
        return "\(name): DATA LOSS: \(proof.acknowledged - proof.found) of \(proof.acknowledged) files acknowledged under faults could not "
            + "be read back \(place): \(proof.missing.joined(separator: "; "))."
    }

    /// The longest downtime of each kind for clients outside the primary region while that region was lost.
    var verdictSentence: String? {
        guard let lost = mainRecords.first(where: { $0.fault == "primary-lost" }) else { return nil }
        func downtime(_ kind: String, _ operation: String) -> String {
            let clients = lost.clients.filter { $0.kind == kind && $0.operation == operation && $0.region != lost.region }
            guard let worst = clients.map(\.unavailableMs).max() else { return "were not tested" }
            guard clients.allSatisfy(\.hasEnded) else { return "did not recover" }
            guard !clients.contains(where: \.wasBlocked) else { return "were blocked throughout" }
            return worst == 0 ? "had no downtime" : "were unavailable for \(Figure.duration(worst))"
        }
        func words(_ kind: String) -> String {
            let (read, write) = (downtime(kind, "read"), downtime(kind, "write"))
            let clients = lost.clients.filter { $0.kind == kind && $0.region != lost.region }
            return (read == write ? "reads and writes \(read)" : "reads \(read) and writes \(write)") + clients.stallSuffix
        }
        let held = Figure.duration((lost.mendingS - lost.brokenS) * 1_000)
        return
            "The primary region, \(lost.region), was lost for \(held). In the other regions, NFS \(words("nfs")); volume \(words("volume"))."
            + cutLinkSentence
    }

    private var cutLinkSentence: String {
        guard let cut = mainRecords.first(where: { $0.fault == "cut-link" }) else { return "" }
        func stall(_ kind: String, _ operation: String) -> String {
            Figure.duration(cut.client(kind, cut.region, operation)?.longestStallMs)
        }
        return
            " With only the \(cut.title), reads and writes there stalled for at most \(stall("nfs", "read")) and \(stall("nfs", "write")) "
            + "on NFS, and \(stall("volume", "read")) and \(stall("volume", "write")) on the volume."
    }

    /// A client's downtime for a table.
    static func cell(_ client: Client?) -> String {
        guard let client else { return "–" }
        if client.outages.isEmpty { return client.wasBlocked ? "blocked" : "no downtime" }
        return Figure.duration(client.unavailableMs) + (client.hasEnded ? "" : ", not recovered")
    }

    func table(_ record: Record, _ regions: [String]) -> TextTable {
        let isPredicted = records.contains { $0.world == "simulated" } && record.world == "live"
        var columns: [(String, TextTable.Alignment)] = [("client region", .left)]
        for kind in ["NFS", "volume"] { for operation in ["reads", "writes"] { columns.append(("\(kind) \(operation)", .right)) } }
        var table = TextTable(columns)
        for region in regions {
            var cells = [region == record.region ? "\(region) (\(record.regionState))" : region]
            for kind in ["nfs", "volume"] {
                for operation in ["read", "write"] {
                    let client = record.client(kind, region, operation)
                    var text = Self.cell(client)
                    if isPredicted, let client { text = "\(Self.cell(predicted(record, client))) : \(text)" }
                    cells.append(text)
                }
            }
            table.add(cells)
            let stalls = ["nfs", "volume"].flatMap { kind in ["read", "write"].map { record.client(kind, region, $0) } }
            guard stalls.contains(where: { $0?.longestStallMs != nil }) else { continue }
            table.add(
                ["\(region): longest stall"]
                    + stalls.map { client in
                        let guess = isPredicted ? "\(Figure.duration(client.flatMap { predicted(record, $0) }?.longestStallMs)) : " : ""
                        return guess + Figure.duration(client?.longestStallMs)
                    })
        }
        return table
    }

    /// What the reader of a table must know.
    func explanation(_ record: Record?) -> String {
        let both = records.contains { $0.world == "simulated" } && records.contains { $0.world == "live" }
        let made = record?.world == "simulated" ? "In the simulated cluster" : "On the running cluster"
        return
            "\(made), a reader and a writer of small files run in every region on both kinds, one operation every 100 ms. Calls time "
            + "out after 2 s or eight of the map’s longest round trips. Downtime runs from the start of the first failed operation to the "
            + "end of the next successful one\(both ? " (simulated : measured)" : ""). A stall is the time between two successes, "
            + "even if nothing failed. Clients in a lost region have no node to connect to."
    }
}

extension TerminalReport {
    func faults() -> String {
        guard let faults = report.faults, !(faults.records.isEmpty && faults.leftOut == nil) else { return "" }
        var out =
            "Under faults: downtime and longest stall of small reads and writes\(report.prediction == nil ? "" : " (simulated : measured)")\n"
        let regions = report.regionsByDistance.map(\.id)
        for record in faults.mainRecords {
            out += wrap(record.title, indent: 2) + faults.table(record, regions).text(indent: 4)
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
            out +=
                heading(record.title.prefix(1).uppercased() + record.title.dropFirst(), level: 3) + "\n"
                + faults.table(record, regions).markdown()
        }
        return out
    }
}
