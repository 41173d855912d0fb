import Catalog
import Comparison
import FileAPI
import Primitives
import SettingsFiles
import Testing
import Workloads

@testable import Simulation

@Suite struct SimulatedDirectReadTests {
    private static let regions: [RegionID] = ["north", "east", "south"].map { RegionID($0) }
    private static let mebibyte: UInt32 = 1 << 20

    /// Two of the first region's three nodes hold each chunk.
    private static func world() throws -> WorldOptions {
        let machines = regions.map { WorldOptions.Machines(region: $0, count: $0 == regions[0] ? 3 : 1) }
        return WorldOptions(map: try SettingsLibrary.map("toy"), machines: machines)
    }

    // MARK: Checked clients

    private static func scenario() throws -> Scenario {
        var scenario = Scenario(name: "direct", title: "Direct reads while holders crash", options: try world())
        scenario.filesystems = [Scenario.Filesystem(name: "data", kind: .volume, home: regions[0])]
        var plan = ClientPlan(filesystem: 0, regions: regions, count: 3)
        (plan.readsDirectly, plan.files, plan.largeOneIn, plan.largeBytes) = (true, 3, 1, 5_000...60_000)
        (plan.thinkMilliseconds, plan.stagedMax) = (5...50, 6)
        scenario.clients = [plan]
        scenario.options.chunkBytes = 16_384
        scenario.duration = .seconds(15)
        scenario.faults = [1, 2].map { Scenario.TimedFault(at: .seconds(3), fault: .crash($0, isSudden: true)) }
        return scenario
    }

    @Test func clientsReadWhatWasWrittenWhileHoldersCrash() throws {
        let result = Simulation.run(try Self.scenario(), seed: 1)
        #expect(result.violations == [])
        #expect(result.statistics.directReads > 10)
        #expect(result.statistics.directReadFallbacks > 0)
    }

    @Test func aLayoutWithoutStagedChangesIsCaught() throws {
        let result = Simulation.run(try Self.scenario(), seed: 1, mutant: .locateIgnoresStaged)
        #expect(result.violations.contains { $0.kind == .volume && $0.text.contains("staged") }, "\(result.violations)")
    }

    // MARK: The modelled mount

    private typealias Step = (operation: FileOperation, payload: Payload?)

    /// A volume with one file of 8 MiB, written at the first node, which also keeps the chunks that belong on the others.
    private struct Volume {
        var run: WorkloadRun
        let id: FilesystemID
        let path: FilePath = FilePath("large")!
        let offsets: [UInt64] = (0..<8).map { (block: UInt64) in block << 20 }

        init() throws {
            var run = WorkloadRun(WorkloadRun.Options(world: try world(), seed: 1, costs: .none))
            run.modelsMounts = true
            try run.start()
            id = try run.create("data", .volume, home: regions[0])
            self.run = run
            var steps: [Step] = [(.open(path: path, mode: .replace(mode: 0o644, refuseExisting: false)), nil)]
            for offset in offsets {
                steps.append((.write(handle: HandleID(0), offset: offset), .incompressible(seed: offset, length: mebibyte)))
            }
            steps.append((.close(handle: HandleID(0), abandon: false), nil))
            steps.append((.commit(CommitOptions()), nil))
            try perform(steps)
            self.run.pass(.seconds(10))
        }

        /// Reads the file twice on one new mount.
        mutating func read() throws {
            var steps: [Step] = [(.open(path: path, mode: .read), nil)]
            for offset in offsets + offsets { steps.append((.read(handle: HandleID(0), offset: offset, length: mebibyte), nil)) }
            try perform(steps)
        }

        private mutating func perform(_ steps: [Step]) throws {
            var client = ScriptedClient(steps, title: "test", kind: .volume, region: regions[0])
            client.mountRoot = FilePath.root
            let results = try run.run([WorkloadRun.Cell(client, on: id, stamp: 1)], wirePercent: 100, shouldStop: { false })
            let ended = results?.first?.cursor as? ScriptedClient
            #expect(ended?.ended != nil, "\(String(describing: ended?.gaveUp))")
        }
    }

    @Test func aMountReadsEachByteOnceAndPrefersItsOwnMachine() throws {
        var volume = try Volume()
        let place = volume.run.sim.world.hosts[0].place
        let before: UInt64 = volume.run.sim.world.bytesSent(place, place)
        try volume.read()
        let (statistics, sent) = (volume.run.sim.world.statistics, volume.run.sim.world.bytesSent(place, place) - before)
        #expect(statistics.directReads == 8 && statistics.directReadFallbacks == 0)
        let expected: Range<UInt64> = 500_000..<6_000_000
        #expect(expected.contains(sent), "about a third of the chunks are only on other nodes")
    }

    @Test func aReadFromThePageCacheCostsTheSameOnBothKinds() {
        for call in [WorkloadCosts.Call.readAgain, .readPartAgain] {
            let cost = WorkloadCosts.standard.cost(.volume, call, units: 4_096)
            #expect(cost > .zero && cost == WorkloadCosts.standard.cost(.nfs, call, units: 4_096))
        }
    }

    @Test func aMountAvoidsAHolderThatIsPaused() throws {
        var volume = try Volume()
        volume.run.sim.world.hosts[1].pausedUntil = volume.run.sim.world.now + 60_000_000_000
        try volume.read()
        let statistics = volume.run.sim.world.statistics
        #expect(statistics.directReads == 8 && statistics.directReadFallbacks == 0)
    }

    @Test func aMountFallsBackIfTheHoldersLackAChunk() throws {
        var volume = try Volume()
        for host in volume.run.sim.world.hosts[1...2] {
            for chunk in host.disk.chunkOrder { host.disk.drop(chunk) }
        }
        try volume.read()
        let statistics = volume.run.sim.world.statistics
        #expect(statistics.directReadFallbacks > 0 && statistics.directReads < 8)
    }
}
