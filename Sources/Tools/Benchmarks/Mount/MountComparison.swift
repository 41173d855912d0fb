import APISchema

/// The same measurements in both kinds of file system and in the passthrough, taken in turns, so that what else the machine
/// does meanwhile meets all of them.
struct MountComparison: Sendable {
    /// One measure in one place: the speed, and the share of the passthrough's speed of the same round.
    struct Figure: Sendable {
        var speed: Spread
        /// Nil without a passthrough.
        var share: Spread?
    }

    struct Row: Sendable, JSONEncodable {
        var measure: MountMeasure
        var share: Figure
        var volume: Figure
        var passthrough: Spread?

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("measure", measure.rawValue)
                $0.field("unit", measure.isThroughput ? "mb_per_s" : "per_s")
                $0.field("nfs", share.speed)
                $0.field("volume", volume.speed)
                $0.field("passthrough", spread: passthrough)
                $0.field("nfs_share", spread: share.share)
                $0.field("volume_share", spread: volume.share)
                $0.field("aim", measure.aim)
            }
        }
    }

    let share: MountProbe
    let volume: MountProbe
    let passthrough: MountProbe?
    let rounds: Int

    /// Blocks its thread.
    func run() throws -> [Row] {
        let probes = [share, volume] + (passthrough.map { [$0] } ?? [])
        for probe in probes { try probe.prepare() }
        return try MountMeasure.allCases.map { measure in
            var speeds = probes.map { _ in [Double]() }
            // A round that is not counted comes first: connections are made, names are known.
            for round in 0...rounds {
                for turn in probes.indices {
                    let place = (turn + round) % probes.count
                    let seed = UInt64(round * 100 + place * 10) + 1_000 * UInt64(MountMeasure.allCases.firstIndex(of: measure)! + 1)
                    let speed = try probes[place].run(measure, seed: seed)
                    if round > 0 { speeds[place].append(speed) }
                }
            }
            func figure(_ place: Int) -> Figure {
                let shares = speeds.count > 2 ? zip(speeds[place], speeds[2]).map { $0 / max($1, 1e-9) } : nil
                return Figure(speed: Spread(speeds[place]), share: shares.map(Spread.init))
            }
            return Row(
                measure: measure, share: figure(0), volume: figure(1), passthrough: speeds.count > 2 ? Spread(speeds[2]) : nil)
        }
    }
}

extension JSONWriter {
    fileprivate mutating func field(_ name: String, spread: Spread?) {
        key(name)
        if let spread { spread.write(to: &self) } else { null() }
    }
}
