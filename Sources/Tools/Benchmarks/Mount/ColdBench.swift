import APIClient
import APISchema
import Experiments
import FileAPI
import LocalCluster
import NIOCore
import Primitives

/// A large file of another region that is read for the first time, beside what the link between the two can carry.
struct ColdBench: Sendable {
    struct Row: Sendable {
        var source: String
        /// Of the link: Mbit/s, and the round trip in ms.
        var rate: Int
        var way: Int
        var bytes: Int
        /// What the far region had before the read began: a volume's content is on its way there from the first moment.
        var here: Int
        /// Seconds until the first bytes were there (`marks`), and all.
        var marks: [Double]
        var seconds: Double
        /// Bytes that the home region sent meanwhile.
        var sent: Int

        /// Nil where all was there: such a read tells nothing of the link.
        private var missing: Double? { bytes > here ? Double(bytes - here) : nil }
        /// Of what the link carries in that time.
        var share: Double? { missing.map { $0 * 8 / 1e6 / seconds / Double(rate) } }
        /// How often the content that was missing has crossed the link.
        var crossings: Double? { missing.map { Double(sent) / $0 } }
    }

    /// Beginnings of the file whose times are told: how a read gathers speed.
    static let marks = [1 << 20, 16 << 20]
    private static let (home, far) = ("home", "far")

    let rates: [Int]
    let ways: [Int]
    let bytes: Int
    let stop: StopFlag

    func run(in folder: String) async throws -> [Row] {
        var rows: [Row] = []
        for rate in rates {
            for way in ways {
                let place = "\(folder)/link-\(rate)-\(way)"
                let layout = BenchCluster.Layout(regions: [Self.home, Self.far], nodesPerRegion: 1, mapText: Self.map(rate, way))
                rows += try await BenchCluster.run(in: place, layout) { cluster in
                    var rows: [Row] = []
                    for kind in [FilesystemKind.nfs, .volume] { rows.append(try await read(kind, cluster, place, rate, way)) }
                    return rows
                }
            }
        }
        return rows
    }

    /// A flow has 1 MiB under way, as on the maps of real regions.
    private static func map(_ rate: Int, _ way: Int) -> String {
        """
        schema: 1
        name: link
        title: Two regions
        source: invented
        date: 2026-12-24
        same_region: {zone_ms: 0.1, between_zones_ms: 0.5}
        flow_window: 1MiB
        regions:
          \(home): {title: Home, latitude: 0, longitude: 0, usd_per_gb: 0}
          \(far): {title: Far, latitude: 0, longitude: 0, usd_per_gb: 0}
        links:
          - {between: [\(home), \(far)], rtt_ms: \(way), gbps: \(Double(rate) / 1_000)}

        """
    }

    private func read(_ kind: FilesystemKind, _ cluster: BenchCluster, _ folder: String, _ rate: Int, _ way: Int) async throws -> Row {
        let clients = try cluster.file.nodes.map { try cluster.client($0, connections: 4) }
        do {
            let row = try await read(kind, cluster, clients, folder, rate, way)
            for client in clients { await client.shutdown() }
            return row
        } catch {
            for client in clients { await client.shutdown() }
            throw error
        }
    }

    private func read(
        _ kind: FilesystemKind, _ cluster: BenchCluster, _ clients: [APIClient], _ folder: String, _ rate: Int, _ way: Int
    ) async throws -> Row {
        let name = "cold-\(kind.word)"
        var new = NewFilesystem(kind: kind, name: name, region: RegionID(Self.home))
        if kind == .volume {
            // A commit that waits for no other region.
            new.durability = "region"
            new.settings.voterRegions = 1
        }
        let made = try await clients[0].createFilesystem(new)
        let before = try await NodeMetrics.read(clients[1])[Self.stored]
        let content = ByteBuffer(bytes: BenchInput.random(bytes, seed: UInt64(rate * 1_000 + way * 2 + (kind == .nfs ? 0 : 1))).bytes)
        _ = try await clients[0].put(made.id, FilePath("/read")!, content)
        let probe = MountProbe(root: folder + "/" + name, bytes: bytes, stop: stop)
        return try await BenchedMount.run("\(kind.word)/\(name)", of: cluster, region: Self.far, at: probe.root) { _ in
            let here = try await NodeMetrics.read(clients[1])[Self.stored] - before
            let sent = try await sent(clients[0])
            let (marks, seconds) = try await Interruptible.thread { try probe.readOnce(marks: Self.marks) }
            return Row(
                source: "\(kind.word)/\(name)", rate: rate, way: way, bytes: bytes, here: min(bytes, Int(max(0, here))), marks: marks,
                seconds: seconds, sent: try await self.sent(clients[0]) - sent)
        }
    }

    private static let stored = "atoll_chunk_raw_bytes"

    private func sent(_ home: APIClient) async throws -> Int {
        LiveCluster.bytesOut(try await home.metrics()).reduce(0) { $0 + ($1.0.name == Self.far ? Int($1.1) : 0) }
    }
}

extension ColdBench.Row: JSONEncodable {
    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("mount", source)
            $0.field("link_mbit_per_s", rate)
            $0.field("round_trip_ms", way)
            $0.field("bytes", bytes)
            $0.field("bytes_here_before", here)
            $0.field("first_mib_s", marks.first)
            $0.field("first_16_mib_s", marks.count > 1 ? marks[1] : nil)
            $0.field("seconds", seconds)
            $0.field("share", share)
            $0.field("aim", MountFigures.farAim)
            $0.field("crossings", crossings)
        }
    }
}
