import Comparison
import Console
import LocalCluster
import Primitives
import Reports
import SettingsFiles
import Workloads

/// The links of a running cluster as they are now, which label its report. `--map` cannot change them; it supplies prices and positions.
struct LiveLinks: Equatable {
    private(set) var map: RegionMap
    /// Whether the round-trip times are imposed by the map, rather than measured.
    private(set) var isExact = false
    private(set) var notes: [String] = []

    /// `named` is the value of `--map`.
    static func find(
        named: String?, regions: [String], local: ClusterNodes.Local?, cluster: any ClusterSelection
    ) async throws -> LiveLinks {
        let given = try named.map { try SettingsLibrary.map($0, warn: RegionMapFile.warn).restricted(to: regions) }
        var links: LiveLinks
        if let shaped = try shapingMap(local)?.restricted(to: regions) {
            if let named, let given { try requireSameLinks(given, named: named, as: shaped) }
            links = LiveLinks(map: given ?? shaped, isExact: true)
        } else {
            let nodes = if let local { ClusterNodes(local.file, local.directory) } else { try await ClusterNodes.find(cluster, "compare") }
            let measured = try await RegionMeasurements.collect(nodes, for: "compare", patience: .seconds(10)).map(of: nodes.regions)
            links = LiveLinks(map: measured)
            if let given {
                links.addPrices(of: given)
            } else {
                links.notes = ["no region map: using measured round trips and no prices; pass --map for costs"]
            }
        }
        for fault in try local.map({ try LinkFaults.read($0.directory) }) ?? [] { links.add(fault) }
        if let local, local.file.network != .loopback, links.map.links.contains(where: { $0.loss > 0 }) { links.noteCongestionControl() }
        return links
    }

    /// The router selects CUBIC on lossy links, but a connection keeps the algorithm with which it was opened.
    private mutating func noteCongestionControl() {
        let setting = try? LocalFiles.text("/proc/sys/net/ipv4/tcp_congestion_control")
        guard let name = setting?.split(separator: "\n").first, name != "cubic" else { return }
        notes.append("connections that were opened before a link became lossy use this machine's congestion control, \(name), not CUBIC")
    }

    /// What shapes a local cluster's links. Two values differ if the links were changed between them.
    static func shaping(_ local: ClusterNodes.Local?) -> (RegionMap?, [LinkFaults.Fault]?) {
        (try? shapingMap(local), local.flatMap { try? LinkFaults.read($0.directory) })
    }

    private static func shapingMap(_ local: ClusterNodes.Local?) throws -> RegionMap? {
        guard let local, local.file.map != "none", LocalFiles.exists(local.directory.map) else { return nil }
        return try RegionMapFile.read(local.directory.map)
    }

    private static func requireSameLinks(_ given: RegionMap, named: String, as shaped: RegionMap) throws {
        for link in shaped.links {
            guard var other = given.link(from: link.from, to: link.to) else { continue }
            other.dollarsPerGigabyte = link.dollarsPerGigabyte
            guard other != link else { continue }
            let times = [other, link].map { Figure.duration($0.roundTrip.inMilliseconds) }
            let difference = times[0] == times[1] ? "other bandwidth, jitter or loss than" : "\(times[0]), but \(times[1]) on"
            throw CommandFailure.usage(
                "compare", "--map \(named)", "the link \(link.from)–\(link.to) has \(difference) the cluster's map",
                hint: "apply the map with `atoll up --map \(ShellWords.line([named]))`, or add --simulated")
        }
    }

    private mutating func addPrices(of given: RegionMap) {
        let measured = map
        map = given.changingLinks { link in
            // The given map does not shape these links, so its loss does not apply.
            link.loss = 0
            guard let real = measured.link(from: link.from, to: link.to), real.roundTrip > .zero else { return }
            (link.roundTrip, link.jitter) = (real.roundTrip, real.jitter)
        }
        map.title = "Measured round trips, with the prices of \(given.title)"
        let differs = zip(map.links, given.links).contains { real, stated in
            abs((real.roundTrip - stated.roundTrip).inMilliseconds) > 5 + stated.roundTrip.inMilliseconds / 4
        }
        if differs { notes.append("the map \(given.name) supplies only prices: the cluster's measured round trips differ from it") }
    }

    private mutating func add(_ fault: LinkFaults.Fault) {
        notes.append("the links were changed by `atoll fault`: \(fault.words)")
        guard fault.kind == "slow" else { return }
        let (added, isExact) = (Duration.microseconds(Int64(fault.roundTripMilliseconds * 1_000)), isExact)
        map = map.changingLinks { link in
            guard Set(fault.places) == [link.from.name, link.to.name] else { return }
            // A measurement may already include the fault.
            link.roundTrip = isExact ? link.roundTrip + added : max(link.roundTrip, added)
            link.loss = min(0.5, 1 - (1 - link.loss) * (1 - fault.loss))
        }
        self.isExact = true
    }
}
