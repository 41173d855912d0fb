import APISchema
import Console
import Experiments
import Foundation

/// What `bench nfs` found.
struct NFSFigures: BenchResults {
    var disk: BenchDisk
    var rounds: Int
    var bytes: Int
    var files: Int
    var calls: Int
    /// Whether the node beside Ganesha stays awake for its client.
    var polls: Bool
    /// Why there is no other server.
    var obstacle: String?
    var servers: [ServerComparison.Row] = []
    var distances: DistanceBench.Figures?
    var outages: [FailoverBench.Outage] = []
    /// Busy beside this process, servers and client included.
    var cores = 0.0

    /// Said beside the comparison: speeds of different promises can not be compared.
    static let durability =
        "Atoll and Ganesha persist fsynced data and directory changes before replying. "
        + "\"Ganesha as it comes\" (default settings) does not sync directory changes. "
        + "Disk cache flushes are counted if the disk has a write cache."

    func show() {
        disk.warn()
        if let obstacle { Terminal.error("Skipping the baseline server. \(obstacle)") }
        if !servers.isEmpty { showServers() }
        if let distances {
            showDistances(distances)
            showThroughput(distances)
        }
        if !outages.isEmpty { FailoverBench.Outage.show(outages) }
    }

    private func showServers() {
        Terminal.line(
            "One node; \(disk.name); a file of \(Show.bytes(UInt64(bytes))), \(files) files. \(BenchHeader.legend(rounds: rounds)); "
                + "times of single calls in ms, p50 and p99. \(Self.durability) "
                + (polls ? "Between short requests Atoll busy-polls (nfs.poll_us), and Ganesha sleeps." : "Both sleep between requests."))
        var table = Table("What", "Server", ">", ">Speed", ">p50", ">p99", ">Flushes", ">Atoll ÷ Ganesha")
        for row in servers {
            for (place, one) in row.figures.enumerated() {
                table.add(
                    row.measure.words, one.server, row.measure.unit, one.speed.text, Latencies.text(one.latencies.milliseconds(0.5)),
                    Latencies.text(one.latencies.milliseconds(0.99)), one.flushes.map(Self.short) ?? "-",
                    place == 0 ? row.ratio?.precise ?? "-" : "")
            }
        }
        table.show()
        let unequal = servers.filter(\.isUnequal).map(\.measure.words)
        guard !unequal.isEmpty else { return }
        Terminal.line(
            "Durability is not equal in: \(unequal.joined(separator: "; ")). Ganesha replied while the change was in the disk's cache, as on "
                + "ext4 without a journal: pass a directory on a journaling file system with --scratch.")
    }

    private func showDistances(_ distances: DistanceBench.Figures) {
        let connects = distances.connects.map(Show.figure).joined(separator: ", ")
        Terminal.line(
            "\nFiles in another region, per file: round trips and ms of the client that `atoll compare` models; requests at the server, waits and ms of "
                + "the kernel's client at that RTT to the server (a connection takes \(connects) ms); and of the same client beside a node of the "
                + "far region, with that node's waits for the other region.")
        var table = Table(
            "What", ">Way, ms", ">Model", ">ms", ">Far server", ">Waits", ">ms", ">Near node", ">Its waits", ">ms",
            ">Without delegations", ">Its waits", ">ms")
        for row in distances.rows {
            table.add(
                row.measure.words, "\(row.way)", Self.short(row.model.roundTrips), Show.milliseconds(row.model.milliseconds),
                Self.short(row.distant.requests), row.waits.map(Self.short) ?? "-", Show.milliseconds(row.distant.milliseconds),
                Self.short(row.regional.requests),
                Self.short(row.regional.roundTrips), Show.milliseconds(row.regional.milliseconds),
                row.undelegated.map { Self.short($0.requests) } ?? "-",
                row.undelegated.map { Self.short($0.roundTrips) } ?? "-", Show.milliseconds(row.undelegated?.milliseconds))
        }
        table.show()
    }

    private func showThroughput(_ distances: DistanceBench.Figures) {
        Terminal.line("\nA file of \(Show.bytes(UInt64(bytes))) through a node of the far region, compared with window ÷ round trip:")
        var table = Table(">Way, ms", ">Read, MB/s", ">Write, MB/s", ">Link, MB/s")
        for one in distances.throughput {
            table.add("\(one.way)", Show.figure(one.read), Show.figure(one.write), one.link.map(Show.figure) ?? "-")
        }
        table.show()
    }

    private static func short(_ count: Double) -> String { String(format: "%.1f", count) }

    func write(to writer: inout JSONWriter) {
        writer.object {
            BenchHeader.write(to: &$0, disk: disk)
            $0.field("rounds", rounds)
            $0.field("bytes", bytes)
            $0.field("files", files)
            $0.field("calls", calls)
            $0.field("no_other_server", obstacle)
            $0.field("polling", polls)
            $0.field("durability", Self.durability)
            $0.field("cores_used_by_others", cores)
            $0.field("comparison", servers)
            if let distances {
                $0.field("distances", distances.rows)
                $0.field("throughput", distances.throughput)
            }
            $0.field("failover", outages)
        }
    }
}

extension DistanceBench.Row: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("measure", measure.rawValue)
            $0.field("way_ms", way)
            $0.field("model_round_trips", model.roundTrips)
            $0.field("model_ms", model.milliseconds)
            $0.field("far_server", distant)
            $0.field("far_server_waits", waits)
            $0.field("near_node", regional)
            if let undelegated { $0.field("near_node_without_delegations", undelegated) }
        }
    }
}

extension DistanceBench.Counted: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("requests", requests)
            $0.field("far_round_trips", roundTrips)
            $0.field("ms", milliseconds)
        }
    }
}

extension DistanceBench.Throughput: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("way_ms", way)
            $0.field("read_mb_per_s", read)
            $0.field("write_mb_per_s", write)
            $0.field("link_mb_per_s", link)
        }
    }
}
