import APISchema
import Console
import Experiments
import Foundation

/// What `bench mount` found.
struct MountFigures: BenchResults {
    struct Memory: Sendable {
        var source: String
        var what: String
        /// Bytes of the mount's process when it began, and its peak.
        var idle: UInt64
        var peak: UInt64
        /// MB/s of a read.
        var speed: Double?
    }
    struct Far: Sendable {
        /// MB/s.
        var speed: Double
        var link: Double
        var share: Double { link > 0 ? speed / link : 0 }
    }
    struct Tree: Sendable {
        var source: String
        var steps: [TreeWalk.Step]
    }

    static let farAim = 0.9

    var disk: BenchDisk
    var bytes: Int
    var rounds: Int
    var files: Int
    /// Why there is no passthrough.
    var obstacle: String?
    var rows: [MountComparison.Row] = []
    var memory: [Memory] = []
    var far: Far?
    var trees: [Tree] = []
    var cold: [ColdBench.Row] = []
    /// Busy beside this process, the nodes and mounts of the measurement included.
    var cores = 0.0

    func show() {
        disk.warn()
        if let obstacle { Terminal.error("Skipping the passthrough baseline: \(obstacle).") }
        if !rows.isEmpty { showComparison() }
        if let far {
            Terminal.line(
                "\nA file of \(Show.bytes(UInt64(bytes))) from \(MountBench.home), read for the first time in \(MountBench.far): "
                    + "\(Show.figure(far.speed)) MB/s; the link carries \(Show.figure(far.link)) MB/s for one flow: "
                    + "\(Self.percent(far.share)) (aim \(Self.percent(Self.farAim)))")
        }
        if !cold.isEmpty { showCold() }
        if !trees.isEmpty { showTrees() }
        if !memory.isEmpty { showMemory() }
    }

    private func showComparison() {
        Terminal.line(
            "One node; \(disk.name); a file of \(Show.bytes(UInt64(bytes))). \(BenchHeader.legend(rounds: rounds)); MB is 1,000,000 bytes.")
        var table = Table("What", ">", ">Network", ">Volume", ">Passthrough", ">Network ÷", ">Volume ÷", ">Aim")
        for row in rows {
            func share(_ figure: MountComparison.Figure) -> String { figure.share?.precise ?? "-" }
            table.add(
                row.measure.words, row.measure.unit, row.share.speed.text, row.volume.speed.text, row.passthrough?.text ?? "-",
                share(row.share), share(row.volume), row.measure.aim.map { "≥ \($0)" } ?? "-")
        }
        table.show()
    }

    private func showCold() {
        Terminal.line("\nA file of \(Show.bytes(UInt64(cold[0].bytes))) from another region, read for the first time:")
        var table = Table(
            "Mount", ">Link, Mbit/s", ">Round trip, ms", ">1 MiB, s", ">16 MiB, s", ">All, s", ">Already local", ">Link use", ">Aim",
            ">Transfers")
        for row in cold {
            let crossings = row.crossings.map { "\(Show.figure($0)) ×" } ?? "-"
            table.add(
                row.source, "\(row.rate)", "\(row.way)", row.marks.first.map(Show.figure) ?? "-",
                row.marks.count > 1 ? Show.figure(row.marks[1]) : "-", Show.figure(row.seconds), Show.bytes(UInt64(row.here)),
                row.share.map(Self.percent) ?? "-", "≥ \(Self.percent(Self.farAim))", crossings)
        }
        table.show()
    }

    private func showTrees() {
        Terminal.line(
            "\nA tree of \(files) files, created in \(MountBench.home), the primary region, and accessed from \(MountBench.far):")
        var table = Table(
            "Mount", "Region", "Step", ">Files", ">Seconds", ">Requests", ">Node calls", ">Remote waits", ">Per file", ">Between regions")
        for tree in trees {
            for step in tree.steps {
                table.add(
                    tree.source, step.region, step.name, "\(step.files)", Show.figure(step.seconds), "\(step.requests)",
                    "\(step.operations)", "\(step.roundTrips)",
                    Show.figure(Double(step.roundTrips) / Double(step.files)), Show.bytes(step.wideAreaBytes))
            }
        }
        table.show()
    }

    private func showMemory() {
        Terminal.line("\nMemory of the mount process:")
        var table = Table("Mount", "During", ">At first", ">Peak", ">MB/s")
        for one in memory {
            table.add(one.source, one.what, Show.bytes(one.idle), Show.bytes(one.peak), one.speed.map(Show.figure) ?? "-")
        }
        table.show()
    }

    private static func percent(_ share: Double) -> String { "\(Int((share * 100).rounded())) %" }

    func write(to writer: inout JSONWriter) {
        writer.object {
            BenchHeader.write(to: &$0, disk: disk)
            $0.field("bytes", bytes)
            $0.field("rounds", rounds)
            $0.field("files", files)
            $0.field("no_passthrough", obstacle)
            $0.field("cores_used_by_others", cores)
            $0.field("comparison", rows)
            $0.field("memory", memory)
            $0.field("trees", trees)
            $0.field("cold", cold)
            if let far { $0.field("far", far) }
        }
    }
}

extension MountFigures.Memory: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("mount", source)
            $0.field("during", what)
            $0.field("first_bytes", idle)
            $0.field("peak_bytes", peak)
            $0.field("mb_per_s", speed)
        }
    }
}

extension MountFigures.Far: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("mb_per_s", speed)
            $0.field("link_mb_per_s", link)
            $0.field("share", share)
            $0.field("aim", MountFigures.farAim)
        }
    }
}

extension MountFigures.Tree: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("mount", source)
            $0.field("steps", steps)
        }
    }
}

extension TreeWalk.Step: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("region", region)
            $0.field("step", name)
            $0.field("files", files)
            $0.field("seconds", seconds)
            $0.field("requests", requests)
            $0.field("node_operations", operations)
            $0.field("far_round_trips", roundTrips)
            $0.field("wide_area_bytes", wideAreaBytes)
        }
    }
}
