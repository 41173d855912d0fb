internal import Primitives
package import Reports
package import Workloads

/// Where a volume should live for a mix of clients: all layouts of a map are compared by distance and price, the best few are
/// simulated with all clients at work at once.
/// It simulates up to 16 clients, assumes that all commit equally often, and ignores compression and deduplication.
package struct AdviceRun: Sendable {
    let base: SimulatedComparison
    let clients: ClientMix
    /// Layouts that are simulated, and told, at most.
    static let choicesMax = 6

    /// `base.world.map` has the regions among which a home is sought, those of the clients among them.
    package init(_ base: SimulatedComparison, clients: ClientMix) {
        self.base = base
        self.clients = clients
    }

    /// The report of a comparison at the home of the best layout, with the advice; interrupted, with what is known by then.
    package func run(progress: @escaping @Sendable (String) -> Void) async throws -> ComparisonReport {
        let layouts = Self.layouts(of: PlannedCluster(map: base.world.map, nodesPerRegion: base.world.nodesPerRegion), for: clients)
        let chosen = Self.shortlist(layouts, for: clients)
        guard let first = chosen.first else { throw ComparisonError("no layout of a volume is possible on this map") }
        progress("\(layouts.count) layouts compared by distance; comparing both kinds of file systems with their home in \(first.home)")
        var report = try await comparison(first.home.name).run(progress: progress)
        var choices = chosen.map(choice)
        var notes: [String] = []
        let mix = MixRun(world: base.world, clients: clients)
        for (place, layout) in chosen.enumerated() where !Task.isCancelled {
            progress("simulating layout \(place + 1) of \(chosen.count): home \(layout.home), \(layout.voters.count) voters")
            do {
                choices[place].simulated = try await mix.run(layout)
            } catch let error as ComparisonError {
                notes.append(
                    "The layout with its home in \(layout.home) and \(layout.voters.count) voters was not simulated: \(error.description)")
            }
        }
        var advice = Advice(
            clients: clients.entries.map { .init(region: $0.region.name, count: $0.count) }, writeBytes: clients.writeBytes,
            compared: layouts.count, choices: choices)
        advice.regionPrices = regionPrices(home: RegionID(advice.choices.first?.home ?? first.home.name))
        if let best = advice.choices.first?.home, best != first.home.name, !Task.isCancelled {
            progress("comparing both kinds of file systems with their home in \(best)")
            do {
                let other = try await comparison(best).run(progress: progress)
                if !Task.isCancelled { report = other }
            } catch  where Task.isCancelled {
                // The report of the other home is there.
            }
        }
        if Task.isCancelled { notes.append("The advice was interrupted: the remaining layouts are estimated from distance only.") }
        report.advice = advice
        report.notes += notes
        report.notes.append(
            "Tables and verdict are for sequential clients, with the home in \(report.map.primary): small files, commits and reloads."
        )
        return report
    }

    /// The dearest first. A replicated region gets each chunk from its writer, an on-demand region from the nearest other region.
    private func regionPrices(home: RegionID) -> [Advice.RegionPrice] {
        let cluster = PlannedCluster(map: base.world.map, nodesPerRegion: base.world.nodesPerRegion)
        let regions = cluster.map.regions.map(\.id)
        let prices = regions.filter { $0 != home }.map { region in
            let nearest = regions.filter { $0 != region }.min { cluster.milliseconds($0, region) < cluster.milliseconds($1, region) }
            return Advice.RegionPrice(
                region: region.name, eagerUsdPerGb: Figure.rounded(clients.mean { cluster.dollars($0, region) }, 4),
                onDemandUsdPerGb: Figure.rounded(cluster.dollars(nearest ?? home, region), 4))
        }
        return prices.sorted { ($1.eagerUsdPerGb, $0.region) < ($0.eagerUsdPerGb, $1.region) }
    }

    /// Every home with every number of voters that a volume may be told and the map has regions for.
    static func layouts(of cluster: PlannedCluster, for clients: ClientMix) -> [VolumeLayout] {
        let counts = VolumeLayout.voterChoices.filter { $0 <= cluster.map.regions.count || $0 == 3 && cluster.map.regions.count == 2 }
        return cluster.map.regions.flatMap { region in
            counts.compactMap { VolumeLayout(home: region.id, voterRegions: $0, in: cluster, for: clients) }
        }
    }

    /// The best by time, by price and by both, in turn; then what it would be without safety.
    static func shortlist(_ layouts: [VolumeLayout], for clients: ClientMix) -> [VolumeLayout] {
        func time(_ layout: VolumeLayout) -> Double { clients.mean { layout.commit(from: $0) + layout.reload(from: $0) } }
        func price(_ layout: VolumeLayout) -> Double { clients.mean(layout.dollarsPerGigabyte) }
        /// The leader at home is preferred where all else is equal: nothing has to move.
        func ranked(_ layouts: [VolumeLayout], _ key: (VolumeLayout) -> (Double, Double)) -> [VolumeLayout] {
            layouts.map { (layout: $0, key: key($0)) }.sorted { a, b in
                (a.key.0, a.key.1, a.layout.leader == a.layout.home ? 0 : 1, a.layout.home)
                    < (b.key.0, b.key.1, b.layout.leader == b.layout.home ? 0 : 1, b.layout.home)
            }.map(\.layout)
        }
        let safety = min(1, layouts.map(\.outlives).max() ?? 0)
        let safe = layouts.filter { $0.outlives >= safety }
        let orders = [
            ranked(safe) { ((time($0) + 1) * (price($0) + 0.001), time($0)) }, ranked(safe) { (time($0), price($0)) },
            ranked(safe) { (price($0), time($0)) },
        ]
        var chosen: [VolumeLayout] = []
        /// Another home comes to the same leader, and nothing is better for it.
        func isIdle(_ layout: VolumeLayout) -> Bool {
            chosen.contains {
                $0.leader == layout.leader && $0.outlives >= layout.outlives && time($0) <= time(layout) && price($0) <= price(layout)
            }
        }
        let unsafe = ranked(layouts.filter { $0.outlives < safety }) { (time($0), price($0)) }.first
        let room = unsafe == nil ? choicesMax : choicesMax - 1
        for rank in safe.indices {
            for order in orders where chosen.count < room && !isIdle(order[rank]) { chosen.append(order[rank]) }
        }
        return chosen + (unsafe.map { [$0] } ?? [])
    }

    /// Small changes, committed and read by others: what a home decides about.
    static let workload = Workload(
        name: "commits", title: "Small changes, committed and read elsewhere",
        imitates: "Clients in every region change a few small files, commit, and reload what others committed.", seed: 107,
        inputs: Workload.Inputs(treeFiles: 24, writeSize: 4_096), limits: Workload.Limits(cold: .seconds(60), warm: .seconds(1)),
        mix: [
            .init(operation: .openReadClose, cold: 6, warm: 0), .init(operation: .createWriteClose, cold: 12, warm: 0),
            .init(operation: .commit, cold: 6, warm: 0), .init(operation: .reload, cold: 6, warm: 0),
        ])

    private func comparison(_ home: String) -> SimulatedComparison {
        var options = base.options
        options.primary = RegionID(home)
        options.workloads = [Self.workload]
        options.faults = nil
        options.inputs = nil
        return SimulatedComparison(options: options, world: base.world)
    }

    private func choice(_ layout: VolumeLayout) -> Advice.Choice {
        let map = base.world.map
        let feeds = layout.replicas.compactMap { replica -> Advice.Feed? in
            guard let link = map.link(from: layout.leader, to: replica.region) else { return nil }
            return .init(
                from: layout.leader.name, to: replica.region.name, copies: replica.count, rttMs: link.roundTrip.inMilliseconds,
                usdPerGb: link.dollarsPerGigabyte)
        }
        return Advice.Choice(
            home: layout.home.name, voterRegions: layout.voterRegions, leader: layout.leader.name, voters: layout.voters.map(\.name),
            outlives: layout.outlives, feeds: feeds, commitMs: Figure.rounded(clients.mean(layout.commit), 3),
            reloadMs: Figure.rounded(clients.mean(layout.reload), 3),
            worstCommitMs: Figure.rounded(clients.entries.map { layout.commit(from: $0.region) }.max() ?? 0, 3),
            usdPerGb: Figure.rounded(clients.mean(layout.dollarsPerGigabyte), 4),
            writers: clients.entries.map {
                .init(
                    region: $0.region.name, commitMs: Figure.rounded(layout.commit(from: $0.region), 3),
                    usdPerGb: Figure.rounded(layout.dollarsPerGigabyte(from: $0.region), 4))
            })
    }
}
