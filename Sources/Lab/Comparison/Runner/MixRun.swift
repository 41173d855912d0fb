internal import FileAPI
import FileTrace
internal import Primitives
package import Reports
internal import Simulation
package import Workloads

/// All clients of a mix at work at once on a simulated volume: each commits a file and reloads, again and again. First until the
/// leader is where it stays, then what they wait and what crosses the links is measured.
package struct MixRun: Sendable {
    let world: SimulatedWorld.Options
    let clients: ClientMix

    /// Simulated clients at most, but for one in each region.
    static let clientsMax = 16
    /// Between two commits of a client: often enough for the leader to follow (`WriterTally`), seldom enough that nobody waits for others.
    static let pace = Duration.milliseconds(2_500)
    /// Commits of each client in one round, and rounds before the measured one.
    static let roundCommits = 6
    static let settlingRounds = 3...10
    static let measuredCommits = 8
    /// What the cluster sends without clients is measured for so long.
    static let idleSpan = Duration.seconds(10)

    package init(world: SimulatedWorld.Options, clients: ClientMix) {
        self.world = world
        self.clients = clients
    }

    /// Nil where it was interrupted, or some region's clients came to nothing.
    package func run(_ layout: VolumeLayout) async throws -> Advice.Simulated? {
        let cluster = SimulatedWorld(world)
        let volume = try await cluster.createVolume(named: "advice", home: layout.home, voterRegions: layout.voterRegions)
        let idleBefore = try await dollars(cluster)
        await cluster.sleep(Self.idleSpan)
        let idle = try await (dollars(cluster) - idleBefore) / Self.idleSpan.inMilliseconds
        var leadership = await cluster.leadership(of: volume)
        for round in 0..<Self.settlingRounds.upperBound {
            _ = await work(cluster, volume, round: round, commits: Self.roundCommits)
            guard !Task.isCancelled else { return nil }
            let now = await cluster.leadership(of: volume)
            let isQuiet = now == leadership && now?.isSettled == true
            leadership = now
            if isQuiet, round + 1 >= Self.settlingRounds.lowerBound { break }
        }
        let (before, began) = (try await dollars(cluster), cluster.now())
        let samples = await work(cluster, volume, round: Self.settlingRounds.upperBound, commits: Self.measuredCommits)
        guard !Task.isCancelled else { return nil }
        let spent = try await dollars(cluster) - before - idle * (cluster.now() - began).inMilliseconds
        guard let leadership = await cluster.leadership(of: volume) else { return nil }
        return figures(samples, spent: max(0, spent), leadership)
    }

    private func work(_ cluster: SimulatedWorld, _ volume: FilesystemID, round: Int, commits: Int) async -> [Sample] {
        let trace = trace(round: round, commits: commits)
        let place = CellPlace(filesystem: volume, inputs: InputSet(), stamp: ContentStamp(SeededGenerator.mix(world.seed &+ UInt64(round))))
        let cells = trace.clients.enumerated().map { number, client in
            let cursor = TraceCursor(
                trace, client: number, base: .root, kind: .volume, region: RegionID(client.region), repetition: 0,
                seed: SeededGenerator.mix(world.seed &+ UInt64(round)))
            return Cell(cursor, at: place)
        }
        return await cluster.run(cells) { _ in }.flatMap(\.samples)
    }

    /// Clients begin one after the other within the pace, so that they are not in step.
    private func trace(round: Int, commits: Int) -> Trace {
        let mix = clients.scaled(to: Self.clientsMax)
        var trace = Trace(name: "advice", clients: [], events: [])
        for entry in mix.entries {
            for number in 0..<entry.count { trace.clients.append(.init(name: "\(entry.region)-\(number)", region: entry.region.name)) }
        }
        for client in trace.clients.indices {
            for commit in 0..<commits {
                let at = Self.pace * commit + Self.pace * client / trace.clients.count
                let path = "r\(round)c\(client)n\(commit)"
                var offset: UInt64 = 0
                while offset < clients.writeBytes {
                    let bytes = UInt32(min(clients.writeBytes - offset, UInt64(Trace.bytesMax)))
                    trace.events.append(.init(at: at, client: client, verb: .write, path: path, offset: offset, bytes: bytes))
                    offset += UInt64(bytes)
                }
                trace.events.append(.init(at: at, client: client, verb: .close, path: path))
                trace.events.append(.init(at: at, client: client, verb: .commit))
                trace.events.append(.init(at: at + Self.pace / 2, client: client, verb: .reload))
            }
        }
        trace.events = trace.events.enumerated().sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }.map(\.element)
        return trace
    }

    /// What all that has crossed links so far has cost.
    private func dollars(_ cluster: SimulatedWorld) async throws -> Double {
        try await cluster.linkBytes().reduce(0) {
            $0 + Double($1.bytes) / 1e9 * (world.map.link(from: $1.from, to: $1.to)?.dollarsPerGigabyte ?? 0)
        }
    }

    private func figures(_ samples: [Sample], spent: Double, _ leadership: WorkloadRun.Leadership) -> Advice.Simulated? {
        func median(_ operation: WorkloadOperation, _ region: RegionID) -> Double? {
            let times = samples.filter { $0.operation == operation && $0.region == region && $0.failure == nil }.map(
                \.latency.inMilliseconds)
            return Measurement.percentile(0.5, of: times)
        }
        let regions = clients.entries.map(\.region)
        let commits = regions.compactMap { median(.commit, $0) }
        let reloads = regions.compactMap { median(.reload, $0) }
        // A region without figures would make the others' mean look better than it is.
        guard commits.count == regions.count, reloads.count == regions.count else { return nil }
        let written = samples.reduce(0) { $0 + $1.bytesWritten }
        return Advice.Simulated(
            leader: (leadership.leader ?? leadership.wanted).name, voters: leadership.voters.map(\.name),
            commitMs: Figure.rounded(clients.mean { median(.commit, $0) ?? 0 }, 3),
            reloadMs: Figure.rounded(clients.mean { median(.reload, $0) ?? 0 }, 3), worstCommitMs: Figure.rounded(commits.max() ?? 0, 3),
            usdPerGb: written > 0 ? Figure.rounded(spent / (Double(written) / 1e9), 4) : 0,
            failures: samples.count { $0.failure != nil })
    }
}
