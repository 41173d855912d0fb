import APISchema

/// The same client does the same with several servers, in turns, so that what else the machine does meanwhile meets all of them.
struct ServerComparison: Sendable {
    struct Server: Sendable {
        var name: String
        /// Where it is mounted in the client's kernel.
        var root: String
    }

    /// What one server did in all rounds.
    struct Figure: Sendable, JSONEncodable {
        var server: String
        /// MB/s or how many a second.
        var speed: Spread
        /// Of the single calls of all rounds, where they are timed.
        var latencies: Latencies
        /// How often the disk's cache was written out for a call that changes something; nil where that is not known.
        var flushes: Double?

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("server", server)
                $0.field("speed", speed)
                latencies.writePercentiles(to: &$0)
                $0.field("flushes_per_call", flushes)
            }
        }
    }

    struct Row: Sendable, JSONEncodable {
        var measure: NFSMeasure
        /// In the order of the servers.
        var figures: [Figure]
        /// The first server's speed by the second one's, of the same round each; nil where there is one server.
        var ratio: Spread?

        /// The first server waits for the disk's cache to be written out, and the second does not.
        var isUnequal: Bool {
            guard figures.count > 1, let first = figures[0].flushes, let second = figures[1].flushes else { return false }
            return first >= 0.5 && second < 0.5
        }

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("measure", measure.rawValue)
                $0.field("unit", measure.isThroughput ? "mb_per_s" : "per_s")
                $0.field("servers", figures)
                if let ratio { $0.field("ratio", ratio) }
                $0.field("durability_differs", isUnequal)
            }
        }
    }

    /// In this order: later ones use what earlier ones made.
    static let measures: [NFSMeasure] = [.write, .writeSynced, .read, .random, .create, .stat, .remove]

    let servers: [Server]
    let rounds: Int
    let bytes: Int
    let count: Int
    /// Of the disk that all servers write to.
    let flushes: DiskFlushes?

    func run(_ kernel: ClientKernel) async throws -> [Row] {
        let flushed = try await rehearse(kernel)
        var laps = Self.measures.map { _ in servers.map { _ in [NFSLap]() } }
        for round in 1...rounds {
            let order = servers.indices.map { ($0 + round) % servers.count }
            for (number, measure) in Self.measures.enumerated() {
                // A file is read or written at a stretch: what a server does behind its answers must not fall into another's time.
                // Nor what the third leaves for the next one to sync.
                let inTurns = [order.filter { $0 < 2 }] + order.filter { $0 >= 2 }.map { [$0] }
                for places in measure.isThroughput ? order.map({ [$0] }) : inTurns {
                    for (place, lap) in zip(places, try await self.measure(number, at: places, round, kernel)) {
                        laps[number][place].append(lap)
                    }
                }
            }
        }
        return Self.measures.enumerated().map { number, measure in
            let speeds = laps[number].map { $0.map { measure.isThroughput ? $0.megabytesPerSecond : $0.perSecond } }
            let figures = servers.indices.map {
                Figure(
                    server: servers[$0].name, speed: Spread(speeds[$0]), latencies: Latencies(laps[number][$0].flatMap(\.nanoseconds)),
                    flushes: flushed[number][$0])
            }
            let ratios = servers.count > 1 ? zip(speeds[0], speeds[1]).map { $0 / max($1, 1e-9) } : nil
            return Row(measure: measure, figures: figures, ratio: ratios.map(Spread.init))
        }
    }

    /// A round that is not timed: connections are made, programs are read. Each server has the disk to itself, so that its flushes can be
    /// counted: by measure and server, for a call that changes something.
    private func rehearse(_ kernel: ClientKernel) async throws -> [[Double?]] {
        var flushed = Self.measures.map { _ in [Double?]() }
        for (number, measure) in Self.measures.enumerated() {
            for place in servers.indices {
                let before = flushes?.count
                let calls = try await self.measure(number, at: [place], 0, kernel)[0].nanoseconds.count
                let counted = flushes.map { Double($0.count - (before ?? 0)) / Double(max(1, calls)) }
                flushed[number].append([.writeSynced, .create, .remove].contains(measure) ? counted : nil)
            }
        }
        return flushed
    }

    private func measure(_ number: Int, at places: [Int], _ round: Int, _ kernel: ClientKernel) async throws -> [NFSLap] {
        try await kernel.forget()
        let seed = UInt64((round * 100 + number) * 100 + places[0] + 1)
        return try await kernel.measure(Self.measures[number], in: places.map { servers[$0].root }, count: count, bytes: bytes, seed: seed)
    }
}
