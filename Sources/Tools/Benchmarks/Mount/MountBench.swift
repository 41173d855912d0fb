import APIClient
import APISchema
import Console
import Experiments
import FileAPI
import LocalCluster
import MountHost
import NIOCore
import Primitives
import Workloads

/// The parts of `atoll bench mount`, one after the other.
package struct MountBench: Sendable {
    package enum Part: String, CaseIterable, Sendable { case local, memory, far, tree, cold }

    /// Where the file systems of the parts with two regions live, and where they are mounted.
    static let (home, far) = ("us-east-1", "eu-west-1")
    private static let map = "aws"
    /// The largest file that `cold` reads, in bytes.
    private static let coldLimit = 1 << 30

    let parts: Set<Part>
    let bytes: Int
    let rounds: Int
    let seconds: Double
    let stream: Int
    let files: Int
    /// Of the links of `cold`: Mbit/s, and round trips in ms.
    let rates: [Int]
    let ways: [Int]

    package init(parts: Set<Part>, bytes: Int, rounds: Int, seconds: Double, stream: Int, files: Int, rates: [Int], ways: [Int]) {
        self.parts = parts
        self.bytes = bytes
        self.rounds = rounds
        self.seconds = seconds
        self.stream = stream
        self.files = files
        self.rates = rates
        self.ways = ways
    }

    package func run(scratch: String?, json: Bool) async throws {
        try MountPoint.requireFUSE()
        if !json { BenchHeader.show() }
        let figures = try await BenchDirectory.run("bench mount", in: scratch, needs: spaceNeeded) { try await measure(in: $0, stop: $1) }
        if Terminal.errorIsTerminal { Terminal.progress("") }
        figures.show(asJSON: json)
    }

    private var spaceNeeded: UInt64 {
        // What is written again and again stays in the nodes' packs until they are swept.
        let written = UInt64(bytes) * UInt64(rounds + 1) * 6
        let streamed = parts.contains(.memory) ? UInt64(stream) * 2 : 0
        // Both kinds, in both regions.
        let cold = parts.contains(.cold) ? UInt64(min(stream, Self.coldLimit) * 4 * rates.count * ways.count) : 0
        return written + streamed + cold + UInt64(1 << 30)
    }

    private func measure(in directory: BenchDirectory, stop: StopFlag) async throws -> MountFigures {
        let others = OtherWork()
        var figures = MountFigures(disk: directory.disk, bytes: bytes, rounds: rounds, files: files)
        if !parts.isDisjoint(with: [.local, .memory]) {
            let layout = BenchCluster.Layout(nodesPerRegion: 1)
            try await BenchCluster.run(in: directory.path + "/near", layout) { cluster in
                try await make(in: cluster)
                if parts.contains(.local) { try await compare(cluster, directory.path, stop, &figures) }
                if parts.contains(.memory) { try await watchMemory(cluster, directory.path, stop, &figures) }
            }
        }
        if !parts.isDisjoint(with: [.far, .tree]) {
            let text = try RegionMapFile.text(Self.map, "bench mount")
            let layout = BenchCluster.Layout(regions: [Self.home, Self.far], nodesPerRegion: 1, mapText: text)
            try await BenchCluster.run(in: directory.path + "/wide", layout) { cluster in
                try await make(in: cluster)
                if parts.contains(.far) {
                    let link = try RegionMapFile.parse(text, name: Self.map).link(from: RegionID(Self.home), to: RegionID(Self.far))
                    try await readFromAfar(cluster, directory.path, link, stop, &figures)
                }
                if parts.contains(.tree) { try await walkTrees(cluster, directory.path, stop, &figures) }
            }
        }
        if parts.contains(.cold) {
            let bench = ColdBench(rates: rates, ways: ways, bytes: min(stream, Self.coldLimit), stop: stop)
            figures.cold = try await bench.run(in: directory.path)
        }
        // The nodes' and the mounts' own work is in it too: it tells of a machine that was busy only where it is idle otherwise.
        figures.cores = others.cores()
        return figures
    }

    /// In the first region.
    private func make(in cluster: BenchCluster) async throws {
        try await cluster.make(.nfs, "bench")
        try await cluster.make(.volume, "bench-volume")
    }

    // MARK: One node

    private func compare(_ cluster: BenchCluster, _ folder: String, _ stop: StopFlag, _ figures: inout MountFigures) async throws {
        let (program, obstacle) = Passthrough.build(in: folder)
        figures.obstacle = obstacle
        let (bytes, rounds, bound) = (bytes, rounds, Int64(seconds * 1e9))
        @Sendable func measure(_ share: String, _ volume: String, _ passthrough: String?) async throws -> [MountComparison.Row] {
            func probe(_ root: String) -> MountProbe { MountProbe(root: root, bytes: bytes, bound: bound, stop: stop) }
            let comparison = MountComparison(
                share: probe(share), volume: probe(volume), passthrough: passthrough.map(probe), rounds: rounds)
            return try await Interruptible.thread { try comparison.run() }
        }
        figures.rows = try await BenchedMount.run("nfs/bench", of: cluster, region: BenchCluster.region, at: folder + "/nfs") { share in
            try await BenchedMount.run("volume/bench-volume", of: cluster, region: BenchCluster.region, at: folder + "/volume") { volume in
                guard let program else { return try await measure(share.path, volume.path, nil) }
                return try await Passthrough.run(program, of: folder + "/local", at: folder + "/passthrough") { passthrough in
                    try await measure(share.path, volume.path, passthrough.path)
                }
            }
        }
    }

    /// A file that is much longer than what is kept, read from its beginning to its end.
    private func watchMemory(_ cluster: BenchCluster, _ folder: String, _ stop: StopFlag, _ figures: inout MountFigures) async throws {
        for source in ["nfs/bench", "volume/bench-volume"] {
            let place = folder + "/stream"
            let probe = MountProbe(root: place, bytes: stream, stop: stop)
            try await BenchedMount.run(source, of: cluster, region: BenchCluster.region, at: place) { _ in
                try await Interruptible.thread { try probe.prepareStream() }
            }
            let (idle, peak, speed) = try await BenchedMount.run(source, of: cluster, region: BenchCluster.region, at: place) { mount in
                let idle = mount.peakBytes
                let speed = try await Interruptible.thread { try probe.run(.orderlyAsked, seed: 0) }
                return (idle, mount.peakBytes, speed)
            }
            figures.memory.append(
                MountFigures.Memory(source: source, what: "read of \(Show.bytes(UInt64(stream)))", idle: idle, peak: peak, speed: speed))
        }
    }

    // MARK: Two regions

    /// The far region has nothing of the file. What a flow carries at most is the map's.
    private func readFromAfar(
        _ cluster: BenchCluster, _ folder: String, _ link: RegionMap.Link?, _ stop: StopFlag, _ figures: inout MountFigures
    ) async throws {
        let client = try cluster.client(cluster.file.nodes[0], connections: 4)
        do {
            let found = try await client.filesystem(kind: .nfs, name: "bench")
            _ = try await client.put(found.id, FilePath("/read")!, ByteBuffer(bytes: BenchInput.random(bytes, seed: 3).bytes))
        } catch {
            await client.shutdown()
            throw error
        }
        await client.shutdown()
        let probe = MountProbe(root: folder + "/far", bytes: bytes, stop: stop)
        figures.far = try await BenchedMount.run("nfs/bench", of: cluster, region: Self.far, at: probe.root) { _ in
            let speed = try await Interruptible.thread { try probe.run(.orderlyAsked, seed: 0) }
            return MountFigures.Far(speed: speed, link: Double(link?.flowBytesPerSecond ?? 0) / 1e6)
        }
    }

    private func walkTrees(_ cluster: BenchCluster, _ folder: String, _ stop: StopFlag, _ figures: inout MountFigures) async throws {
        for source in ["nfs/bench", "volume/bench-volume"] {
            let own = folder + (source.hasPrefix("nfs") ? "/tree-nfs" : "/tree-volume")
            try LocalFiles.makeDirectory(own + "-git", mode: 0o755)
            // Commits come when they are asked for: their cost is a step's own.
            let options = source.hasPrefix("nfs") ? [] : ["--commit-every", "0"]
            var steps: [TreeWalk.Step] = []
            for region in [Self.home, Self.far] {
                let (taken, idle, peak) = try await BenchedMount.run(source, of: cluster, region: region, at: own, options) { mount in
                    let idle = mount.peakBytes
                    let tree = TreeWalk(
                        mount: mount, region: region, files: files, folder: own + "-git", isVolume: source.hasPrefix("volume"), stop: stop)
                    let taken = try await Interruptible.thread { try region == Self.home ? tree.make() : tree.visit() }
                    return (taken, idle, mount.peakBytes)
                }
                steps += taken
                let what = "tree of \(files) files, \(region == Self.home ? "made" : "visited")"
                figures.memory.append(MountFigures.Memory(source: source, what: what, idle: idle, peak: peak, speed: nil))
            }
            figures.trees.append(MountFigures.Tree(source: source, steps: steps))
        }
    }
}
